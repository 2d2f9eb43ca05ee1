package import TenonCore
package import TenonWire

/// Finds the tablets for the keys of a transaction, without copying their records.
package struct TabletMap: Sendable {
    private let keyspace: KeyspaceID
    /// The tablets in the order of the directory. Other keyspaces may be among them.
    private let tablets: [TabletDescriptor]
    /// The cluster version that is in force.
    package let logic: ClusterVersion

    /// Returns nil if the directory has no tablet of the keyspace.
    package init?(of keyspace: KeyspaceID, in directory: Directory) {
        self.keyspace = keyspace
        (tablets, logic) = (directory.tablets, directory.logic.inForce)
        guard holder(of: Bytes()) != nil || tablets.contains(where: { $0.keyspace == keyspace })
        else { return nil }
    }

    /// The tablets of the keyspace, in the order of keys.
    package var all: [TabletDescriptor] { tablets.filter { $0.keyspace == keyspace } }

    func contains(_ id: TabletID) -> Bool { tablets.contains { $0.id == id } }

    /// Returns the tablet that has `key`. - Complexity: O(log tablets).
    package func holder(of key: Bytes) -> Participant? {
        tablets.index(in: keyspace, holding: key).map(participant)
    }

    /// Returns the tablet that has all keys and ranges of a transaction; nil if there is none.
    package func onlyHolder(of transaction: Transaction) -> Participant? {
        guard let first = transaction.firstKey,
            let index = tablets.index(in: keyspace, holding: first)
        else { return nil }
        let keys = KeyInterval(lower: tablets[index].lower, upper: tablets[index].upper)
        // Most keyspaces have a single tablet.
        if keys.lower.isEmpty, case nil = keys.upper { return participant(at: index) }
        for condition in transaction.conditions where !keys.contains(condition.key) { return nil }
        for range in transaction.scanned where range.clipped(to: keys) != range { return nil }
        for step in transaction.allSteps {
            if let key = step.key {
                guard keys.contains(key) else { return nil }
            } else if let range = step.deletedRange {
                guard range.clipped(to: keys) == range else { return nil }
            }
        }
        return participant(at: index)
    }

    /// Cuts a range at the borders of the tablets.
    func parts(of range: KeyInterval) -> [KeyInterval] {
        guard let first = tablets.index(in: keyspace, holding: range.lower) else { return [range] }
        let touched = tablets[first...].prefix {
            $0.keyspace == keyspace && !range.clipped(to: $0.keys).isEmpty
        }
        // A directory can lack tablets. Their keys stay in the parts, so that a node refuses them.
        let borders = touched.dropFirst().map(\.lower)
        let ends: [Bytes?] = borders.map { $0 } + [range.upper]
        return zip([range.lower] + borders, ends).map { KeyInterval(lower: $0, upper: $1) }
    }

    private func participant(at index: Int) -> Participant {
        Participant(tablet: tablets[index].id, generation: tablets[index].generation)
    }
}

extension Transaction {
    fileprivate var firstKey: Bytes? {
        if !conditions.isEmpty { return conditions[0].key }
        if !scanned.isEmpty { return scanned[0].lower }
        return then.isEmpty ? `else`.first?.lowestKey : then.span[0].lowestKey
    }
}

extension Operation {
    /// The key of a step, or the start of its range.
    var lowestKey: Bytes? { key ?? deletedRange?.lower }
}
