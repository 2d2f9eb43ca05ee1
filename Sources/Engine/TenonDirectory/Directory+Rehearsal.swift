package import TenonCore
package import TenonWire

extension Directory {
    /// Returns this copy with the nodes, keyspaces and tablets that an order would leave. The same
    /// code decides as on the directory's leader, but no cluster changes, and no right is checked.
    ///
    /// - Parameter down: the nodes that do not answer.
    /// - Throws: the ``Refusal`` with which the leader would answer.
    package func rehearsing(_ order: DirectoryOrder, down: Set<NodeID> = []) throws(Refusal)
        -> Directory
    {
        var records = DirectoryChange(DirectoryState())
        for node in nodes { records.put(node) }
        for keyspace in keyspaces { records.put(keyspace) }
        for tablet in tablets { records.put(tablet) }
        records.put(logic)
        records.put(repair)
        records.put(DirectoryNumbers(node: NodeID(1), keyspace: .default, tablet: .directory))
        let change = try Self.state(after: records.operations).change(
            for: order, isAlive: { !down.contains($0) })
        let changed = try Self.state(after: records.operations + change.operations).directory
        var result = self
        (result.nodes, result.keyspaces, result.tablets) = (
            changed.nodes, changed.keyspaces, changed.tablets
        )
        // Records name no leaders.
        let leaders = Dictionary(tablets.map { ($0.id, $0.leader) }) { one, _ in one }
        for (place, tablet) in changed.tablets.enumerated() {
            result.tablets[place].leader = leaders[tablet.id] ?? NodeID(0)
        }
        return result
    }

    private static func state(after operations: [Operation]) throws(Refusal) -> DirectoryState {
        var values: [Bytes: StoredValue] = [:]
        for case .put(let key, let value, _) in operations {
            values[key] = StoredValue(bytes: value, version: .zero)
        }
        do {
            return try DirectoryState(values.sorted { $0.key < $1.key }, at: .zero)
        } catch {
            throw Refusal(.invalid, "the directory cannot store these settings: \(error)")
        }
    }
}
