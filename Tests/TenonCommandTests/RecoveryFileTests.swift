import Foundation
import TenonCore
import TenonFolders
import TenonLocalCluster
import TenonNode
import TenonRecovery
import TenonWire
import TenonText
import Testing

@Suite struct RecoveryFileTests {
    @Test func `reports and plans go through their files, and an edit of the record is seen`()
        throws
    {
        let report = SurvivorReport(
            cluster: ClusterID(high: 1, low: 2), epoch: .first, node: NodeID(2), name: "n2",
            folder: "/data", directory: Directory(nodes: [], keyspaces: [], tablets: []),
            tablets: [])
        let path = NSTemporaryDirectory() + "tenon-report-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try RecoveryFile.write([report], to: path)
        #expect(try RecoveryFile.reports(at: path) == [report])
        #expect(throws: InputError.self) { try RecoveryFile.plan(at: path) }
        let text = try LocalFile.read(path)
        let record = try #require(text.range(of: "\"record\":\""))
        var edited = text
        let first = edited[record.upperBound]
        edited.replaceSubrange(
            record.upperBound...record.upperBound, with: first == "A" ? "B" : "A")
        try LocalFile.write(edited, to: path)
        #expect(throws: InputError.self) { try RecoveryFile.reports(at: path) }
        #expect(throws: InputError.self) { try RecoveryFile.reports(at: path + ".none") }
    }
}
