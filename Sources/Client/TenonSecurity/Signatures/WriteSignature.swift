package import TenonCore
package import TenonWire

/// Signs the writes to one keyspace, and checks their signatures (Rule H3).
///
/// A signature travels as the tagged field 1 of its command: seed 32 · signature. The certificate
/// does not travel, because the signer must be the client of the connection.
package struct WriteSignature: Sendable {
    private static let tag: UInt8 = 1
    private static let seedBytes = 32

    private let keyspace: String
    private let cluster: ClusterID

    package init(in keyspace: String, of cluster: ClusterID) {
        self.keyspace = keyspace
        self.cluster = cluster
    }

    /// Returns the tagged fields for a command.
    package func sign(_ operation: Operation, _ session: Session, with key: PrivateKey)
        throws(SecurityError) -> Bytes
    {
        // Each random number costs a system call, so the seed is made of few large ones.
        var field = ByteWriter()
        while field.count < Self.seedBytes { field.uint64(UInt64.random(in: 0...UInt64.max)) }
        let statement = WriteStatement(
            operation, session, in: keyspace, of: cluster, seed: Bytes(field.bytes))
        field.raw(try key.sign(statement.encoded()))
        var writer = ByteWriter()
        writer.uint8(Self.tag)
        writer.lengthPrefixed(field.take())
        return Bytes(writer.take())
    }

    /// Checks the signature of an encoded command, and returns its evidence for the audit log.
    ///
    /// - Parameter chain: the trusted certificate of the client, and its intermediate authorities.
    package func verify(_ encoded: Bytes, by chain: [Certificate], auditSecret: Secret)
        throws(SecurityError) -> WriteEvidence
    {
        var reader = ByteReader(encoded)
        guard let command = try? Command(from: &reader), let session = command.session,
            let (seed, signature) = try? Self.parts(of: command.taggedFields ?? Bytes())
        else { throw SecurityError("the signature of the write cannot be read") }
        let statement = WriteStatement(
            command.operation, session, in: keyspace, of: cluster, seed: seed
        )
        .encoded()
        guard try chain.first?.publicKey().hasSigned(statement, signature: signature) == true else {
            throw SecurityError("the certificate of this connection has not signed the write")
        }
        let keyed = try KeyedDigest(secret: auditSecret)
        var puts: [WriteEvidence.Put] = []
        for (key, value) in command.operation.allSteps.compactMap(\.pair) {
            let label = WriteStatement.maskLabel(ofPut: key, value, signature: signature)
            let mask = try keyed.digest(of: label, count: WriteEvidence.saltBytes)
            let salt = WriteStatement.salt(ofPut: puts.count, seed: seed)
            puts.append(WriteEvidence.Put(maskedSalt: WriteStatement.toggle(salt, mask: mask)))
        }
        return WriteEvidence(
            statement: statement, signature: signature, certificates: chain.map(\.bytes), puts: puts
        )
    }

    private static func parts(of fields: Bytes) throws(DecodingError) -> (Bytes, Bytes) {
        var reader = ByteReader(fields)
        while true {
            let found = try reader.uint8()
            var field = ByteReader(try reader.lengthPrefixedBytes("field", atMost: fields.count))
            if found == tag { return (try field.bytes(seedBytes), field.rest().compacted()) }
        }
    }
}
