package import TenonCore

/// The use of the session table, which a leader shares between principals (Rule Q6).
extension StateMachine {
    /// The size of a full table, in the unit of ``sessionPart(of:)``.
    package static let sessionParts = 1 << 24

    /// Whether the table is at least half full.
    package var hasCrowdedSessions: Bool { sessions.isCrowded }

    /// Returns the part of the table that a client holds, by count or by bytes.
    package func sessionPart(of client: ClientID) -> Int {
        guard let slot = sessions.slot(of: client) else { return 0 }
        let count = max(1, sessions.clients[slot].living.count)
        return max(
            count * Self.sessionParts / configuration.sessionsMax,
            sessions.clients[slot].bytes * Self.sessionParts / configuration.sessionBytesMax)
    }

    /// Whether a write adds an outcome, and is no step towards the removal of others.
    package func growsSessions(_ session: Session) -> Bool {
        guard let slot = sessions.slot(of: session.client),
            let first = sessions.clients[slot].living.first?.sequence
        else { return true }
        // The write at the mark holds the outcomes of all later writes in the table.
        return session.lowWaterMark <= first && session.sequence != session.lowWaterMark
            && !sessions.hasOutcome(of: TransactionID(session))
    }
}
