internal import TenonCore

/// The linearizability search for the operations of one key.
///
/// A doubly linked list contains the call and the return of every operation, in order of time. The
/// search builds an order of the operations step by step:
///
/// 1. An operation can be next if its call comes before the first return in the list.
/// 2. The search *lifts* this operation: its call and its return leave the list.
/// 3. If the search meets a return, the order is a dead end, because this operation should have
///    been lifted before. The search puts back the last lifted operation, and tries the next call.
///
/// A *configuration* is the set of lifted operations, with the state of the register. The search
/// enters no configuration twice.
///
/// If no order exists, the violation names the operation of the last return that the search
/// reached. All operations that returned earlier have a valid order, but no order also includes
/// this operation.
struct RegisterSearch {
    /// An operation in the search, with its observations and its change.
    private struct Step {
        /// The index of the operation in the history.
        var source: Int
        var sentAt: Instant
        var endsAt: Instant
        var action: RegisterAction
        /// Whether the search may leave out the step, because its outcome is unknown.
        var isOptional: Bool
        /// The version of the change, also of a removal. 0 if the step changes nothing, or if the
        /// version is unknown.
        var version: UInt64
        /// The rank among the mandatory steps, or among the optional steps, in order of calls.
        var rank = 0

        /// All writes of a higher version come after this step. 0 if no version is known.
        var lastVersion: UInt64 { action.versionSeen ?? version }
    }

    /// The call or the return of a step. Event 0 is the head of the list.
    private struct Event {
        var step: Int
        var isReturn: Bool
        var previous: Int
        var next: Int
        /// For a call: the event of the return; 0 if the step has no return.
        var partner = 0
    }

    /// A lifted step, with the state of the register before the step.
    private struct Lifted {
        var event: Int
        var state: RegisterState
    }

    private let history: [HistoryOperation]
    private var steps: [Step] = []
    private var events: [Event] = [Event(step: -1, isReturn: false, previous: 0, next: 0)]
    private var values = ValueTable()
    private let statesMax: Int

    /// The current order of the steps.
    private var lifted: [Lifted] = []
    /// The number of mandatory steps that are still in the list.
    private var mandatoryLeft = 0
    private var ordered = OrderedSet()
    private var waiting = VersionOrder()
    /// The fingerprints of all configurations that the search has entered.
    private var visited: Set<[UInt32]> = []
    /// The last return, in order of time, that the search has reached.
    private var farthestReturn = 0

    init(_ parts: [RegisterSteps.Step], of history: [HistoryOperation], statesMax: Int) {
        self.history = history
        self.statesMax = statesMax
        for part in parts { admit(part) }
        leaveOutInvisibleWrites()
        steps.sort { $0.sentAt < $1.sentAt }
        linkEvents()
        waiting = VersionOrder(steps.map { $0.isOptional ? 0 : $0.lastVersion })
    }

    /// Searches for a valid order of the operations.
    mutating func run() -> Verdict {
        var state = RegisterState.initial
        var event = events[0].next
        while mandatoryLeft > 0 {
            guard visited.count < statesMax else {
                return .undecided(reason: "\(visited.count) configurations of one key")
            }
            if event != 0, !events[event].isReturn {
                if let next = stateAfter(event, in: state), isNew(event, next) {
                    lifted.append(Lifted(event: event, state: state))
                    state = next
                    lift(event)
                    event = events[0].next
                } else {
                    event = events[event].next
                }
                continue
            }
            // At a return, or at the end of the list, the current order is a dead end.
            farthestReturn = max(farthestReturn, event)
            guard let last = lifted.popLast() else { return .violated(explanation()) }
            unlift(last.event)
            state = last.state
            event = events[last.event].next
        }
        return .holds
    }

    // MARK: building the list

    private mutating func admit(_ part: RegisterSteps.Step) {
        let sights = part.sights.map { RegisterSight($0, values: &values) }
        let left = part.left.map { value in
            value.map {
                RegisterState(value: values.number($0), version: part.version?.rawValue ?? 0)
            } ?? .initial
        }
        guard left != nil || !sights.isEmpty else { return }
        let operation = history[part.source]
        steps.append(
            Step(
                source: part.source, sentAt: operation.sentAt, endsAt: operation.endsAt,
                action: RegisterAction(sights: sights, left: left), isOptional: part.isOptional,
                version: left == nil ? 0 : part.version?.rawValue ?? 0))
    }

    /// Removes puts of unknown outcome whose value no operation saw: the search may treat them as
    /// never applied. The puts stay if a condition can depend on them without naming a value.
    private mutating func leaveOutInvisibleWrites() {
        guard !steps.contains(where: { $0.action.dependsBlindly }) else { return }
        var wanted = Set<Int>()
        for step in steps { wanted.formUnion(step.action.valuesLookedFor) }
        steps.removeAll { step in
            guard step.isOptional, step.action.sights.isEmpty, let left = step.action.left,
                left.value != 0
            else { return false }
            return !wanted.contains(left.value)
        }
    }

    private mutating func linkEvents() {
        var moments: [(time: Instant, isReturn: Bool, step: Int)] = []
        var mandatoryCount = 0
        for place in steps.indices {
            moments.append((steps[place].sentAt, false, place))
            steps[place].rank = steps[place].isOptional ? place : mandatoryCount
            guard !steps[place].isOptional else { continue }
            mandatoryCount += 1
            moments.append((steps[place].endsAt, true, place))
        }
        mandatoryLeft = mandatoryCount
        // At the same time, calls come before returns. So operations that touch in time are
        // concurrent.
        moments.sort { left, right in
            let (leftLast, rightLast) = (left.isReturn ? 1 : 0, right.isReturn ? 1 : 0)
            return (left.time, leftLast, left.step) < (right.time, rightLast, right.step)
        }
        var calls = [Int](repeating: 0, count: steps.count)
        for moment in moments {
            let place = events.count
            events.append(
                Event(step: moment.step, isReturn: moment.isReturn, previous: place - 1, next: 0))
            events[place - 1].next = place
            if moment.isReturn {
                events[calls[moment.step]].partner = place
            } else {
                calls[moment.step] = place
            }
        }
        events[0].previous = events.count - 1
    }

    // MARK: moving

    /// Returns the state after the step of `event`, or nil if this step cannot be next.
    private func stateAfter(_ event: Int, in state: RegisterState) -> RegisterState? {
        let step = steps[events[event].step]
        guard let next = step.action.applied(to: state) else { return nil }
        // Versions of a key increase (Rule S1), so all steps of lower versions come first.
        let place = events[event].step
        if step.version != 0, waiting.hasOlder(than: step.version, beside: place) { return nil }
        // An optional step that changes nothing need not be in the order.
        return step.isOptional && next == state ? nil : next
    }

    /// Whether `event`, as the next step, leads to a new configuration. If so, adds the step to the
    /// order and remembers the configuration.
    private mutating func isNew(_ event: Int, _ state: RegisterState) -> Bool {
        let step = steps[events[event].step]
        ordered.insert(step.rank, isOptional: step.isOptional)
        let isNew = visited.insert(ordered.fingerprint(state)).inserted
        if !isNew { ordered.remove(step.rank, isOptional: step.isOptional) }
        return isNew
    }

    private mutating func lift(_ event: Int) {
        unlink(event)
        waiting.remove(events[event].step)
        if events[event].partner != 0 {
            unlink(events[event].partner)
            mandatoryLeft -= 1
        }
    }

    private mutating func unlift(_ event: Int) {
        let step = steps[events[event].step]
        ordered.remove(step.rank, isOptional: step.isOptional)
        if events[event].partner != 0 {
            relink(events[event].partner)
            mandatoryLeft += 1
        }
        waiting.insert(events[event].step)
        relink(event)
    }

    private mutating func unlink(_ event: Int) {
        events[events[event].previous].next = events[event].next
        events[events[event].next].previous = events[event].previous
    }

    private mutating func relink(_ event: Int) {
        events[events[event].previous].next = event
        events[events[event].next].previous = event
    }

    // MARK: explaining

    /// Creates the violation. The context names the concurrent operations, the last writes before
    /// the culprit, and the writers of the values that the culprit saw.
    private func explanation() -> Violation {
        let culprit = steps[events[farthestReturn].step]
        let operation = history[culprit.source]
        let before = steps.filter { $0.sentAt <= culprit.endsAt && $0.source != culprit.source }
        var context = before.filter { $0.endsAt >= culprit.sentAt }
        let lastWrites = before.filter {
            $0.action.changesState && $0.endsAt < culprit.sentAt
        }
        context += lastWrites.sorted { $0.endsAt < $1.endsAt }.suffix(3)
        context += before.filter { $0.action.writes(oneOf: culprit.action.valuesLookedFor) }
        var shown: [Int] = []
        for step in context where !shown.contains(step.source) { shown.append(step.source) }
        return Violation(
            explanation: "no order of the operations up to its answer gives it: "
                + "\(operation.action) answered \(operation.result.rawValue)",
            culprit: operation, context: shown.prefix(16).map { history[$0] })
    }
}

/// The steps with a known version, and whether they still wait for their place in the order.
private struct VersionOrder {
    /// Ascending by version.
    private var steps: [(version: UInt64, step: Int)] = []
    /// The index of each step in ``steps``; nil for a step without a known version.
    private var places: [Int?] = []
    /// By the index in ``steps``.
    private var isWaiting: [Bool] = []
    /// No step before this index in ``steps`` is waiting.
    private var first = 0

    init() {}

    /// - Parameter versions: the version of each step; 0 if unknown.
    init(_ versions: [UInt64]) {
        steps = versions.enumerated().filter { $0.element != 0 }
            .map { (version: $0.element, step: $0.offset) }.sorted { $0 < $1 }
        places = Array(repeating: nil, count: versions.count)
        for (place, entry) in steps.enumerated() { places[entry.step] = place }
        isWaiting = Array(repeating: true, count: steps.count)
    }

    mutating func remove(_ step: Int) {
        guard let place = places[step] else { return }
        isWaiting[place] = false
        while first < steps.count, !isWaiting[first] { first += 1 }
    }

    mutating func insert(_ step: Int) {
        guard let place = places[step] else { return }
        isWaiting[place] = true
        first = min(first, place)
    }

    /// Whether a step other than `step` waits and has a lower version than `version`.
    func hasOlder(than version: UInt64, beside step: Int) -> Bool {
        var place = first
        while place < steps.count, steps[place].version < version {
            if isWaiting[place], steps[place].step != step { return true }
            place += 1
        }
        return false
    }
}

/// The set of ordered steps, in a form with a short fingerprint.
///
/// The ordered mandatory steps are a prefix in order of calls, and a few later steps. Only a few
/// optional steps are ordered.
private struct OrderedSet {
    /// All mandatory steps of a lower rank are ordered.
    private var prefix = 0
    /// The ranks of the other ordered mandatory steps, ascending.
    private var beyond: [UInt32] = []
    /// The ranks of the ordered optional steps, ascending.
    private var optional: [UInt32] = []

    mutating func insert(_ rank: Int, isOptional: Bool) {
        guard !isOptional else {
            optional.insert(UInt32(rank), at: optional.firstIndex { $0 > rank } ?? optional.count)
            return
        }
        beyond.insert(UInt32(rank), at: beyond.firstIndex { $0 > rank } ?? beyond.count)
        while let first = beyond.first, first == prefix {
            beyond.removeFirst()
            prefix += 1
        }
    }

    mutating func remove(_ rank: Int, isOptional: Bool) {
        guard !isOptional else {
            optional.removeAll { $0 == rank }
            return
        }
        if rank < prefix {
            beyond.insert(contentsOf: (UInt32(rank) + 1)..<UInt32(prefix), at: 0)
            prefix = rank
        } else {
            beyond.removeAll { $0 == rank }
        }
    }

    func fingerprint(_ state: RegisterState) -> [UInt32] {
        var words: [UInt32] = [
            UInt32(state.value), UInt32(truncatingIfNeeded: state.version),
            UInt32(truncatingIfNeeded: state.version >> 32), UInt32(prefix), UInt32(beyond.count),
        ]
        words.append(contentsOf: beyond)
        words.append(contentsOf: optional)
        return words
    }
}
