internal import TenonCore
internal import TenonStore

/// A shortcut for runs of ``PlainWrite``s, which checks the tablet's state once for the whole run.
extension StateMachine {
    /// Applies the next commands while they are new, plain, and succeed. The first other command
    /// stays in `place`, with the session table's verdict if it has got one.
    func applyPlainWrites(in payload: [UInt8], from place: inout PausedEntry) {
        guard takesShortcuts, !hasOpenTransactions, !refusesClients else { return }
        place.run.terms = LifeCycleTerms()
        let (bounds, limitsLead) = (bounds, rules.limitsLeadOfSessions)
        let takesTransactions = allowsPlainTransaction(place.run)

        // A write with an idempotency key needs a further check.
        while let plain = place.rest.peekPlain(),
            plain.session.lowWaterMark != WriteFingerprint.mark
        {
            let version = place.version
            let verdict = sessions.admit(plain.session, at: version, limitsLead: limitsLead)
            guard case .run(let client) = verdict else { return place.run.verdict = verdict }
            var outcome: Outcome?
            switch plain.form {
            case .put(let key, let value):
                let key = Bytes(sharing: payload, in: key)
                guard bounds.contains(key) else { break }
                write(key, Bytes(sharing: payload, in: value), at: version)
                outcome = .written(version: version)
            case .transaction(let body):
                guard takesTransactions else { break }
                outcome = PlainTransaction(ByteReader(payload, in: body))?
                    .apply(to: self, within: bounds, at: version, &place.run)
            }
            guard let outcome else { return place.run.verdict = verdict }
            let bytes = place.run.append(outcome)
            sessions.record(outcome, for: plain.session, client: client, at: version, bytes: bytes)
            place.rest.pass(plain)
            place.version = version.advanced(by: 1)
        }
    }
}
