import TenonCore
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct LostNodesTests {
    /// `heard` has the nodes that answer the client, each with the peers that answer this node.
    @Test(
        arguments: [
            ([1: [2, 3]], []), ([1: [2], 2: [1]], [3]), ([1: [], 2: [3], 3: [2]], [1]),
            ([1: [2], 2: [1, 3]], []), ([1: []], [2, 3]), ([:], [1, 2, 3]),
        ] as [([UInt32: [UInt32]], [UInt32])])
    func `the nodes decide which node is lost, and not the client`(
        heard: [UInt32: [UInt32]], lost: [UInt32]
    ) {
        #expect(Self.lost(heard: heard) == lost)
    }

    @Test func `a route through a node that misses the target proves nothing`() {
        #expect(Self.lost(heard: [1: [2], 2: [1]], relay: 2) == [3])
        #expect(Self.lost(heard: [1: [2]], relay: 2) == [])
    }

    /// Node 1 sends its messages for node 3 to `relay`.
    private static func lost(heard: [UInt32: [UInt32]], relay: UInt32 = 0) -> [UInt32] {
        let all: [UInt32] = [1, 2, 3]
        let nodes = all.map { number in
            let node = Directory.Node(id: NodeID(number), name: "n", address: "", locality: "")
            var status = NodeStatus(
                node: node.id, name: node.name, cluster: .none, boot: BootNumber(1), epoch: .first,
                state: "serving")
            status.peers = all.filter { $0 != number }.map {
                var peer = NodeStatus.Peer(
                    node: NodeID($0), isConnected: true, roundTripMicroseconds: 1, problem: "")
                peer.isAnswering = heard[number]?.contains($0) == true
                if (number, $0) == (1, 3) { peer.relay = NodeID(relay) }
                return peer
            }
            return StatusReport.Node(
                node: node, status: heard[number] == nil ? nil : status, problem: "")
        }
        return StatusReport(nodes).lost.map(\.rawValue).sorted()
    }
}
