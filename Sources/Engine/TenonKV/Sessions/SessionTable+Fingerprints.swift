internal import TenonCore

/// One idempotency key runs one write in a tablet (Rule S3).
extension SessionTable {
    /// Returns the reason why an admitted write must not run; nil if the write may run.
    ///
    /// The first write with an outcome owns the key. After a merge, a key can have several owners.
    /// A conflict lasts as long as the key, because all its writes have the same first issue.
    /// - Complexity: O(1) for other clients than idempotency keys; otherwise O(refused attempts).
    func conflict(of session: Session, client slot: Int) -> WriteFingerprint.Conflict? {
        guard let highest = clients[slot].records.last?.sequence,
            WriteFingerprint(in: max(highest, session.sequence)) != nil,
            !isPlanted(.keyRunsOtherWrite)
        else { return nil }
        let own = WriteFingerprint(in: session.sequence)
        var conflict: WriteFingerprint.Conflict?
        for record in clients[slot].living where record.outcome.claimsKey {
            let other = WriteFingerprint(in: record.sequence)
            if other == own { return nil }
            conflict = own == nil || other == nil ? .otherForm : conflict ?? .otherWrite
        }
        return conflict
    }
}

extension Outcome {
    /// Whether the write has run, or has got a yes vote.
    fileprivate var claimsKey: Bool {
        switch self {
        case .declined, .refused: false
        default: true
        }
    }
}

extension StateMachine {
    /// Refuses an admitted write whose idempotency key belongs to another write.
    ///
    /// - Returns: the refusal; nil if the write may run.
    func refuseReusedKey(of command: Bytes, _ session: Session, client: Int, at version: Timestamp)
        throws(DecodingError) -> Outcome?
    {
        guard session.lowWaterMark == WriteFingerprint.mark, rules.refusesReusedKeys,
            let conflict = sessions.conflict(of: session, client: client),
            !transactions.contains(TransactionID(session))
        else { return nil }
        let refusal = Outcome.refused(reason: conflict.rawValue)
        var reader = ByteReader(command)
        guard case .step(.prepare(let prepare)) = try Command(from: &reader).operation else {
            sessions.forgo(session, client: client)
            return refusal
        }
        // The other participants abort after this no vote, so the vote must be final (Rule S10).
        let bytes = refusal.encoded().count
        sessions.record(refusal, for: session, client: client, at: version, bytes: bytes)
        events.append(.declined(prepare.header(session)))
        return refusal
    }
}
