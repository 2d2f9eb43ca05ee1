import TenonCore
import TenonSecurity
import TenonText
import TenonWire
import Testing

@testable import TenonAudit

/// Signed writes and their proofs (Rule H3).
@Suite struct WriteProofTests {
    private let authority: TestAuthority
    private let node: Credentials
    private let client: Credentials
    private let signature = WriteSignature(in: "orders", of: ClusterID(high: 1, low: 2))
    private let secret = Secret(Bytes.random(count: 32))
    private let put = Operation.put(key: "order-4711", value: "pay 100", condition: .none)
    private let session = Session(
        client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1), firstIssue: Timestamp(1),
        lowWaterMark: SequenceNumber(1))

    init() throws {
        authority = try TestAuthority()
        (node, client) = (try authority.node(), try authority.client())
    }

    private func signed(_ operation: Operation, by signer: Credentials) throws -> Bytes {
        let fields = try signature.sign(operation, session, with: signer.key)
        return Bytes(
            Command(operation: operation, session: session, taggedFields: fields).encoded())
    }

    /// Returns the proof of ``put``, which is the last put of `operation`. A dishonest node may
    /// change the event before it signs the record.
    private func proof(
        of operation: Operation? = nil, by other: Credentials? = nil,
        _ forge: (inout AuditEvent) -> Void = { _ in }
    ) throws -> WriteProof {
        let signer = other ?? client
        let evidence = try signature.verify(
            signed(operation ?? put, by: signer), by: signer.chain, auditSecret: secret)
        var event = AuditEvent("put", by: "payments", at: .now)
        (event.number, event.evidence) = (77, evidence)
        forge(&event)
        var (head, lines): (AuditHead, [[UInt8]]) = (.empty, [])
        for events in [[event].withEvidenceAsEvents(), [], []] {
            let origin = AuditRecord.Origin(
                node: NodeID(1), boot: BootNumber(1), count: head.number + 1)
            let record = try AuditRecord(after: head, from: origin, at: .now, events: events)
                .signed(as: node)
            head = AuditHead(number: head.number + 1, digest: record.sha256)
            lines.append(AuditExport.line(of: record))
        }
        lines.append(try AuditExport.lastLine(first: 1, head: head, as: client))
        let (key, value) = try #require(put.pair)
        let label = WriteStatement.maskLabel(ofPut: key, value, signature: evidence.signature)
        let mask = try KeyedDigest(secret: secret).digest(of: label, count: WriteEvidence.saltBytes)
        return WriteProof(
            keyspace: "orders", key: key, value: value,
            salt: WriteStatement.toggle(try #require(evidence.puts.last).maskedSalt, mask: mask),
            event: 0, chain: lines.map { String(decoding: $0.dropLast(), as: UTF8.self) })
    }

    private func holds(_ proof: WriteProof?) -> Bool {
        (try? proof?.verify(trusting: node.authorities)) != nil
    }

    private func flipped(_ bytes: Bytes, at place: Int) -> Bytes {
        var changed = bytes.array
        changed[place] ^= 1
        return Bytes(changed)
    }

    @Test func `a changed value, key, keyspace or salt fails its proof`() throws {
        let proof = try proof()
        let file = Bytes(proof.json.bytes)
        #expect(
            try WriteProof(file: file).verify(trusting: node.authorities).version == Timestamp(77))
        let fields = 0..<(try #require(file.array.firstIndex(of: UInt8(ascii: "["))))
        #expect(fields.filter { holds(try? WriteProof(file: flipped(file, at: $0))) } == [])
        #expect(
            !holds(try? WriteProof(file: Bytes("{\"signer\":\"x\"," + proof.json.text.dropFirst())))
        )
    }

    @Test func `a changed, cut or foreign chain fails its proof`() throws {
        let proof = try proof()
        for line in proof.chain.indices {
            var changed = proof
            let text = Bytes(proof.chain[line])
            for place in stride(from: 0, to: text.count, by: 23) {
                changed.chain[line] = try #require(flipped(text, at: place).text)
                #expect(!holds(changed), "byte \(place) of line \(line)")
            }
            changed.chain.remove(at: line)
            #expect(!holds(changed), "without line \(line)")
        }
        let foreign = try TestAuthority().node().authorities
        #expect(throws: WriteProof.Flaw.self) { try proof.verify(trusting: foreign) }
    }

    @Test func `a node cannot change a signature, or give it to another writer`() throws {
        let other = try authority.client("other")
        let forgeries: [WriteProof] = try [
            proof { event in
                if let old = event.evidence {
                    event.evidence?.signature = flipped(old.signature, at: 20)
                }
            },
            proof { $0.evidence = nil }, proof { $0.time = WallTime(milliseconds: 1) },
            proof(by: other), proof(by: node), proof(by: TestAuthority().client()),
            proof(by: other) { $0.evidence?.certificates = client.chain.map(\.bytes) },
        ]
        #expect(forgeries.indices.filter { holds(forgeries[$0]) } == [])
    }

    @Test func `a put without effect has no proof`() throws {
        let other = Operation.put(key: "a", value: "1", condition: .none)
        let steps = Operation.transaction(
            Transaction(conditions: [], then: [other], else: [.get(key: "a"), put]))
        func proves(_ succeeded: Bool, _ results: OperationResult...) throws -> Bool {
            let outcome = Outcome.transaction(
                version: Timestamp(77), succeeded: succeeded, results: results)
            return holds(try proof(of: steps) { $0.evidence?.note(outcome, of: steps) })
        }
        #expect(try proves(false, .value(nil), .written))
        #expect(try !proves(true, .written))
        #expect(try !proves(false, .value(nil), .conditionFailed(current: nil)))
        #expect(!holds(try proof { $0.outcome = .failed }))
    }

    @Test func `a put that its own transaction replaces is marked as skipped`() throws {
        let key: Bytes = "order-4711"
        let failed = OperationResult.conditionFailed(current: nil)
        let cases: [(Operation, OperationResult, Bool)] = [
            (.put(key: key, value: "pay 900", condition: .none), .written, true),
            (.putExpiring(key: key, value: "1", lifetime: .seconds(9)), .written, true),
            (.delete(key: key, condition: .none), .deleted(found: true), true),
            (.deleteRange(from: "o", to: nil), .written, true),
            (.add(Addition(key: key, amount: 1)), .value(nil), true),
            (.put(key: key, value: "pay 900", condition: .absent), failed, false),
            (.deleteRange(from: "a", to: key), .written, false),
            (.get(key: key), .value(nil), false),
        ]
        for (later, result, isReplaced) in cases {
            let steps = Operation.transaction(Transaction(conditions: [], then: [put, later]))
            var evidence = try signature.verify(
                signed(steps, by: client), by: client.chain, auditSecret: secret)
            evidence.note(
                .transaction(version: Timestamp(77), succeeded: true, results: [.written, result]),
                of: steps)
            let second = later.pair == nil ? [] : [result == failed]
            #expect(evidence.puts.map(\.isSkipped) == [isReplaced] + second, "\(later)")
        }
    }

    @Test func `the largest transaction has a proof, whose records hold no key and no value`()
        throws
    {
        let puts = [Operation](repeating: put, count: Limits.transactionOperationsMax)
        let proof = try proof(of: .transaction(Transaction(conditions: [], then: puts)))
        #expect(holds(proof))
        let small = try self.proof()
        let record = try #require(Base64.decode(small.chain[0])).array
        #expect([small.key, small.value, small.salt].filter { record.contains($0.array) } == [])
    }

    @Test func `a node takes no changed command, and none for another keyspace`() throws {
        let command = try signed(put, by: client)
        func passes(_ command: Bytes, _ place: WriteSignature) -> Bool {
            (try? place.verify(command, by: client.chain, auditSecret: secret)) != nil
        }
        #expect(passes(command, signature))
        #expect((0..<command.count).filter { passes(flipped(command, at: $0), signature) } == [])
        #expect(!passes(command, WriteSignature(in: "other", of: ClusterID(high: 1, low: 2))))
        #expect(!passes(command, WriteSignature(in: "orders", of: ClusterID(high: 1, low: 3))))
    }
}
