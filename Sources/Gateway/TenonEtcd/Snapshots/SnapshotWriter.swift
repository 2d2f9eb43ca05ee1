import FoundationEssentials
import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import TenonSecurity

/// The layout of a snapshot: title · records · zeros up to a whole block · SHA-256 of all this.
///
/// A record is kind 1 · length 4 · a message of etcd's protocol. `etcdctl` checks only the length
/// of the file, and the digest is where etcd has it.
enum SnapshotFormat {
    /// The kinds of records, in the order of the file.
    enum Kind: UInt8 {
        /// A `ResponseHeader` with the revision.
        case header = 1
        /// A `LeaseGrantRequest`.
        case lease
        /// A `KeyValue`. The keys ascend.
        case key
        /// An empty message.
        case end
    }

    /// The start of the title in all versions.
    static let name = "Tenon gateway snapshot "
    static let title =
        name + "1. etcd cannot open this file: use `tenon-gateway snapshot restore`.\n"
    static let blockBytes = 512
    static let recordBytesMax = Limits.valueBytesMax
}

/// Writes the keys and leases of one version of a keyspace, with bounded memory.
package struct SnapshotWriter {
    /// The size of a piece. Clients of gRPC accept 4 MiB by default.
    private static let pieceBytes = 256 << 10
    private static let pageKeys = 2_000

    private let send: ([UInt8]) async throws -> Void
    private let digest: RunningDigest
    private var unsent = Array(SnapshotFormat.title.utf8)

    /// Passes the pieces of the file to `send`. Returns the number of keys.
    @discardableResult
    package static func write(
        _ keyspace: KeyspaceTransfer, send: @escaping ([UInt8]) async throws -> Void
    ) async throws -> Int {
        guard !keyspace.isClosed else { throw KeyspaceProblem.replaced }
        var writer = SnapshotWriter(send: send, digest: try RunningDigest())
        try await writer.add(.header, EtcdResponseHeader.with { $0.revision = keyspace.revision })
        let leases = try await keyspace.leases().sorted { $0.key < $1.key }
        try await keyspace.holdVersion()
        for lease in leases {
            try await writer.add(.lease, EtcdLeaseGrantRequest.with { ($0.id, $0.ttl) = lease })
        }
        var (from, count) = (Data(), 0)
        while case let page = try await keyspace.page(from: from, limit: pageKeys),
            let last = page.last
        {
            for key in page { try await writer.add(.key, key) }
            (from, count) = (last.key + Data([0]), count + page.count)
        }
        try await writer.finish()
        return count
    }

    private init(send: @escaping ([UInt8]) async throws -> Void, digest: RunningDigest) {
        (self.send, self.digest) = (send, digest)
    }

    private mutating func add(_ kind: SnapshotFormat.Kind, _ message: some Message) async throws {
        var record = ByteWriter()
        let bytes: [UInt8] = try message.serializedBytes()
        record.uint8(kind.rawValue)
        record.uint32(UInt32(bytes.count))
        unsent += record.take() + bytes
        while unsent.count >= Self.pieceBytes {
            let piece = Array(unsent[..<Self.pieceBytes])
            unsent.removeFirst(piece.count)
            try digest.append(piece)
            try await send(piece)
        }
    }

    private mutating func finish() async throws {
        try await add(.end, EtcdResponseHeader())
        // All earlier pieces are whole blocks.
        while !unsent.count.isMultiple(of: SnapshotFormat.blockBytes) { unsent.append(0) }
        try digest.append(unsent)
        try await send(unsent + digest.sha256.array)
    }
}
