package import TenonCore
import TenonWire

/// The facts that a client signs for a write (Rule H3).
///
/// Each put has a salted digest of its own. So the audit log can keep the statement, and the proof
/// of one put reveals no other put. The session makes the statement useless for a second write.
package struct WriteStatement: Hashable, Sendable, WireValue {
    package let cluster: ClusterID
    package let keyspace: String
    package let session: Session
    /// The salted digest of the whole operation, with its conditions and deletes.
    private let operation: Bytes
    /// The digests of the puts, in the order of `Operation.allSteps`.
    package let puts: [Bytes]

    /// The first bytes, with which no other signed text of Tenon or of TLS begins.
    private static let context: Bytes = "tenon signed write 1"

    /// - Parameter seed: random bytes, from which the salts are derived.
    init(
        _ write: Operation, _ session: Session, in keyspace: String, of cluster: ClusterID,
        seed: Bytes
    ) {
        (self.cluster, self.keyspace, self.session) = (cluster, keyspace, session)
        operation = Self.digest(of: ["operation", seed, Bytes(Command(operation: write).encoded())])
        puts = write.allSteps.compactMap(\.pair).enumerated().map {
            Self.digest(ofPut: $1.key, $1.value, salt: Self.salt(ofPut: $0, seed: seed))
        }
    }

    /// Returns the digest under which a statement names a put.
    package static func digest(ofPut key: Bytes, _ value: Bytes, salt: Bytes) -> Bytes {
        digest(of: ["put", salt, key, value])
    }

    /// Returns the text whose digest in the audit log masks the salt of a put.
    package static func maskLabel(ofPut key: Bytes, _ value: Bytes, signature: Bytes) -> Bytes {
        digest(of: ["mask", signature, key, value])
    }

    /// Masks a salt, or unmasks a masked salt.
    package static func toggle(_ salt: Bytes, mask: Bytes) -> Bytes {
        Bytes(zip(salt.array, mask.array).map { $0 ^ $1 })
    }

    static func salt(ofPut number: Int, seed: Bytes) -> Bytes {
        digest(of: ["salt", seed, Bytes(String(number))])[0..<WriteEvidence.saltBytes]
    }

    private static func digest(of parts: [Bytes]) -> Bytes {
        var writer = ByteWriter()
        for part in parts { writer.lengthPrefixed(part) }
        return Bytes(writer.take()).sha256
    }

    /// Layout: context 20 · cluster 16 · keyspace · session 40 · operation 32 · count 4 · puts 32….
    package func encode(to writer: inout ByteWriter) {
        writer.raw(Self.context)
        writer.identifier(cluster)
        writer.lengthPrefixed(keyspace)
        session.encode(to: &writer)
        writer.raw(operation)
        writer.uint32(UInt32(puts.count))
        for put in puts { writer.raw(put) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        guard try reader.bytes(Self.context.count) == Self.context else {
            throw .malformed("a statement about no write")
        }
        let size = AccessRules.digestBytes
        cluster = try reader.identifier(ClusterID.self)
        keyspace = try reader.name()
        session = try Session(from: &reader)
        operation = try reader.bytes(size)
        let count = try reader.count(
            "puts", itemBytes: size, atMost: Limits.transactionOperationsMax)
        var puts: [Bytes] = []
        for _ in 0..<count { puts.append(try reader.bytes(size)) }
        self.puts = puts
    }
}
