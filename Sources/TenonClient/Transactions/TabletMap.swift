internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Finds the tablets for the keys of a transaction, without copying their records.
struct TabletMap {
    let keyspace: KeyspaceID
    /// The tablets in the order of the directory. Other keyspaces may be among them.
    let tablets: [TabletDescriptor]

    func contains(_ id: TabletID) -> Bool { tablets.contains { $0.id == id } }

    /// Returns the tablet that has `key`. - Complexity: O(log tablets).
    func holder(of key: Bytes) -> Participant? {
        tablets.index(in: keyspace, holding: key).map(participant)
    }

    /// Returns the tablet that has all keys and ranges of a transaction; nil if there is none.
    func onlyHolder(of transaction: Transaction) -> Participant? {
        let steps = transaction.allSteps
        guard
            let first = transaction.conditions.first?.key ?? transaction.scanned.first?.lower
                ?? steps.first?.lowestKey,
            let index = tablets.index(in: keyspace, holding: first)
        else { return nil }
        let keys = tablets[index].keys
        for condition in transaction.conditions where !keys.contains(condition.key) { return nil }
        for range in transaction.scanned {
            guard tablets[index].holds(from: range.lower, to: range.upper) else { return nil }
        }
        for step in steps {
            if let key = step.key {
                guard keys.contains(key) else { return nil }
            } else if case .deleteRange(let from, let to) = step {
                guard tablets[index].holds(from: from, to: to) else { return nil }
            }
        }
        return participant(at: index)
    }

    /// Cuts a range at the borders of the tablets.
    func parts(of range: KeyInterval) -> [KeyInterval] {
        tablets.compactMap { $0.keyspace == keyspace ? range.clipped(to: $0.keys) : nil }.filter {
            !$0.isEmpty
        }
    }

    private func participant(at index: Int) -> Participant {
        Participant(tablet: tablets[index].id, generation: tablets[index].generation)
    }
}

extension Operation {
    /// The key of a step, or the start of its range.
    var lowestKey: Bytes? { if case .deleteRange(let from, _) = self { from } else { key } }
}

extension Keyspace {
    /// Returns the map of this keyspace. Waits like ``tablets(_:)`` if the keyspace is new.
    func tabletMap(_ deadline: Instant) async throws(TenonError) -> TabletMap {
        if let map = knownTabletMap { return map }
        let tablets = try await tablets(deadline)
        guard let keyspace = tablets.first?.keyspace else { throw noTablet }
        return TabletMap(keyspace: keyspace, tablets: tablets)
    }

    private var knownTabletMap: TabletMap? {
        guard let directory = client.loop.directory, let id = directory.keyspace(named: name)?.id
        else { return nil }
        let map = TabletMap(keyspace: id, tablets: directory.tablets)
        return map.holder(of: Bytes()) == nil ? nil : map
    }
}
