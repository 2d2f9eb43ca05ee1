import TenonCore
import TenonEtcdMessages

/// The changes that a watch wants, and their way from the log into events.
struct EventFilter: Hashable, Sendable {
    /// The size of events after which a message ends with its revision.
    static let messageBytes = 1 << 20

    var span: KeySpan
    var wantsPuts = true
    var wantsDeletions = true
    var wantsPrevious = false

    func matches(_ change: KeyChange) -> Bool {
        (change.record.isLive ? wantsPuts : wantsDeletions) && span.contains(change.key)
    }

    /// Returns an estimate of the memory of a change's event.
    func size(of change: KeyChange) -> Int {
        let previous = wantsPrevious ? change.key.count + (change.previous?.valueBytes ?? 0) : 0
        return 192 + change.key.count + change.record.valueBytes + previous
    }

    /// Returns the events of changes. As in etcd, a compacted record is no previous value.
    func events(of changes: [KeyChange], compacted: Int64, in store: RevisionStore) async throws
        -> [EtcdEvent]
    {
        var previous = [KeyState?](repeating: nil, count: changes.count)
        for (index, change) in changes.enumerated()
        where wantsPrevious && change.revision > compacted && change.record.version != 1 {
            guard let record = change.previous else { continue }
            // A transaction can change a key twice. Both events show the state before it.
            let state = KeyState(key: change.key, record: record)
            previous[index] = try await store.rewind([state], to: change.revision - 1).first
        }
        let messages = try await store.messages(
            of: changes.map { KeyState(key: $0.key, record: $0.record) }
                + previous.compactMap { $0 })
        var older = messages[changes.count...]
        return changes.indices.map { index in
            var event = EtcdEvent()
            event.type = changes[index].record.isLive ? .put : .delete
            event.kv = messages[index]
            if previous[index] != nil { event.prevKv = older.removeFirst() }
            return event
        }
    }
}
