import TenonChecker
import TenonClient
import TenonCore

/// Judges a ``MixedHistory`` against a map in which each key keeps all its versions.
///
/// The ordered watch proposes the content of this map, and so decides each unknown outcome. The
/// model trusts no part of the proposal:
///
/// 1. Each write that has happened must be in the map, completely and at one version.
/// 2. Each change in the map must have a cause: one write, one range deletion, or a due lifetime.
/// 3. Each read, the second watch and each restored copy must agree with the map.
/// 4. No call may take effect before a change that was known when the call began.
/// 5. No scan and no event of a watch may show a part of a write.
struct MixedModel {
    /// The wrong answers, as sentences.
    private(set) var violations: [String] = []
    /// The number of acknowledged writes that the map lacks.
    private(set) var lost = 0
    /// The number of keys for which a read has returned an outdated value.
    private(set) var stale = 0
    private let keys: [Bytes]
    private let leases: [Bytes: TimeSpan]
    private var timelines: [Bytes: KeyTimeline] = [:]

    init(judging history: MixedHistory) {
        (keys, leases) = (history.keys, history.leases)
        takeWatches(of: history)
        noteKnowledge(in: history)
        for key in leases.keys.sorted() { checkHolders(of: key) }
        for write in history.writes { check(write) }
        for deletion in history.deletions { check(deletion) }
        let unknown = history.deletions.filter { $0.versions == nil }
        for key in keys { checkCauses(of: key, unknown: unknown) }
        for read in history.reads { check(read) }
        checkInstants(in: history)
        checkEvents(in: history)
        for copy in history.copies { check(copy) }
    }

    private subscript(key: Bytes) -> KeyTimeline {
        get { timelines[key] ?? KeyTimeline() }
        set { timelines[key] = newValue }
    }

    private mutating func report(_ problem: String, _ key: Bytes, at version: Version) {
        violations.append("\(problem): \(key) at version \(version)")
    }

    // MARK: Watches

    private mutating func takeWatches(of history: MixedHistory) {
        let versions = history.orderedEvents.map(\.version)
        for (earlier, later) in zip(versions, versions.dropFirst()) where later <= earlier {
            violations.append("an ordered watch reports version \(later) after \(earlier)")
        }
        timelines = replay(history.orderedEvents, through: history.end)
        let others = replay(history.resumedEvents, through: history.end)
        for key in keys {
            let (first, second) = (self[key], others[key] ?? KeyTimeline())
            let versions = (first.states + second.states).map(\.version)
            guard let version = versions.first(where: { first[$0] != second[$0] }) else { continue }
            report("two watches differ", key, at: version)
        }
    }

    private mutating func replay(_ events: [MixedHistory.Event], through end: Version)
        -> [Bytes: KeyTimeline]
    {
        var (result, newest) = ([Bytes: KeyTimeline](), [Bytes: Version]())
        for (version, changes) in events where version <= end {
            if Set(changes).count < changes.count {
                report("a watch repeats a change", changes[0].key, at: version)
            }
            for (key, value) in effects(of: changes) {
                guard newest[key] ?? .zero < version else {
                    report("a watch repeats a change", key, at: version)
                    continue
                }
                newest[key] = version
                result[key, default: KeyTimeline()].append(value, at: version)
            }
        }
        return result
    }

    /// Returns the last value that the changes give to each key.
    private func effects(of changes: [Change]) -> [(key: Bytes, value: Bytes?)] {
        var values: [Bytes: Bytes?] = [:]
        for change in changes {
            switch change {
            case .put(let key, let value): values[key] = value
            case .delete(let key): values[key] = .some(nil)
            case .deleteRange(let from, let to):
                let range = KeyInterval(lower: from, upper: to)
                for key in keys where range.contains(key) { values[key] = .some(nil) }
            }
        }
        return values.sorted { $0.key < $1.key }
    }

    // MARK: Writes

    private func effects(of write: MixedHistory.Write, at version: Version)
        -> [(key: Bytes, value: Bytes?)]
    {
        let changes = write.steps.map { step -> Change in
            switch step {
            case .put(let key, let value, _): return .put(key: key, value: value)
            case .append(let value, let prefix):
                let key = keys.first {
                    AppendedKey(completedAs: $0)?.prefix == prefix
                        && AppendedKey.version(of: $0) == version
                        && self[$0][version].value == value
                }
                return .put(key: key ?? prefix, value: value)
            case .deleteRange(let range): return .deleteRange(from: range.lower, to: range.upper)
            case .add(let amount, let key):
                let before = Int64(self[key][version.previous].value?.text ?? "") ?? 0
                return .put(key: key, value: Bytes("\(before &+ amount)"))
            }
        }
        return effects(of: changes)
    }

    private mutating func noteKnowledge(in history: MixedHistory) {
        for write in history.writes {
            guard let version = write.version else { continue }
            for (key, _) in effects(of: write, at: version) {
                timelines[key]?.noteKnown(version, at: write.ticks.upperBound)
            }
        }
        for read in history.reads {
            for item in read.pages.flatMap(\.items) {
                timelines[item.key]?.noteKnown(item.value.version, at: read.ticks.upperBound)
            }
        }
    }

    private mutating func check(_ write: MixedHistory.Write) {
        switch write.outcome {
        case .applied(let version):
            if !apply(write, at: version, or: "an acknowledged write is lost") { lost += 1 }
        case .unknown:
            guard case .put(let key, let value, _)? = write.steps.last,
                let state = self[key].states.first(where: { $0.value == value })
            else { return }
            _ = apply(write, at: state.version, or: "a write has happened in part")
        case .conditionFailed(let version):
            guard let lock = write.lock else {
                return violations.append("a write without a condition fails at version \(version)")
            }
            checkLoss(of: lock, version)
        case .notApplied: return
        }
    }

    /// Notes a write as the cause of its changes. Returns whether the map has all of them.
    private mutating func apply(
        _ write: MixedHistory.Write, at version: Version, or problem: String
    ) -> Bool {
        var isWhole = true
        for (key, value) in effects(of: write, at: version) {
            let state = self[key][version]
            let isLost = value.map { DrillMeasures.isLost(version, value: $0, found: state.stored) }
            if isLost ?? (state.value != nil) {
                report(problem, key, at: version)
                isWhole = false
            } else if state.version == version {
                self[key][version].hasCause = true
            }
            if self[key].isOutdated(version, at: write.ticks.lowerBound) {
                report("a write is ordered before an earlier write", key, at: version)
            }
        }
        for case .put(let key, _, let lifetime?) in write.steps where isWhole {
            self[key][version].due = Version(version.wallTime.later(by: lifetime))
        }
        if let lock = write.lock { checkHold(of: lock, version) }
        return isWhole
    }

    private mutating func check(_ deletion: MixedHistory.Deletion) {
        guard let versions = deletion.versions?.sorted(), let last = versions.last else { return }
        // The drill has fewer tablets than a transaction can span.
        if versions.count > 1 {
            report("a range deletion is not atomic", deletion.keys.lower, at: last)
        }
        for key in keys where deletion.keys.contains(key) {
            let line = self[key]
            let possible = versions.filter {
                line[$0].value == nil && !line.isOutdated($0, at: deletion.ticks.lowerBound)
            }
            guard let first = possible.first else {
                report("a range deletion has left a key", key, at: last)
                continue
            }
            self[key].noteKnown(first, at: deletion.ticks.upperBound)
            if let own = possible.first(where: { line[$0].version == $0 && !line[$0].hasCause }) {
                self[key][own].hasCause = true
            }
        }
    }

    /// Checks the changes that no write has caused. Each unknown deletion can explain one of them.
    private mutating func checkCauses(of key: Bytes, unknown: [MixedHistory.Deletion]) {
        let line = self[key]
        var starts = unknown.filter { $0.keys.contains(key) }.map(\.ticks.lowerBound).sorted()[...]
        for (before, state) in zip(line.states, line.states.dropFirst()) where !state.hasCause {
            if state.value != nil {
                report("a value comes from no accepted write", key, at: state.version)
            } else if let due = before.due, due <= state.version {
                continue
            } else if let start = starts.first, !line.isOutdated(state.version.previous, at: start)
            {
                starts.removeFirst()
            } else {
                let problem = before.due == nil ? "a value has vanished" : "a value expires early"
                report(problem, key, at: state.version)
            }
        }
    }

    // MARK: Locks

    private mutating func checkHolders(of key: Bytes) {
        let states = self[key].states
        var holders: Set<Bytes> = []
        for (before, state) in zip(states, states.dropFirst()) {
            self[key][state.version].hasCause = true
            guard let holder = state.value, let lease = leases[key] else { continue }
            self[key][state.version].due = Version(state.version.wallTime.later(by: lease))
            if before.value != holder, !holders.insert(holder).inserted || before.value != nil {
                report("a lock has two holders", key, at: state.version)
            }
        }
    }

    private mutating func checkHold(of lock: Item, _ version: Version) {
        let line = self[lock.key]
        if line.states.first(where: { $0.value == lock.value.bytes })?.stored != lock.value {
            report("a lock has a wrong token", lock.key, at: lock.value.version)
        }
        if line[version.previous].value != lock.value.bytes {
            report("a write has passed without its lock", lock.key, at: version)
        }
    }

    /// The holder has not released the lock yet, so only the end of its lease explains the loss.
    private mutating func checkLoss(of lock: Item, _ version: Version) {
        let states = self[lock.key].states
        let hasExpired = zip(states, states.dropFirst()).contains { held, next in
            held.value == lock.value.bytes && next.value == nil && next.version <= version
                && held.due ?? .newest <= next.version
        }
        if !hasExpired { report("a lock is lost within its lease", lock.key, at: version) }
    }

    // MARK: Reads

    private mutating func check(_ read: MixedHistory.Read) {
        let inRange = keys.filter { read.keys.contains($0) }
        var rest = (read.isReversed ? inRange.reversed() : inRange)[...]
        // A client does not know where a page ends, so each page between two keys can have the gap.
        var gapVersions: [Version] = []
        for (version, items) in read.pages {
            gapVersions.append(version)
            for item in items {
                guard let place = rest.firstIndex(of: item.key) else {
                    return report("a scan repeats or misplaces a key", item.key, at: version)
                }
                for key in rest[..<place] { check(nil, of: key, at: gapVersions, in: read) }
                check(item.value, of: item.key, at: [version], in: read)
                (rest, gapVersions) = (rest[(place + 1)...], [version])
            }
        }
        for key in rest { check(nil, of: key, at: gapVersions, in: read) }
    }

    private mutating func check(
        _ value: StoredValue?, of key: Bytes, at versions: [Version], in read: MixedHistory.Read
    ) {
        let line = self[key]
        guard let version = versions.filter({ line[$0].stored == value }).max() else {
            let problem = value == nil ? "a read misses a key" : "a read has a wrong value"
            return report(problem, key, at: versions.last ?? .zero)
        }
        guard line.isOutdated(version, at: read.ticks.lowerBound) else { return }
        stale += 1
        report("a read is stale", key, at: version)
    }

    private mutating func checkInstants(in history: MixedHistory) {
        let commits = history.writes.compactMap { write in
            write.version.map { (version: $0, keys: effects(of: write, at: $0).map(\.key)) }
        }
        for read in history.reads where read.pages.count > 1 {
            let items = read.pages.flatMap(\.items).map { ($0.key, $0.value.version) }
            let shown = Dictionary(items) { first, _ in first }
            for (version, keys) in commits where keys.count > 1 {
                guard let old = keys.first(where: { shown[$0] ?? .newest < version }),
                    keys.contains(where: { shown[$0] ?? .zero >= version })
                else { continue }
                report("a scan shows a part of a write", old, at: version)
            }
        }
    }

    /// Checks the watch without an order. The ordered watch has one event for each version.
    private mutating func checkEvents(in history: MixedHistory) {
        let events = Dictionary(grouping: history.resumedEvents, by: \.version)
        for write in history.writes {
            guard let version = write.version, let same = events[version], same.count > 1 else {
                continue
            }
            let written = Set(effects(of: write, at: version).map(\.key))
            let shown = same.map { written.intersection(effects(of: $0.changes).map(\.key)) }
            if let key = shown.first(where: { !$0.isEmpty && $0 != written })?.min() {
                report("a watch shows a part of a write", key, at: version)
            }
        }
    }

    private mutating func check(_ copy: MixedHistory.Copy) {
        for key in Set(keys).union(copy.values.keys).sorted() {
            let (state, value) = (self[key][copy.version], copy.values[key])
            if value == nil, state.due ?? .newest <= copy.readBefore { continue }
            if value != state.value {
                report("\(copy.name) has a wrong value", key, at: copy.version)
            } else if copy.expiring.contains(key) != (state.due != nil) {
                report("\(copy.name) has a wrong lifetime", key, at: copy.version)
            }
        }
    }
}
