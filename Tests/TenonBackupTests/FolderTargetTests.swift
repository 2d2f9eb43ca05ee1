import Foundation
import TenonCore
import Testing

@testable import TenonBackup

/// A backup in a folder.
struct FolderTargetTests {
    private let path = NSTemporaryDirectory() + "tenon-target-\(UUID())"

    @Test(arguments: [CheckState.name, "index", "newest", AuditFile.name + "/1"])
    func `only the label creates a folder that is away`(name: String) throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let target = FolderTarget(path)
        #expect(throws: BackupError.self) { try target.write(name, "content") }
        #expect(!FileManager.default.fileExists(atPath: path))

        try target.write(BackupLabel.name, "label")
        try target.write(name, "content")
        #expect(try target.read(name, from: 0, count: 100) == "content")
    }
}
