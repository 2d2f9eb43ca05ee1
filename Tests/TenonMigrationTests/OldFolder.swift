import TenonCore
import TenonSimulator
import TenonWire

@testable import TenonDataDirectory
@testable import TenonNode
@testable import TenonReplica

/// Writes the files that differ in release 0.1. `Tests/Golden/0.1` has the real program's folders.
enum OldFolder {
    static let path = SimulatedHost.directory

    /// Replaces the identity and the copy of the directory by their forms in format 1.
    static func write(_ identity: FolderIdentity, _ copy: Directory, to disk: SimulatedDisk) throws
    {
        var identity = identity
        identity.memberListDigest = FolderMigration.oldListDigest(identity.memberListDigest)
        // Format 1 has no logic version before the checksum.
        let body = identity.encoded().dropFirst(6).dropLast(2 + 4)
        try disk.replace("node", in: path, with: file("1TNN", Array(body)))
        // The copy has no drills, no logic versions and no later fields.
        var last = ByteWriter()
        copy.tablets.last?.encode(to: &last)
        let whole = copy.encoded().array
        let records = whole.prefix(whole.ranges(of: last.take()).last?.upperBound ?? 0)
        try disk.replace("directory", in: path, with: file("TDIR", Array(records)))
        if try disk.exists(path + "/rules") { try disk.remove(path + "/rules") }
        disk.cutPower(keeping: .everything)
    }

    private static func file(_ magic: String, _ body: [UInt8]) -> [UInt8] {
        var writer = ByteWriter()
        writer.raw(Array(magic.utf8))
        writer.uint16(1)
        writer.raw(body)
        writer.uint32(CRC32C(writer.bytes).rawValue)
        return writer.take()
    }
}
