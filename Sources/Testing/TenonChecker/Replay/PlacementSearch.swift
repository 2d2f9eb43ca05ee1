internal import TenonCore

/// Gives versions to *unknown writes*, the writes of unknown outcome, until every check of a replay
/// holds.
///
/// 1. If answers report the version of an unknown write, the write gets this version.
/// 2. The search takes the failed check of the lowest version. Only an unknown write can correct
///    this check. The write must change a key of the check, at a lower version.
/// 3. The search tries each such write at each version that makes a difference, depth first.
///    ``FreeVersions`` finds these versions. The search skips a write that an answer refutes.
/// 4. If no write helps, the search returns to the last choice that can be a cause of the failed
///    check, and skips all other choices. This is conflict-directed backjumping (Prosser, "Hybrid
///    algorithms for the constraint satisfaction problem", 1993).
struct PlacementSearch {
    /// A possible result of an unknown operation.
    struct Way {
        /// The index of the operation in the history.
        var source: Int
        var footprint: Footprint
        /// The new values of the changed keys.
        var net: [(key: Int, value: Bytes?)]
        /// All keys that the operation changed or observed.
        var keys: [Int]

        init(_ footprint: Footprint, of source: Int, in replay: TabletReplay) {
            self.source = source
            self.footprint = footprint
            net = replay.netEffect(of: footprint)
            let seen = footprint.looks.map(\.key) + footprint.unmet.map(\.key)
            keys = Set(net.map(\.key) + seen.map { replay.place(of: $0) }).sorted()
        }

        /// Whether this result explains the version and the value that an answer reported.
        func mayBe(_ seen: TabletReplay.SeenVersion) -> Bool {
            guard let left = net.last(where: { $0.key == seen.key })?.value else { return false }
            return seen.value == nil || seen.value == left
        }
    }

    /// A possible result, at a possible version.
    private struct Option {
        var way: Int
        var version: Timestamp
    }

    /// The version that answers report for an unknown operation, and the results that explain these
    /// answers.
    private struct Pin {
        var version: Timestamp
        var ways: [Int]
    }

    /// A decision that the search can undo.
    private struct Choice {
        var options: [Option]
        var next = 0
        /// The operations whose versions can be a cause of the failed check, or of a dead end after
        /// this choice.
        var conflict: Set<Int>
        /// The current option; nil if the search has tried none.
        var placed: Option?
        /// The number of checks before the current option.
        var checkCount = 0
        /// The failed checks before the current option.
        var failing: [Int] = []
    }

    /// A failed check that no option can correct.
    private struct DeadEnd {
        /// Whether the check comes from an answer, not from a possible result of an unknown write.
        var isAnswered: Bool
        var point: Timestamp
        var violation: Violation
    }

    private var replay: TabletReplay
    private let ways: [Way]
    /// The indexes of the ways that change each key.
    private let waysByKey: [[Int]]
    private var free: FreeVersions
    /// The indexes of the operations that have a version at present.
    private var isPlaced: Set<Int> = []
    /// By the index of the operation.
    private var pins: [Int: Pin] = [:]
    /// The indexes of the pinned operations, in ascending order of versions.
    private var pinned: [Int] = []
    private var choices: [Choice] = []
    private var placementCount = 0
    private var farthest: DeadEnd?
    /// Whether an unknown transaction has too many possible results, so that the search ignores it.
    private let hasUnfollowedWays: Bool

    init(_ replay: TabletReplay) {
        self.replay = replay
        var ways: [Way] = []
        var isUnfollowed = false
        for source in replay.unknown {
            let footprints = Footprint.possible(replay.operations[source])
            if footprints == nil { isUnfollowed = true }
            ways += (footprints ?? []).map { Way($0, of: source, in: replay) }
        }
        var waysByKey: [[Int]] = Array(repeating: [], count: replay.keys.count)
        for (place, way) in ways.enumerated() {
            for key in Set(way.net.map(\.key)).sorted() { waysByKey[key].append(place) }
        }
        self.ways = ways
        self.waysByKey = waysByKey
        hasUnfollowedWays = isUnfollowed
        free = FreeVersions(replay, ways)
    }

    mutating func run() -> Verdict {
        pinWhatWasSeen()
        while let choice = nextChoice() {
            choices.append(choice)
            if !tryNext() {
                guard goBack() else { return failure() }
            }
            if placementCount > replay.placementsMax {
                return .undecided(reason: tooMany)
            }
        }
        return .holds
    }

    /// Returns the next choice, in the order of versions: the result of a write whose version is
    /// known, or a correction of a failed check. Returns nil if all checks hold.
    private mutating func nextChoice() -> Choice? {
        let earliest = replay.failing.min {
            (replay.checks[$0].high, $0) < (replay.checks[$1].high, $1)
        }
        if let source = pinned.first(where: { !isPlaced.contains($0) }), let pin = pins[source],
            earliest.map({ pin.version <= replay.checks[$0].high }) ?? true
        {
            let options = pin.ways.map { Option(way: $0, version: pin.version) }
            // The write has one of these results, whatever versions the other writes have.
            return Choice(options: bestFirst(options), conflict: [])
        }
        guard let earliest else { return nil }
        let check = replay.checks[earliest]
        let options = self.options(for: check)
        if options.isEmpty { note(check) }
        return Choice(options: bestFirst(options), conflict: causes(of: check))
    }

    /// Returns the options in a better order: first the options whose observations hold at present.
    private func bestFirst(_ options: [Option]) -> [Option] {
        guard options.count > 1 else { return options }
        let areRight = options.map(seemsRight)
        return options.indices.filter { areRight[$0] }.map { options[$0] }
            + options.indices.filter { !areRight[$0] }.map { options[$0] }
    }

    private var tooMany: String {
        "\(placementCount) placements of writes of unknown outcome"
            + (farthest.map { "; the farthest dead end: \($0.violation.text)" } ?? "")
    }

    private func failure() -> Verdict {
        if hasUnfollowedWays {
            return .undecided(reason: "a transaction of unknown outcome with many conditions")
        }
        guard let farthest else { preconditionFailure("a search that failed nowhere") }
        return .violated(farthest.violation)
    }

    /// Keeps the dead end that explains most. Operations with an answer come first, then higher
    /// versions.
    private mutating func note(_ check: TabletReplay.Check) {
        let isAnswered = replay.operations[check.source].result != .unknown
        if let farthest {
            if farthest.isAnswered && !isAnswered { return }
            if farthest.isAnswered == isAnswered && farthest.point >= check.high { return }
        }
        farthest = DeadEnd(
            isAnswered: isAnswered, point: check.high, violation: replay.violation(of: check))
    }

    /// Places the next option of the last choice. Returns false if no option is left.
    private mutating func tryNext() -> Bool {
        guard var choice = choices.popLast() else { return false }
        defer { choices.append(choice) }
        guard choice.next < choice.options.count else { return false }
        let option = choice.options[choice.next]
        choice.next += 1
        choice.checkCount = replay.checks.count
        choice.failing = replay.failing
        choice.placed = option
        place(option)
        return true
    }

    /// Leaves a dead end. The search undoes choices until a choice that can be a cause of the dead
    /// end has another option, and places this option. Returns false if there is none.
    private mutating func goBack() -> Bool {
        guard var conflict = choices.popLast()?.conflict else { return false }
        while var choice = choices.popLast() {
            guard let placed = choice.placed else { continue }
            takeBack(&choice)
            guard conflict.contains(ways[placed.way].source) else { continue }
            choice.conflict.formUnion(conflict)
            conflict = choice.conflict
            choices.append(choice)
            if tryNext() { return true }
            choices.removeLast()
        }
        return false
    }

    /// Returns the operations whose versions can be a cause that the check fails, or that no option
    /// corrects the check. The versions of all other operations have no influence.
    private func causes(of check: TabletReplay.Check) -> Set<Int> {
        // The check can belong to an unknown write.
        var sources: Set<Int> = [check.source]
        for key in check.keys {
            // The check depends on the writes that it sees.
            let timeline = replay.timelines[key]
            let seen = timeline.writes(above: check.low, through: check.high)
            sources.formUnion(seen.map(\.source))
            if let last = timeline.last(at: check.low) { sources.insert(last.source) }
            for way in waysByKey[key].map({ ways[$0] }) {
                if isPlaced.contains(way.source) {
                    // At another version, this write might correct the check.
                    let version = check.seenVersion?.version ?? check.high
                    if mayHelp(way, key, at: version, check) { sources.insert(way.source) }
                } else {
                    // Other unknown writes can occupy the versions that this write needs.
                    let (low, high) = span(of: way, key, check)
                    sources.formUnion(free.occupants(above: low, through: high, of: key))
                }
            }
        }
        return sources
    }

    // MARK: reported versions

    /// Pins unknown writes to versions that answers report. A version belongs to an unknown write
    /// if no acknowledged write has this version, and only one unknown write explains the answer.
    /// No other unknown write gets this version.
    private mutating func pinWhatWasSeen() {
        for place in replay.failing {
            guard let seen = replay.checks[place].seenVersion else { continue }
            let version = seen.version
            let writers = waysByKey[seen.key].filter {
                ways[$0].mayBe(seen) && isPossible(version, for: ways[$0])
            }
            guard let first = writers.first else { continue }
            let source = ways[first].source
            guard writers.allSatisfy({ ways[$0].source == source }) else { continue }
            if let pin = pins[source] {
                // If two answers report different versions or results of the same write, one of the
                // checks must fail.
                let common = pin.ways.filter(writers.contains)
                guard pin.version == version, !common.isEmpty else { continue }
                pins[source]?.ways = common
            } else {
                pins[source] = Pin(version: version, ways: writers)
                free.take(version, for: source, of: seen.key)
                pinned.append(source)
            }
        }
        pinned.sort { (pins[$0]?.version ?? .zero, $0) < (pins[$1]?.version ?? .zero, $1) }
        for source in pinned {
            guard let pin = pins[source], pin.ways.count == 1 else { continue }
            place(Option(way: pin.ways[0], version: pin.version))
        }
    }

    private func isPossible(_ version: Timestamp, for way: Way) -> Bool {
        version > replay.floors[way.source] && !replay.isTaken(version, for: way.source)
    }

    /// Whether the observations of the option hold at present.
    private func seemsRight(_ option: Option) -> Bool {
        let way = ways[option.way]
        let point = option.version.previous
        return replay.checks(of: way.footprint, way.source, low: point, high: point)
            .allSatisfy { replay.holds($0) }
    }

    // MARK: options

    private func options(for check: TabletReplay.Check) -> [Option] {
        var options: [Option] = []
        for key in check.keys {
            for way in waysByKey[key] where !isPlaced.contains(ways[way].source) {
                for version in slots(for: ways[way], key, check)
                where mayHelp(ways[way], key, at: version, check)
                    && !isRefuted(ways[way], at: version)
                {
                    options.append(Option(way: way, version: version))
                }
            }
        }
        // First the writes that concern a single key, because they affect no check of another key.
        return options.filter { ways[$0.way].keys.count == 1 }
            + options.filter { ways[$0.way].keys.count > 1 }
    }

    /// Whether the check may hold directly after `way` at `version`. If the check concerns several
    /// conditions, the write must make a condition on `key` fail.
    private func mayHelp(
        _ way: Way, _ key: Int, at version: Timestamp, _ check: TabletReplay.Check
    ) -> Bool {
        guard let left = way.net.last(where: { $0.key == key }) else { return false }
        let stored = replay.write(left.value, at: version, by: way.source).value
        switch check.question {
        case .look(_, let sight): return sight.matches(stored)
        case .unmet(let conditions):
            return conditions.contains { $0.key == key && !$0.condition.holds(of: stored) }
        }
    }

    /// Whether an answer shows that `way` did not happen at `version`, whatever versions the other
    /// writes have. Such an answer concerns a key that no other unknown write changes.
    ///
    /// The answer can come at the end of the history. The search would then try many combinations
    /// of later choices before it undoes this choice.
    private func isRefuted(_ way: Way, at version: Timestamp) -> Bool {
        let values = Dictionary(way.net.map { ($0.key, $0.value) }) { _, later in later }
        return values.contains { key, value in
            guard waysByKey[key].allSatisfy({ ways[$0].source == way.source }) else { return false }
            let stored = replay.write(value, at: version, by: way.source).value
            return exactChecks(seeing: key, at: version).contains { place in
                guard case .look(_, let sight) = replay.checks[place].question else { return false }
                return !sight.matches(stored)
            }
        }
    }

    /// Returns the versions at which `way` can correct `check`, the highest version first.
    private func slots(for way: Way, _ key: Int, _ check: TabletReplay.Check) -> [Timestamp] {
        if let pin = pins[way.source] {
            return pin.version <= check.high ? [pin.version] : []
        }
        let (low, high) = span(of: way, key, check)
        return free.candidates(above: low, through: high, of: key, for: way.source)
    }

    /// Returns the bounds of the versions at which `way` can correct `check`. The range excludes its
    /// lower bound.
    private func span(
        of way: Way, _ key: Int, _ check: TabletReplay.Check
    ) -> (low: Timestamp, high: Timestamp) {
        if let seen = check.seenVersion {
            let isFitting =
                way.mayBe(seen) && seen.version <= check.high && isPossible(seen.version, for: way)
            return (isFitting ? seen.version.previous : seen.version, seen.version)
        }
        // An exact check sees the last write at or below its version. Another check can see any
        // state within its range.
        let lastWrite = replay.timelines[key].last(at: check.high)?.version ?? .zero
        let low = check.isExact ? lastWrite : min(lastWrite, check.low)
        return (max(replay.floors[way.source], low), check.high)
    }

    // MARK: placing

    private mutating func place(_ option: Option) {
        placementCount += 1
        let way = ways[option.way]
        isPlaced.insert(way.source)
        if pins[way.source] == nil {
            free.take(option.version, for: way.source, of: way.keys[0])
        }
        for (key, value) in way.net {
            replay.timelines[key].insert(replay.write(value, at: option.version, by: way.source))
        }
        let point = option.version.previous
        for check in replay.checks(of: way.footprint, way.source, low: point, high: point) {
            replay.checks.append(check)
            replay.register(loosely: replay.checks.count - 1)
            update(replay.checks.count - 1)
        }
        for key in Set(way.net.map(\.key)).sorted() { recheck(key, from: option.version) }
    }

    private mutating func takeBack(_ choice: inout Choice) {
        guard let option = choice.placed else { return }
        choice.placed = nil
        let way = ways[option.way]
        isPlaced.remove(way.source)
        if pins[way.source] == nil { free.release(way.source, of: way.keys[0]) }
        for (key, _) in way.net { replay.timelines[key].remove(at: option.version) }
        replay.forget(checksFrom: choice.checkCount)
        replay.failing = choice.failing
    }

    /// Repeats all checks that can see the write of `key` at `version`.
    private mutating func recheck(_ key: Int, from version: Timestamp) {
        for place in exactChecks(seeing: key, at: version) { update(place) }
        for place in replay.timelines[key].looseChecks { update(place) }
    }

    /// Returns the indexes of the exact checks that see a write of `key` at `version`.
    private func exactChecks(seeing key: Int, at version: Timestamp) -> ArraySlice<Int> {
        let timeline = replay.timelines[key]
        let first = timeline.firstCheck(from: version, in: replay.checks)
        guard let next = timeline.next(after: version) else { return timeline.checks[first...] }
        return timeline.checks[first..<timeline.firstCheck(from: next.version, in: replay.checks)]
    }

    /// Adds the check to the failed checks, or removes it, according to the current state.
    private mutating func update(_ place: Int) {
        let known = replay.failing.firstIndex(of: place)
        let holds = replay.holds(replay.checks[place])
        if holds, let known {
            replay.failing.remove(at: known)
        } else if !holds, known == nil {
            replay.failing.append(place)
        }
    }
}

extension KeyTimeline {
    /// The index of the first exact check at or above `point`.
    fileprivate func firstCheck(from point: Timestamp, in all: [TabletReplay.Check]) -> Int {
        checks.firstPlace { all[$0].high >= point }
    }
}

extension TabletReplay {
    /// Registers a check that was added out of order, so the timelines cannot list it as exact.
    fileprivate mutating func register(loosely place: Int) {
        for key in checks[place].keys { timelines[key].looseChecks.append(place) }
    }

    /// Removes the checks that were added last, until `count` checks are left.
    fileprivate mutating func forget(checksFrom count: Int) {
        for place in checks.indices.reversed() where place >= count {
            for key in checks[place].keys { timelines[key].looseChecks.removeLast() }
        }
        checks.removeLast(checks.count - count)
    }
}
