import TenonCore
import TenonDirectory
package import TenonOperations
package import TenonText
import TenonWire

extension Deployment {
    /// Returns the losses that the file's keyspaces will survive. The directory's own checks and its
    /// planner compute them.
    ///
    /// - Throws: if the nodes cannot keep the policy of a keyspace.
    package func survival() throws(JSONError) -> TopologyCheck {
        try side == .first ? plannedSurvival() : DeploymentReader.inStandby(plannedSurvival)
    }

    private func plannedSurvival() throws(JSONError) -> TopologyCheck {
        var directory = Directory(nodes: members, keyspaces: [], tablets: [])
        directory.logic = ClusterLogic(.newest)
        let standard = Keyspace(name: "default", options: [], settings: KeyspaceSettings())
        var planned = directory
        for (place, keyspace) in (keyspaces.isEmpty ? [standard] : keyspaces).enumerated() {
            let placed: Directory
            do throws(Refusal) {
                placed = try directory.rehearsing(
                    .createKeyspace(name: keyspace.name, keyspace.settings)
                ).forecast()
            } catch {
                throw JSONError("keyspace \(keyspace.name): \(error.message)")
            }
            // Each rehearsal gives its keyspace the same number.
            let id = KeyspaceID(KeyspaceID.default.rawValue + UInt32(place))
            var record = placed.keyspaces[0]
            record.id = id
            planned.keyspaces.append(record)
            for var tablet in placed.tablets {
                tablet.keyspace = id
                planned.tablets.append(tablet)
            }
        }
        return TopologyCheck(planned, down: [])
    }
}
