package import TenonCore
package import TenonSecurity
import TenonText
package import TenonWire

/// The approvals of a forced recovery (Rule H2). The cluster is down, so each approval is a file
/// that a person has signed.
///
/// `tenon recover` leaves this value in the folder of each survivor. The node checks it with its
/// own authorities before it starts.
package struct RecoveryConsent: Sendable, WireValue {
    /// The text that names the cluster, its epoch and the losses.
    private let subject: Bytes
    /// The epoch that the recovery begins.
    package let newEpoch: Epoch
    /// The time of the recovery, at which the approvals must be valid.
    private let time: WallTime
    private var approvals: [Bytes] = []

    /// The time for which an approval counts.
    private static let lifetime = TimeSpan.days(1)

    package init(to subject: String, beginning newEpoch: Epoch, at time: WallTime) {
        (self.subject, self.newEpoch, self.time) = (
            Bytes("tenon approves " + subject), newEpoch, time
        )
    }

    /// Returns the file in a data folder.
    package static func file(in dataDirectory: String) -> PrivateFile {
        PrivateFile("recovery-consent", in: dataDirectory)
    }

    /// Returns the text of a person's approval. It signs: subject · end 8 · reason, only for
    /// ``BreakGlass``.
    package func approval(by person: Credentials, reason: String? = nil) throws(SecurityError)
        -> String
    {
        var writer = ByteWriter()
        writer.raw(subject)
        writer.time(time.later(by: Self.lifetime))
        reason?.encode(to: &writer)
        return Base64.encode(try SignedBytes.sign(Bytes(writer.take()), as: person))
    }

    /// Adds the content of a file with an approval. A mail program may have wrapped its line.
    package mutating func add(_ file: Bytes) throws(SecurityError) {
        let text = file.withoutTextMarks.text?.filter { !$0.isWhitespace }
        guard let bytes = text.flatMap(Base64.decode),
            (try? SignedBytes(bytes)) != nil
        else {
            throw SecurityError("it is no approval: give the output of `tenon recover approve`")
        }
        guard approvals.count < Safeguards.personsMax else {
            throw SecurityError("there are too many approvals: two suffice")
        }
        approvals.append(bytes)
    }

    /// Returns the persons who have approved; none if the two-person rule is off. The owner of the
    /// CA stands alone, with the reason (Rule H5).
    ///
    /// - Parameter node: the certificates of a survivor.
    /// - Throws: ``SecurityError`` if an approval is not valid, or if two persons have not
    ///   approved.
    package func persons(by rules: AccessRules, trustedBy node: () throws -> Credentials) throws
        -> [String]
    {
        guard !rules.safeguards.persons.isEmpty else { return [] }
        let signers = try approvals.map { try signer(of: $0, rules, node()) }
        for case (let name, let reason?) in signers { return ["\(name): \(reason)"] }
        let persons = Set(signers.map(\.name))
        guard persons.count >= 2 else {
            throw SecurityError(
                "the two-person rule is on: two of \(rules.safeguards.persons.joined(separator: ", ")) "
                    + "must run `tenon recover approve`; give both files with --approval. If "
                    + "nobody is left, see `tenon approval break-glass --help`")
        }
        return persons.sorted()
    }

    private func signer(of approval: Bytes, _ rules: AccessRules, _ node: Credentials) throws
        -> (name: String, reason: String?)
    {
        let signed = try SignedBytes(approval)
        let chain = try signed.chain.map(Certificate.init(bytes:))
        guard let own = chain.first, let holder = own.holder, own.domain == node.domain,
            try chain.isIssued(by: node.authorities),
            try own.publicKey().hasSigned(signed.message, signature: signed.signature)
        else { throw SecurityError("an approval was changed, or is from another cluster") }
        let credential = Credential(holder, serial: "\(own.serial)", issuedAt: own.issuedAt)
        let principal = Principal(credential, by: rules, at: time)
        let (name, breaksGlass) = (principal.name, holder == .client(BreakGlass.principal))
        let isPerson = rules.safeguards.persons.contains(name) && !principal.rights.duties.isEmpty
        guard isPerson || breaksGlass, principal.problem == nil, own.problem(at: time) == nil
        else {
            throw SecurityError(
                "\(holder) may not approve: it needs a place in the rule, a duty and a valid certificate"
            )
        }
        var reader = ByteReader(signed.content)
        guard (try? reader.bytes(subject.count)) == subject, let end = try? reader.time(),
            case let reason = breaksGlass ? try String(from: &reader) : nil,
            reason.map(BreakGlass.isReason) ?? true, reader.isAtEnd, time < end
        else {
            throw SecurityError("the approval of \(name) is for another plan, or over a day old")
        }
        return (name, reason)
    }

    /// Layout: subject · new epoch 8 · time 8 · count 4 · approvals.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(subject)
        writer.identifier(newEpoch)
        writer.time(time)
        writer.uint32(UInt32(approvals.count))
        for approval in approvals { writer.lengthPrefixed(approval) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        subject = try reader.lengthPrefixedBytes("subject", atMost: Limits.valueBytesMax)
        newEpoch = try reader.identifier(Epoch.self)
        time = try reader.time()
        for _ in 0..<(try reader.count("approvals", itemBytes: 4, atMost: Safeguards.personsMax)) {
            approvals.append(
                try reader.lengthPrefixedBytes("approval", atMost: Limits.frameBytesMax))
        }
    }
}
