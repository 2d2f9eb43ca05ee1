internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Watches the accounts and notes of a room at changing replicas, and checks the changes (Rule S11).
///
/// ``WatchProgress`` decides the requests, as it does in TenonClient. Sometimes the watch begins
/// again at its position, and sometimes a second watch begins at an earlier position.
struct LedgerWatcher {
    private typealias Request = (
        poll: WatchProgress.Poll, tablet: Participant, request: WatchRequest
    )

    private let room: KeyRoom
    private let keys: [Bytes]
    private let isInOrder: Bool
    private var stretch = Stretch()
    /// Nil before the first request, and after the history was gone.
    private var progress: WatchProgress?
    /// The version after which the watcher has all changes.
    private var start = Timestamp.zero
    private var unsent: [Request] = []
    /// The poll of the request under way; nil for a request of a second watch.
    private var poll: WatchProgress.Poll?
    private var positions: [[WatchProgress.Part]] = []
    private var changes: [KeyState] = []
    /// For each reported change, the number of changes before its event.
    private var events: [KeyState: Int] = [:]
    /// Whether no request was made below cluster version 7, where a transaction can be two events.
    private var keepsTransactionsWhole = true

    init(_ room: KeyRoom, isInOrder: Bool) {
        (self.room, self.isInOrder) = (room, isInOrder)
        keys = (0..<LedgerNotes.numbers.upperBound).map(room.key)
    }

    /// Returns the version up to which the changes of `key` are reported.
    private func version(of key: Bytes) -> Timestamp {
        let padded = stretch.key(key)
        return progress?.position.last { $0.from <= padded }?.version ?? start
    }

    /// Whether a running watch has not reached these versions of its keys yet.
    func isBehind(_ versions: [Bytes: Timestamp]) -> Bool {
        progress != nil && keys.contains { version(of: $0) < versions[$0, default: .zero] }
    }

    /// Returns the next request; nil if the client knows no tablet, or the watch is stuck.
    mutating func call(
        of client: SimulatedClient, isClosing: Bool, _ generator: inout SeededGenerator
    ) -> WorkloadCall? {
        guard let map = client.tabletMap else { return nil }
        let tablets = map.all
        stretch = client.stretch
        let next: Request?
        if !isClosing, !positions.isEmpty, generator.happens(percent: 30) {
            var second = WatchProgress(generator.pick(positions), isInOrder: false)
            second.divide(among: tablets)
            (next, poll) = (second.nextPolls().randomElement(using: &generator), nil)
        } else {
            if progress == nil || generator.happens(percent: 5) { restart() }
            if progress?.needsTablets == true { progress?.divide(among: tablets) }
            progress?.logic = map.logic
            if map.logic < .safeDefaults, !isInOrder { keepsTransactionsWhole = false }
            unsent += progress?.nextPolls().shuffled(using: &generator) ?? []
            next = unsent.isEmpty ? nil : unsent.removeFirst()
            poll = next?.poll
        }
        guard var next else { return nil }
        // The client makes one call at a time, so a wait would delay the other lanes.
        if isClosing || !unsent.isEmpty { next.request.mayWait = false }
        if isClosing { next.request.staleness = .none }
        var call = WorkloadCall(
            .watch(next.request), tablet: next.tablet.tablet,
            timeout: isClosing ? Simulation.livenessBound : .milliseconds(400),
            rank: Int(generator.below(8)))
        call.generation = next.tablet.generation
        return call
    }

    private mutating func restart() {
        let whole = WatchProgress.Part(
            from: stretch.key(room.prefix), to: stretch.key(room.key(keys.count)), version: start)
        progress = WatchProgress(progress?.position ?? [whole], isInOrder: isInOrder)
        unsent = []
    }

    /// Takes the result of a request. Returns a violation; nil if there is none.
    ///
    /// - Parameter newest: the version after which the watch begins again if its history is gone.
    mutating func ended(_ request: WatchRequest, _ result: CallResult, newest: Timestamp) -> String?
    {
        guard case .answer(.changes(let batch)) = result else {
            guard let poll else { return nil }
            progress?.failed(poll, hasMoved: result.hasMoved)
            if case .notApplied(let refusal?) = result, refusal.reason == .historyGone {
                (progress, start, changes, positions) = (nil, newest, [], [])
                events = [:]
            }
            return nil
        }
        guard let poll else { return difference(of: batch, for: request) }
        progress?.received(batch, for: poll)
        while let (version, event) = progress?.nextEvent() {
            if isInOrder, let last = changes.last, last.version >= version {
                return "a watch in order reports \(event) at \(version) after \(last)"
            }
            let written: [Bytes] = event.compactMap {
                if case .deleteRange = $0 { nil } else { $0.key }
            }
            guard written == written.sorted() else {
                return "a watch reports \(event) at \(version), against the order of the keys"
            }
            let reported = states(after: event.map { VersionedChange($0, at: version) })
            for state in reported { events[state] = changes.count }
            changes += reported
            positions = Array(positions.suffix(40)) + [progress?.position ?? []]
        }
        return nil
    }

    /// Returns the changes for single keys, which do not depend on the borders of tablets.
    private func states(after items: [VersionedChange]) -> [KeyState] {
        var states: [KeyState] = []
        for item in items {
            switch item.change {
            case .put(let key, let value):
                states.removeAll { $0 == KeyState(key: key, version: item.version) }
                states.append(KeyState(key: key, version: item.version, value: value))
            case .delete(let key): states.append(KeyState(key: key, version: item.version))
            case .deleteRange(let from, let to):
                states += keys(from: from, to: to).map { KeyState(key: $0, version: item.version) }
            }
        }
        return states
    }

    private func keys(from: Bytes, to: Bytes?) -> [Bytes] {
        keys.filter { KeyInterval(lower: from, upper: to).contains(stretch.key($0)) }
    }

    /// Compares the answer to a second watch with the reported changes.
    private func difference(of batch: ChangeBatch, for request: WatchRequest) -> String? {
        let (after, all) = (request.after ?? start, states(after: batch.changes))
        for key in keys(from: request.from, to: request.to) {
            let common = min(version(of: key), batch.through)
            let known = changes.filter {
                $0.version > after && $0.version <= common && $0.key == key
            }
            let repeated = all.filter { $0.version <= common && $0.key == key }
            guard known != repeated else { continue }
            return "a watch after \(after) reports \(repeated), but an earlier watch \(known)"
        }
        return nil
    }

    /// Returns the first transaction whose watched changes are not all in one event (Rule D5).
    ///
    /// - Parameter transactions: the effects of each acknowledged transaction.
    func tornTransaction(among transactions: [[KeyState]]) -> String? {
        guard keepsTransactionsWhole else { return nil }
        let watched = transactions.lazy.map { $0.filter { keys.contains($0.key) } }
        return watched.first { Set($0.map { events[$0] }).count > 1 }
            .map { "no single event of a watch has all of \($0)" }
    }

    /// Checks that each change of an account replaces the value before it, that the last values
    /// are final, and that each change of a note is reported once.
    ///
    /// - Parameters:
    ///   - replaced: the value that the writer of each value expected; nil for an opening.
    ///   - balances: the values of all accounts at the end of the run.
    ///   - notes: the acknowledged changes of notes.
    func violation(replaced: [Bytes: Bytes?], balances: [Bytes: Bytes], notes: [KeyState])
        -> String?
    {
        var last: [Bytes: Bytes] = [:]
        for item in changes where item.key < keys[LedgerNotes.numbers.lowerBound] {
            guard let value = item.value, let expected = replaced[value] else {
                return "a watch reports \(item), which no client wrote"
            }
            let previous = last.updateValue(value, forKey: item.key)
            if previous != expected, previous != nil || start == .zero {
                return "a watch reports \(item) after \(previous ?? "nothing")"
            }
        }
        let counts = Dictionary(changes.map { ($0, 1) }, uniquingKeysWith: +)
        for note in notes where counts[note] != 1 && keys.contains(note.key) {
            guard note.version > start, note.version <= version(of: note.key) else { continue }
            return "a watch reports \(note) \(counts[note] ?? 0) times"
        }
        return last.sorted { $0.key < $1.key }.first { balances[$0.key] != $0.value }
            .map { "the last change of \($0.key) that a watch reports is \($0.value)" }
    }
}
