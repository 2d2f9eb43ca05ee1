import TenonCore
import Testing

@testable import TenonKV

/// A position within the range deletions of one version.
@Suite struct BackupPositionTests {
    private let parts = (["a", "c", "e"] as [Bytes]).map {
        BackupItem($0, at: Timestamp(7), .deleteRange(to: $0.successor))
    }

    @Test(arguments: 1...3)
    func `a replica with the same parts sends none of them twice`(count: Int) {
        #expect(BackupPage.Position(after: parts[..<count]).partsSent(of: parts) == count)
    }

    @Test func `a replica with other parts sends the whole version again`() {
        let position = BackupPage.Position(after: parts[..<2])
        #expect(position.partsSent(of: [parts[0]]) == 0)
        #expect(position.partsSent(of: [parts[0], parts[2]]) == 0)
    }
}
