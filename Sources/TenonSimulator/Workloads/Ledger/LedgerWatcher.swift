internal import TenonCore
internal import TenonWire

/// Watches the accounts of a room at changing replicas, and checks the changes (Rule S11).
struct LedgerWatcher {
    let room: KeyRoom
    /// The version from which the watcher has all changes; nil if the history was gone.
    private var start: Timestamp? = .zero
    private var through = Timestamp.zero
    private var changes: [VersionedChange] = []
    /// Whether the last answer had no further change.
    private(set) var isAtEnd = false

    init(_ room: KeyRoom) { self.room = room }

    /// Returns the next request. Some requests ask again for changes that the watcher has.
    func request(isClosing: Bool, _ generator: inout SeededGenerator) -> WatchRequest {
        var request = WatchRequest(
            from: room.prefix, to: room.key(LedgerWorkload.accountsPerRoom),
            after: start == nil ? nil : through)
        if isClosing {
            (request.mayWait, request.staleness) = (false, .none)
        } else if !changes.isEmpty, generator.happens(percent: 30) {
            request.after = generator.pick(Array(changes.suffix(40))).version
        }
        return request
    }

    /// Takes the result of a request. Returns a violation; nil if there is none.
    mutating func ended(_ request: WatchRequest, _ result: CallResult, isClosing: Bool) -> String? {
        if case .notApplied(let refusal?) = result, refusal.reason == .historyGone {
            if request.after == through { (start, changes) = (nil, []) }
            return nil
        }
        guard case .answer(.changes(let batch)) = result else { return nil }
        isAtEnd = isClosing && !batch.isCut
        guard let after = request.after else {
            (start, through) = (batch.through, batch.through)
            return nil
        }
        let common = min(through, batch.through)
        let known = changes.filter { $0.version > after && $0.version <= common }
        let repeated = batch.changes.filter { $0.version <= common }
        guard Set(known) == Set(repeated), known.count == repeated.count else {
            return "a watch after \(after) reports \(repeated), but an earlier watch \(known)"
        }
        changes += batch.changes.dropFirst(repeated.count)
        through = max(through, batch.through)
        return nil
    }

    /// Checks that each change replaces the value before it, and that the last values are final.
    ///
    /// - Parameters:
    ///   - replaced: the value that the writer of each value expected; nil for an opening.
    ///   - balances: the values of all accounts at the end of the run.
    func violation(replaced: [Bytes: Bytes?], balances: [Bytes: Bytes]) -> String? {
        var last: [Bytes: Bytes] = [:]
        for item in changes {
            guard case .put(let key, let value) = item.change, let expected = replaced[value] else {
                return "a watch reports \(item), which no client wrote"
            }
            let previous = last.updateValue(value, forKey: key)
            if previous != expected, previous != nil || start == .zero {
                return "a watch reports \(item) after \(previous ?? "nothing")"
            }
        }
        return last.sorted { $0.key < $1.key }.first { isAtEnd && balances[$0.key] != $0.value }
            .map { "the last change of \($0.key) that a watch reports is \($0.value)" }
    }
}
