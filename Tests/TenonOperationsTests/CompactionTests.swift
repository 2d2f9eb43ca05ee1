import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct CompactionTests {
    private let directory = Sample.directory()
    private var compaction = KeyspaceCompaction(of: Sample.directory().keyspaces[0])

    /// Notes a report, and returns the nodes that get the order.
    @discardableResult
    private mutating func poll(
        bytes: UInt64 = 0, down: [String] = [], second: (inout NodeStatus) -> Void = { _ in }
    ) -> [NodeID] {
        let survey = Sample.survey(down: down) {
            ($0.tablets[0].space, $0.tablets[0].bytesOnDisk) = (ReplicaSpace(), bytes)
            if $0.name == "n2" { second(&$0) }
        }
        compaction.note(survey.status, in: directory)
        let nodes = compaction.unordered
        for node in nodes { compaction.ordered(node) }
        return nodes
    }

    @Test mutating func `a node that restarts gets the order again`() throws {
        poll(bytes: 900)
        #expect(!compaction.isOver)
        poll { $0.tablets[0].space?.purgeBytesLeft = 7 }
        #expect(compaction.progress == "7 B of tables left on n2")
        let again = poll { $0.boot = BootNumber(2) }
        #expect(again == [NodeID(2)] && !compaction.isOver)
        poll(bytes: 100) { $0.boot = BootNumber(2) }
        #expect(compaction.isComplete)
        #expect(try JSONText.encode(compaction, pretty: false).contains(#""freedBytes":4000,"#))
    }

    @Test mutating func `a dead node and a damaged replica end the wait, and are named`() {
        for _ in 0..<4 {
            poll(down: ["n5"]) {
                $0.tablets[0].health = "damaged"
                $0.tablets[0].space?.purgeBytesLeft = 7
            }
        }
        #expect(compaction.isOver && !compaction.isComplete)
        #expect(
            compaction.text.contains("n2: tablet 2 is left out: damaged\nn5: the node does not"))
    }

    @Test func `the status names the backup that holds garbage back`() {
        var space = ReplicaSpace()
        (space.retainedBytes, space.holder) = (
            500, .init(.backup, named: "daily", at: Timestamp(9))
        )
        let report = Sample.survey { if $0.name == "n1" { $0.tablets[0].space = space } }.status
        #expect(report.table.contains("the backup daily holds back 500 B of garbage in tablet 2,"))
        #expect(report.json(report.nodes[0])["space"]?["heldBy"]?["name"] == "daily")
    }
}
