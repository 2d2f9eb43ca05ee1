import TenonCore
import TenonDirectory
import TenonPeerWire
import TenonRaft
import TenonWire

extension InitialDirectory {
    /// Returns the records of the replicas that a founder creates.
    static func records(
        of node: NodeID, members: [NodeID], count: Int
    ) -> [ReplicaRecord] {
        let voters = members.map { Member(replica: replica(on: $0), node: $0) }.inOrder
        let membership: Membership
        do {
            membership = try Membership(incoming: voters)
        } catch {
            preconditionFailure("founders that make no membership: \(error)")
        }
        return ([directory] + tablets(count: count)).map { descriptor in
            ReplicaRecord(
                tablet: descriptor.id, replica: replica(on: node), keyspace: descriptor.keyspace,
                generation: descriptor.generation, lower: descriptor.lower,
                upper: descriptor.upper, membership: membership)
        }
    }
}
