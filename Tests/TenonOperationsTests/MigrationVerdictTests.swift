import TenonCore
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct MigrationVerdictTests {
    @Test func `nodes that wait for a migration are not called lost`() throws {
        let directory = Sample.directory()
        let nodes = directory.nodes.map { node in
            var status = Sample.status(of: node, in: directory)
            status.state = "forming"
            status.folderLogic = .rangeTransactions
            status.unreadyReasons = ["the migration waits for n3"]
            for index in status.peers.indices { status.peers[index].isAnswering = false }
            return StatusReport.Node(
                node: node, status: node.name == "n3" ? nil : status, problem: "")
        }
        let findings = try #require(StatusReport(nodes, in: directory).verdict()).findings
        #expect(findings.map(\.kind) == [.notStarted])
        #expect(findings.flatMap(\.nodes) == ["n3"])
        #expect(findings.allSatisfy { $0.text.hasSuffix("waits for n3") && $0.remedies.isEmpty })
    }
}
