package import TenonCore

/// The signature of a write, as the audit log keeps it (Rule H3). It has no key and no value.
package struct WriteEvidence: Hashable, Sendable, WireValue {
    /// The node's knowledge of one put of the write.
    package struct Put: Hashable, Sendable, WireValue {
        /// The salt of the put's digest. Only the key, the value and the audit secret unmask it.
        package var maskedSalt: Bytes
        /// Whether the put had no effect, for example because its condition did not hold.
        package var isSkipped = false

        package init(maskedSalt: Bytes) { self.maskedSalt = maskedSalt }

        /// Layout: masked salt 16 · skipped 1.
        package func encode(to writer: inout ByteWriter) {
            writer.raw(maskedSalt)
            writer.flag(isSkipped)
        }

        package init(from reader: inout ByteReader) throws(DecodingError) {
            maskedSalt = try reader.bytes(WriteEvidence.saltBytes)
            isSkipped = try reader.flag("skipped")
        }
    }

    /// The bytes that the client has signed.
    package var statement: Bytes
    package var signature: Bytes
    /// The client's certificate and its intermediate authorities, in DER.
    package var certificates: [Bytes]
    /// The puts, in the order of ``Operation/allSteps``.
    package var puts: [Put]

    /// The size of a salt, in bytes.
    package static let saltBytes = AuditEvent.keyDigestBytes

    package init(statement: Bytes, signature: Bytes, certificates: [Bytes], puts: [Put]) {
        self.statement = statement
        self.signature = signature
        self.certificates = certificates
        self.puts = puts
    }

    /// An upper bound of the size in memory and in a record, in bytes.
    var byteCount: Int {
        certificates.reduce(512 + statement.count + signature.count + 80 * puts.count) {
            $0 + $1.count
        }
    }

    /// Marks the puts that did not run, or whose value a later step has replaced or deleted.
    /// A vote has no results, so only steps without a condition then count as replacements.
    package mutating func note(_ outcome: Outcome, of operation: Operation) {
        guard let steps = operation.steps else { return }
        var results: (then: [OperationResult]?, else: [OperationResult]?) = (nil, nil)
        if case .transaction(_, let succeeded, let known) = outcome {
            results = succeeded ? (known, []) : ([], known)
        }
        let marks = Self.skips(steps.then, results.then) + Self.skips(steps.else, results.else)
        for (index, isSkipped) in zip(puts.indices, marks) { puts[index].isSkipped = isSkipped }
    }

    /// Returns for each put of a branch whether it is known to leave no value.
    private static func skips(_ steps: [Operation], _ results: [OperationResult]?) -> [Bool] {
        var (changed, cleared, marks) = (Set<Bytes>(), [KeyInterval](), [Bool]())
        for (place, step) in steps.enumerated().reversed() {
            let hasRun: Bool? = results.map {
                guard place < $0.count else { return false }
                if case .conditionFailed = $0[place] { return false }
                return true
            }
            if let key = step.pair?.key {
                let isReplaced = changed.contains(key) || cleared.contains { $0.contains(key) }
                marks.append(hasRun == false || isReplaced && step.appendedKey == nil)
            }
            switch step {
            case .put(let key, _, let condition), .delete(let key, let condition):
                if hasRun ?? (condition == Condition.none) { changed.insert(key) }
            case .putExpiring(let key, _, _): if hasRun != false { changed.insert(key) }
            case .add(let addition): if hasRun == true { changed.insert(addition.key) }
            default: if let range = step.deletedRange, hasRun != false { cleared.append(range) }
            }
        }
        return marks.reversed()
    }

    /// Layout: statement · signature · certificate count 4 · certificates · puts.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(statement)
        writer.lengthPrefixed(signature)
        writer.uint32(UInt32(certificates.count))
        for certificate in certificates { writer.lengthPrefixed(certificate) }
        writer.list(puts)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let bound = Limits.valueBytesMax
        statement = try reader.lengthPrefixedBytes("statement", atMost: bound)
        signature = try reader.lengthPrefixedBytes("signature", atMost: bound)
        certificates = []
        for _ in 0..<(try reader.count("certificates", itemBytes: 4, atMost: 128)) {
            certificates.append(try reader.lengthPrefixedBytes("certificate", atMost: bound))
        }
        puts = try reader.list("puts", atMost: Limits.transactionOperationsMax)
    }
}

/// In a record, events with the verb `signature` follow the event of a signed write. They carry its
/// evidence in the place of key digests, so that older programs can still verify the chain.
extension [AuditEvent] {
    private static let evidenceVerb = "signature"

    /// Returns the events as a record stores them.
    package func withEvidenceAsEvents() -> [AuditEvent] {
        let block = AuditEvent.keyDigestBytes
        var events: [AuditEvent] = []
        for var event in self {
            var rest = (event.evidence.take()?.encoded().array ?? [])[...]
            events.append(event)
            while case let part = rest.prefix(block * Limits.getManyKeysMax), !part.isEmpty {
                rest = rest.dropFirst(part.count)
                let padded = Bytes([UInt8](part) + [UInt8](repeating: 0, count: block))
                (event.verb, event.number) = (Self.evidenceVerb, UInt64(part.count))
                event.keys = stride(from: 0, to: part.count, by: block).map {
                    padded[$0..<$0 + block]
                }
                events.append(event)
            }
        }
        return events
    }

    /// Returns the evidence of a stored event; nil if the event has none that can be read.
    package func evidence(at place: Int) -> WriteEvidence? {
        guard self[place].verb != Self.evidenceVerb else { return nil }
        let parts = self[(place + 1)...].prefix { $0.verb == Self.evidenceVerb }
        var bytes: [UInt8] = []
        for part in parts { bytes += part.keys.flatMap(\.array).prefix(Int(clamping: part.number)) }
        return try? WriteEvidence(decoding: Bytes(bytes))
    }
}
