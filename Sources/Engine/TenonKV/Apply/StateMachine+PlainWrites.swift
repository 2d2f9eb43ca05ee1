internal import TenonCore
internal import TenonStore

/// A shortcut for runs of ``PlainWrite``s, which checks the tablet's state once for the whole run.
extension StateMachine {
    /// Applies the next commands while they are new, plain, and succeed. The first other command
    /// stays in `place`, with the session table's verdict if it has got one.
    func applyPlainWrites(in payload: [UInt8], from place: inout PausedEntry) {
        let meetsLocks = hasOpenTransactions && !isPlanted(.plainPutIgnoresLocks)
        guard takesShortcuts, !meetsLocks, !refusesClients else { return }
        place.run.terms = LifeCycleTerms()
        applyRun(in: payload, from: &place, sessions: &sessions)
    }

    /// - Parameter sessions: ``sessions``, which no plain write reaches in another way.
    private func applyRun(
        in payload: [UInt8], from place: inout PausedEntry, sessions: inout SessionTable
    ) {
        let (bounds, limitsLead) = (bounds, rules.limitsLeadOfSessions)
        let takesTransactions = allowsPlainTransaction(place.run)
        while let plain = place.rest.peekPlain() {
            let (session, version) = (plain.session(in: payload), place.version)
            // A write with an idempotency key needs a further check.
            guard session.lowWaterMark != WriteFingerprint.mark else { return }
            let verdict = sessions.admit(session, at: version, limitsLead: limitsLead)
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
            sessions.record(outcome, for: session, client: client, at: version, bytes: bytes)
            place.rest.pass(plain)
            place.version = version.advanced(by: 1)
        }
    }
}
