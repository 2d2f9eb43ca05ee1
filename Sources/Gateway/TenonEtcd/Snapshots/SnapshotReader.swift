import FoundationEssentials
import SwiftProtobuf
package import TenonCore
import TenonEtcdMessages
import TenonSecurity

/// The reason why a snapshot cannot be read or restored.
package struct SnapshotProblem: Error, Hashable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }

    static let damaged = SnapshotProblem("the snapshot is damaged or incomplete: use another copy")
}

/// The content of a snapshot that has passed all checks, without its keys.
package struct SnapshotSummary: Equatable, Sendable {
    package var revision: Int64 = 0
    package var keys = 0
    /// The granted seconds of each lease.
    package var leases: [Int64: Int64] = [:]
    /// The SHA-256 at the end of the file.
    package var digest = Bytes()
}

/// Reads and checks a file in ``SnapshotFormat``, with bounded memory.
package struct SnapshotReader {
    /// Returns the next bytes from an offset on; none at the end of the file.
    package typealias Source = (_ offset: Int) throws -> [UInt8]

    private static let pageBytesMax = 1 << 20
    private static let pageKeysMax = 1_000
    /// The mark of etcd's database, which follows a page header of 16 bytes.
    private static let boltMark: [UInt8] = [0xED, 0xDA, 0x0C, 0xED]

    private let source: Source
    private let digest: RunningDigest
    private var buffer: ArraySlice<UInt8> = []
    private var offset = 0
    private var lastKey = Bytes()
    /// Complete after ``nextPage()`` has returned nil.
    private(set) var summary = SnapshotSummary()

    /// Checks a whole file.
    package static func verify(_ source: @escaping Source) throws -> SnapshotSummary {
        var reader = try SnapshotReader(source)
        while try reader.nextPage() != nil {}
        return reader.summary
    }

    init(_ source: @escaping Source) throws {
        (self.source, digest) = (source, try RunningDigest())
        let title = try take(upTo: SnapshotFormat.title.utf8.count)
        guard title.elementsEqual(SnapshotFormat.title.utf8) else { throw Self.problem(of: title) }
        guard case (.header, let bytes) = try nextRecord() else { throw SnapshotProblem.damaged }
        summary.revision = (try Self.decode(bytes) as EtcdResponseHeader).revision
        try Self.require(summary.revision > 0 && summary.revision < Limits.numberBound / 2)
    }

    /// Returns as many keys as fit into one write; nil after the checked end of the file.
    mutating func nextPage() throws -> [EtcdKeyValue]? {
        var page: [EtcdKeyValue] = []
        var size = 0
        while summary.digest.isEmpty, page.count < Self.pageKeysMax, size < Self.pageBytesMax {
            switch try nextRecord() {
            case (.header, _): throw SnapshotProblem.damaged
            case (.lease, let bytes):
                let lease: EtcdLeaseGrantRequest = try Self.decode(bytes)
                summary.leases[lease.id] = lease.ttl
            case (.key, let bytes):
                let found: EtcdKeyValue = try Self.decode(bytes)
                let key = Bytes(field: found.key)
                try Self.require(key > lastKey && found.modRevision <= summary.revision)
                page.append(found)
                (lastKey, size, summary.keys) = (key, size + bytes.count, summary.keys + 1)
            case (.end, _): try checkEnd()
            }
        }
        return page.isEmpty ? nil : page
    }

    private mutating func checkEnd() throws {
        let block = SnapshotFormat.blockBytes
        _ = try take((block - offset % block) % block)
        let expected = digest.sha256
        try Self.require(take(upTo: expected.count + 1) == expected.array)
        summary.digest = expected
    }

    private mutating func nextRecord() throws -> (SnapshotFormat.Kind, [UInt8]) {
        var start = ByteReader(Bytes(try take(5)))
        guard let kind = SnapshotFormat.Kind(rawValue: try start.uint8()),
            case let count = Int(try start.uint32()), count <= SnapshotFormat.recordBytesMax
        else { throw SnapshotProblem.damaged }
        return (kind, try take(count))
    }

    private mutating func take(_ count: Int) throws -> [UInt8] {
        let bytes = try take(upTo: count)
        try Self.require(bytes.count == count)
        return bytes
    }

    private mutating func take(upTo count: Int) throws -> [UInt8] {
        while buffer.count < count, case let more = try source(offset + buffer.count), !more.isEmpty
        {
            buffer = (Array(buffer) + more)[...]
        }
        let bytes = Array(buffer.prefix(count))
        (buffer, offset) = (buffer.dropFirst(count), offset + bytes.count)
        try digest.append(bytes)
        return bytes
    }

    private static func decode<Record: Message>(_ bytes: [UInt8]) throws -> Record {
        guard let record = try? Record(serializedBytes: bytes) else {
            throw SnapshotProblem.damaged
        }
        return record
    }

    private static func require(_ holds: Bool) throws {
        if !holds { throw SnapshotProblem.damaged }
    }

    private static func problem(of title: [UInt8]) -> SnapshotProblem {
        if title.starts(with: (SnapshotFormat.name + "1.").utf8) { return .damaged }
        if title.starts(with: SnapshotFormat.name.utf8) {
            return SnapshotProblem("the snapshot has another format: use a newer tenon-gateway")
        }
        return SnapshotProblem(
            title.dropFirst(16).starts(with: boltMark)
                ? "the file is a snapshot of etcd itself: restore it into an etcd, and move that "
                    + "in with `tenon-gateway migrate`"
                : "the file is no snapshot: give the uncompressed file of `etcdctl snapshot save`")
    }
}
