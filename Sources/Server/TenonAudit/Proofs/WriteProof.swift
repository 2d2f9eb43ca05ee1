package import TenonCore
package import TenonSecurity
package import TenonText
package import TenonWire

/// The proof that a client has signed a value, and that the cluster has recorded it (Rule H3).
///
///     key, value, salt ─▶ statement ─▶ record ─▶ later records ─▶ head
///          signed by:     the client   a node    nodes            the auditor
package struct WriteProof: Hashable, Sendable {
    /// The reason why a proof fails.
    package struct Flaw: Error, Hashable, CustomStringConvertible {
        package let description: String

        init(_ description: String) { self.description = description }
    }

    /// The facts that a valid proof shows beside its keyspace, key and value.
    package struct Findings: Sendable {
        /// The serial number of the signer's certificate.
        package let serial: String
        package let cluster: ClusterID
        /// The event of the write. Its principal is the signer.
        package let event: AuditEvent
        package let record: UInt64
        package let head: AuditHead

        /// The version of the value. Nil for a transaction over tablets, because the record has
        /// only the vote of one tablet.
        package var version: Timestamp? { event.outcome == .done ? Timestamp(event.number) : nil }
    }

    package var keyspace: String
    package var key: Bytes
    package var value: Bytes
    package var salt: Bytes
    /// The index of the write's event in the first record.
    package var event: Int
    /// The lines of an ``AuditExport``, without line feeds.
    package var chain: [String]

    private static let format: JSON = "tenon proof 1"
    /// The size above which a value is in base64, in bytes. Escapes could make it six times larger.
    private static let textBytesMax = 1 << 20

    /// Checks all signatures and digests.
    package func verify(trusting authorities: [Certificate]) throws(Flaw) -> Findings {
        let (record, checked) = try checkChain(trusting: authorities)
        guard record.events.indices.contains(event),
            let evidence = record.events.evidence(at: event),
            let statement = try? WriteStatement(decoding: evidence.statement)
        else { throw Flaw("record \(record.number) has no signed write as its event \(event)") }
        let written = record.events[event]
        let signer = try Self.signer(of: evidence, written, authorities, in: checked.domain)
        let digest = WriteStatement.digest(ofPut: key, value, salt: salt)
        guard statement.keyspace == keyspace,
            let (_, put) = zip(statement.puts, evidence.puts).first(where: { $0.0 == digest })
        else { throw Flaw("\(written.principal) has not signed this keyspace, key and value") }
        guard written.isWriteOrVote, !put.isSkipped else {
            throw Flaw("the record does not show that the signed write had an effect")
        }
        return Findings(
            serial: "\(signer.serial)", cluster: statement.cluster, event: written,
            record: record.number, head: checked.head)
    }

    private func checkChain(trusting authorities: [Certificate]) throws(Flaw)
        -> (first: AuditRecord, ChainVerifier)
    {
        var verifier = AuditExport.Verifier(ChainVerifier(trusting: authorities))
        do throws(AuditFlaw) {
            for line in chain { try verifier.take(line: Array(line.utf8)[...]) }
            _ = try verifier.finish()
            let first = chain.first.flatMap(Base64.decode) ?? Bytes()
            return (
                try AuditRecord(stored: first, number: verifier.chain.first ?? 0), verifier.chain
            )
        } catch {
            throw Flaw("its chain is broken: \(error)")
        }
    }

    /// Returns the certificate of the event's principal, if it has signed the statement.
    private static func signer(
        of evidence: WriteEvidence, _ event: AuditEvent, _ authorities: [Certificate],
        in domain: String?
    ) throws(Flaw) -> Certificate {
        guard let chain = try? evidence.certificates.map(Certificate.init(bytes:)),
            let own = chain.first, (try? chain.isIssued(by: authorities)) == true,
            own.domain == domain, own.holder == .client(event.principal)
        else { throw Flaw("no trusted CA has given the signer's certificate to the writer") }
        guard own.problem(at: event.time) == nil else {
            throw Flaw("the signer's certificate was not valid on \(event.time.secondsText)")
        }
        guard
            (try? own.publicKey().hasSigned(evidence.statement, signature: evidence.signature))
                == true
        else { throw Flaw("the signature of \(event.principal) is not valid") }
        return own
    }
}

extension WriteProof {
    /// The proof as a file contains it.
    package var json: JSON {
        .object([
            JSON.Member("format", Self.format), JSON.Member("keyspace", .string(keyspace)),
            JSON.Member("key", bytes: key),
            value.count > Self.textBytesMax
                ? JSON.Member("value64", .string(Base64.encode(value)))
                : JSON.Member("value", bytes: value),
            JSON.Member("salt64", .string(Base64.encode(salt))),
            JSON.Member("event", .integer(event)), JSON.Member("chain", .strings(chain)),
        ])
    }

    /// Reads a file. Further fields are an error, because a reader could take them as proved.
    package init(file: Bytes) throws(Flaw) {
        let json: JSON
        do {
            json = try JSONFile.parse(file.array, valuesMax: 1_024)
        } catch {
            throw Flaw("it is no JSON: \(error)")
        }
        func text(_ json: JSON?) -> String? {
            if case .string(let text)? = json { text } else { nil }
        }
        func bytes(_ name: String) -> Bytes? {
            text(json[name]).map { Bytes($0) } ?? text(json[name + "64"]).flatMap(Base64.decode)
        }
        guard case .object(let members) = json, members.count == 7, json["format"] == Self.format,
            let keyspace = text(json["keyspace"]), let key = bytes("key"),
            let value = bytes("value"),
            let salt = bytes("salt"), case .number(let digits)? = json["event"],
            let event = Int(digits),
            case .array(let lines)? = json["chain"]
        else { throw Flaw("its fields are not those that `tenon proof` writes") }
        self.init(
            keyspace: keyspace, key: key, value: value, salt: salt, event: event,
            chain: lines.map { text($0) ?? "" })
    }
}

extension AuditEvent {
    /// Whether the event of a write has a version: that of the write, or that of a tablet's vote.
    var isWriteOrVote: Bool { number > 0 && (outcome == .done || outcome == .unknown) }
}
