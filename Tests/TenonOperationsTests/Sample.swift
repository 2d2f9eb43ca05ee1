import TenonCore
import TenonWire

@testable import TenonOperations

/// Five nodes in three cities, and a keyspace that must survive a city.
enum Sample {
    static let time = WallTime(milliseconds: 1_800_000_000_000)
    static let keyspace = KeyspaceID(2)
    private static let places = [
        "city=sh,dc=1", "city=sh,dc=2", "city=bj,dc=1", "city=bj,dc=2", "city=sz,dc=1",
    ]

    static func directory(tablets: UInt64 = 1) -> Directory {
        let nodes = places.enumerated().map { place, locality in
            Directory.Node(
                id: NodeID(UInt32(place + 1)), name: "n\(place + 1)", address: "",
                locality: locality)
        }
        let voters = nodes.map { Member(replica: ReplicaID(UInt64($0.id.rawValue)), node: $0.id) }
        let policy = PlacementPolicy(survive: .city, homes: [], failover: [])
        var record = Directory.Keyspace(id: keyspace, name: "k", replicas: 5, policy: policy)
        record.options[number: .rateMax] = 5_000
        record.options[number: .bytesMax] = 1 << 30
        return Directory(
            nodes: nodes,
            keyspaces: [record],
            tablets: (0..<tablets).map { place in
                TabletDescriptor(
                    id: TabletID(place + 2), keyspace: keyspace, generation: .first,
                    lower: Bytes("secret\(100_000 + place)"), upper: nil, leader: NodeID(1),
                    voters: voters)
            })
    }

    /// Returns a standby that got its role an hour ago, and is 2 s behind at ``time``.
    static func standby() -> Directory {
        var directory = directory()
        directory.tablets[0].lower = ""
        directory.pairing = Pairing(
            .standby, term: 0, partner: ClusterID(high: 1, low: 1), at: "a1:7501", follower: "f")
        directory.pairing?.stamp = version(secondsAgo: 3_600)
        var progress = StandbyProgress()
        progress.through = version(secondsAgo: 2)
        progress.newest = progress.through
        progress.readAt = version(secondsAgo: 1)
        progress.reportedAt = time
        progress.comparison = .init(of: progress.through, beganAt: progress.through)
        directory.standby = progress
        return directory
    }

    static func version(secondsAgo seconds: Int) -> Timestamp {
        Timestamp(time).earlier(by: .seconds(seconds))
    }

    /// Returns the status of a node with a replica of each tablet. Node 1 leads.
    static func status(of node: Directory.Node, in directory: Directory) -> NodeStatus {
        var status = NodeStatus(
            node: node.id, name: node.name, cluster: .none, boot: BootNumber(1), epoch: .first,
            state: "serving")
        status.clock.state = "agreed"
        status.tablets = directory.tablets.map {
            var replica = NodeStatus.Tablet(
                tablet: $0.id, role: node.id == NodeID(1) ? "leader" : "follower")
            (replica.leader, replica.health, replica.keyspace) = (NodeID(1), "whole", keyspace)
            return replica
        }
        return status
    }

    /// Returns a survey in which the nodes of `down` do not answer.
    static func survey(
        _ directory: Directory = directory(), down: [String] = [],
        _ adjust: (inout NodeStatus) -> Void = { _ in }
    ) -> ClusterSurvey {
        let nodes = directory.nodes.map { node in
            var status = status(of: node, in: directory)
            adjust(&status)
            return StatusReport.Node(
                node: node, status: down.contains(node.name) ? nil : status, problem: "")
        }
        return ClusterSurvey(
            own: status(of: directory.nodes[0], in: directory), directory: directory, nodes: nodes,
            sightings: [:], at: time)
    }
}
