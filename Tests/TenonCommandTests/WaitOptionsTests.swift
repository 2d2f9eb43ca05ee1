import TenonClient
import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import tenon

@Suite(.waits) struct WaitOptionsTests {
    private func directory(_ version: UInt64, nodes: UInt32) -> Directory {
        Directory(
            version: Timestamp(version),
            nodes: (1...nodes).map {
                Directory.Node(id: NodeID($0), name: "n\($0)", address: "", locality: "")
            }, keyspaces: [], tablets: [])
    }

    /// The node n4 joins at version 2. Its removal is ordered at 3, and complete at 4.
    private func endOfRemoval(after order: UInt64) async throws -> Timestamp {
        var answers = [
            directory(1, nodes: 3), nil, directory(3, nodes: 4), directory(1, nodes: 3),
            directory(4, nodes: 3),
        ]
        var options = WaitOptions.short
        options.wait = nil
        return try await options.poll("n4 is still a member", after: Timestamp(order)) {
            NodeCommand.rest(of: "n4", in: $0)
        } describe: {
            answers.removeFirst()
        }.version
    }

    @Test func `a directory from before the order does not end the wait`() async throws {
        #expect(try await endOfRemoval(after: 3) == Timestamp(4))
        #expect(try await endOfRemoval(after: 0) == Timestamp(1), "the oldest answer misleads")
    }

    @Test func `a move that the cluster has reversed ends the wait with an error`() throws {
        let nodes = directory(1, nodes: 2).nodes
        let members = nodes.map { Member(replica: ReplicaID(UInt64($0.id.rawValue)), node: $0.id) }
        var tablet = TabletDescriptor(
            id: TabletID(2), keyspace: .default, generation: .first, lower: "", upper: nil,
            leader: NodeID(1), voters: [members[0]])
        #expect(try TabletCommand.Move.rest(of: tablet, to: nodes[0]) == nil)
        #expect(throws: TenonError.self) { try TabletCommand.Move.rest(of: tablet, to: nodes[1]) }
        tablet.target = [members[1]]
        #expect(try TabletCommand.Move.rest(of: tablet, to: nodes[1]) != nil)
    }
}
