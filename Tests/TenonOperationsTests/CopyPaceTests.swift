import TenonCore
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct CopyPaceTests {
    /// Node 5 is lost, and has replicas of two of three tablets.
    private func pace(tabletBytes: UInt64) -> CopyPace {
        var directory = Sample.directory(tablets: 3)
        directory.tablets[0].voters.removeLast()
        let nodes = directory.nodes.map { node in
            var status = Sample.status(of: node, in: directory)
            for place in status.tablets.indices {
                status.tablets[place].bytesOnDisk = tabletBytes / UInt64(node.id.rawValue)
            }
            return StatusReport.Node(
                node: node, status: node.name == "n5" ? nil : status, problem: "")
        }
        return CopyPace(leaving: "n5", in: StatusReport(nodes, in: directory))
    }

    @Test func `each tablet of a lost node counts once, by its largest replica`() throws {
        let pace = pace(tabletBytes: 2_000_000_000)
        #expect(pace.bytes == 4_000_000_000)
        #expect(try #require(pace.text(after: .seconds(200))).hasSuffix("in 200 s: 50 s per GB"))
    }

    @Test func `a small cluster gets no figure`() {
        #expect(pace(tabletBytes: 1_000).text(after: .seconds(3)) == nil)
    }
}
