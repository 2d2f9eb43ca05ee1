package import TenonCore
package import TenonSecurity
package import TenonWire

/// Checks the records of an audit log in their order, with memory that does not grow with the log.
///
///     var verifier = ChainVerifier(trusting: authorities, expecting: heads)
///     for record in records { try verifier.take(record) }
///     try verifier.finish()
///
/// | Attack | Check |
/// |---|---|
/// | A changed record | Its signature, and the digest in the next record |
/// | A missing or moved record | The numbers of the chain, and the counts of each node |
/// | A missing beginning | An event of `tenon audit trim` must name the first record |
/// | A missing end | The expected heads |
package struct ChainVerifier: Sendable {
    /// The largest number of certificates whose check is remembered.
    private static let authorsMax = 1_024

    private let authorities: [Certificate]
    private let expected: [AuditHead]

    /// The number of the oldest head that no trim excuses.
    private let oldestStored: UInt64
    /// The domain of all signers; nil until it is known.
    private(set) var domain: String?
    private var authors: [[Bytes]: (holder: Holder, key: PublicKey)] = [:]
    private var origins: [NodeID: AuditRecord.Origin] = [:]
    private var isBeginningExplained = false
    /// The number of the first record; nil before it.
    package private(set) var first: UInt64?
    /// The last record so far.
    package private(set) var head = AuditHead.empty
    package private(set) var eventCount: UInt64 = 0
    /// The number of events that nodes have reported as dropped.
    package private(set) var lostEventCount: UInt64 = 0

    /// - Parameters:
    ///   - domain: the domain of the cluster; nil for that of the first record.
    ///   - heads: records that the log must contain or continue. A forged trim cannot hide them.
    ///   - recent: records that the log must contain, unless they were trimmed.
    package init(
        trusting authorities: [Certificate], in domain: String? = nil,
        expecting heads: [AuditHead] = [], unlessTrimmed recent: [AuditHead] = []
    ) {
        self.authorities = authorities
        self.domain = domain
        expected = heads + recent
        oldestStored = heads.map(\.number).min() ?? .max
    }

    /// Checks the next record.
    package mutating func take(_ bytes: Bytes) throws(AuditFlaw) {
        let record = try AuditRecord(stored: bytes, number: head.number + 1)
        if first == nil { try begin(with: record) }
        guard try author(of: bytes) == .node(record.origin.node) else {
            throw flaw("is not signed by node \(record.origin.node)")
        }
        guard record.previous.number == head.number else {
            throw flaw("is missing: record \(record.number) is in its place")
        }
        guard record.previous == head else {
            throw flaw("does not follow the previous record: one of them was replaced")
        }
        try check(record.origin)
        for event in record.events { try note(event) }
        try advance(to: AuditHead(number: record.number, digest: bytes.sha256))
    }

    private mutating func begin(with record: AuditRecord) throws(AuditFlaw) {
        first = record.number
        guard record.number > 1 else { return isBeginningExplained = true }
        guard oldestStored >= record.previous.number else {
            throw AuditFlaw(
                at: oldestStored, "lies before the first record: check this head in an older export"
            )
        }
        try advance(to: record.previous)
    }

    private mutating func advance(to next: AuditHead) throws(AuditFlaw) {
        guard !expected.contains(where: { $0.number == next.number && $0 != next }) else {
            throw AuditFlaw(at: next.number, "differs from a head that was stored earlier")
        }
        head = next
    }

    /// Checks that no record is missing at the beginning or at the end.
    package func finish() throws(AuditFlaw) {
        guard let first else { throw flaw("is missing: the log is empty") }
        guard isBeginningExplained else {
            throw AuditFlaw(at: first - 1, "is missing, and no trim explains it")
        }
        try checkEnd()
    }

    /// Checks that the log reaches all expected heads.
    func checkEnd() throws(AuditFlaw) {
        if let last = expected.map(\.number).max(), last > head.number {
            throw flaw("is missing: the log once reached record \(last)")
        }
    }

    /// Returns the flaw of the next record.
    func flaw(_ problem: String) -> AuditFlaw { AuditFlaw(at: head.number + 1, problem) }

    private mutating func check(_ origin: AuditRecord.Origin) throws(AuditFlaw) {
        guard let before = origins.updateValue(origin, forKey: origin.node) else {
            guard first == 1, origin.count != 1 else { return }
            throw flaw("is not the first record of node \(origin.node)")
        }
        let isNext =
            origin.boot == before.boot
            ? origin.count == before.count + 1 : origin.boot > before.boot && origin.count == 1
        guard isNext else { throw flaw("does not follow the last record of node \(origin.node)") }
    }

    private mutating func note(_ event: AuditEvent) throws(AuditFlaw) {
        eventCount += UInt64(event.repeats)
        switch event.verb {
        case AuditEvent.trimVerb where event.outcome == .done && UInt64(event.detail) == first:
            isBeginningExplained = true
        case AuditEvent.gapVerb:
            lostEventCount =
                min(lostEventCount, Limits.numberBound) + min(event.number, Limits.numberBound)
        case AuditEvent.cutVerb:
            throw flaw("says that the log has lost its former record \(event.number)")
        default: break
        }
    }

    // MARK: Signatures

    /// Returns the holder of the certificate that has signed `bytes`.
    mutating func author(of bytes: Bytes) throws(AuditFlaw) -> Holder {
        do {
            let signed = try SignedBytes(bytes)
            let author = try authors[signed.chain] ?? checkAuthor(signed.chain)
            guard try author.key.hasSigned(signed.message, signature: signed.signature) else {
                throw SecurityError("its content was changed")
            }
            return author.holder
        } catch {
            throw flaw("has no valid signature: \(error)")
        }
    }

    private mutating func checkAuthor(_ encoded: [Bytes]) throws(SecurityError) -> (
        holder: Holder, key: PublicKey
    ) {
        let chain = try encoded.map(Certificate.init(bytes:))
        guard let holder = chain.first?.holder, try chain.isIssued(by: authorities) else {
            throw SecurityError(
                "its authority is not among the trusted CAs: after a CA rotation, give "
                    + "--authorities one file that contains both ca.pem and former-ca.pem")
        }
        domain = domain ?? chain[0].domain
        guard chain[0].domain == domain else { throw SecurityError("it is from another cluster") }

        if authors.count >= ChainVerifier.authorsMax { authors = [:] }
        let author = (holder, try chain[0].publicKey())
        authors[encoded] = author
        return author
    }
}
