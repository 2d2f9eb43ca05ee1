package import TenonCore
package import TenonWire

/// The first tablets of a cluster: tablet 1, which is the directory, and the data tablets of the
/// keyspace `default`, which have the numbers from 2 on. Each founder has a replica of every
/// tablet.
package enum InitialDirectory {
    /// The first data tablet.
    package static let firstTablet = TabletID(2)
    /// The data tablets begin at two-byte keys, which are evenly spaced between these two values.
    private static let firstBorder = 0x3030  // "00"
    private static let lastBorder = 0x7A7A  // "zz"

    /// Returns the records of `count` data tablets, in key order.
    package static func tablets(count: Int) -> [TabletDescriptor] {
        (0..<count).map { place in
            TabletDescriptor(
                id: TabletID(firstTablet.rawValue + UInt64(place)), keyspace: .default,
                generation: .first, lower: border(place, of: count) ?? Bytes(),
                upper: border(place + 1, of: count))
        }
    }

    /// The record of tablet 1.
    package static let directory = TabletDescriptor(
        id: .directory, keyspace: .directory, generation: .first, lower: Bytes(), upper: nil)

    /// Returns the first key of the data tablet at `place`, counted from 0. Returns nil for the
    /// first tablet, and after the last tablet.
    private static func border(_ place: Int, of count: Int) -> Bytes? {
        guard place > 0, place < count else { return nil }
        let value = firstBorder + (lastBorder - firstBorder) * place / count
        return Bytes([UInt8(value >> 8), UInt8(value & 0xFF)])
    }

    /// Returns the number of a founder's replicas, which is the number of the node.
    package static func replica(on node: NodeID) -> ReplicaID { ReplicaID(UInt64(node.rawValue)) }

    /// The keyspace `default` asks for a voter on each founder, but for at least 3 voters and at
    /// most this number.
    private static let replicasMax = 5

    /// Returns the directory with which the founders `nodes` start, with `count` data tablets.
    package static func content(_ nodes: [Directory.Node], count: Int) -> Directory {
        let members = nodes.map { Member(replica: replica(on: $0.id), node: $0.id) }.inOrder
        let next = members.last?.replica.next ?? ReplicaID(1)
        let most = InitialDirectory.replicasMax
        let replicas = min(most, max(Directory.Keyspace.replicasDefault, members.count))
        return Directory(
            nodes: nodes.sorted { $0.id < $1.id },
            keyspaces: [
                Directory.Keyspace(
                    id: .default, name: "default", replicas: replicas,
                    splitAboveBytes: Directory.Keyspace.splitAboveAutomatic)
            ],
            tablets: ([directory] + tablets(count: count)).map {
                var descriptor = $0
                descriptor.voters = members
                descriptor.nextReplica = next
                return descriptor
            })
    }
}
