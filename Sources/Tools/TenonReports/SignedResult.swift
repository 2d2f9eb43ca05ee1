package import TenonAudit
package import TenonClient
package import TenonWire

/// The result of a drill or of a verification, in an audit record with a valid signature.
package struct SignedResult: Sendable {
    /// The number of the record.
    package let record: UInt64
    package let event: AuditEvent

    /// The result without its digests, such as `city-loss has passed`.
    package var outcome: String { String(parts.first ?? "") }

    /// The digests of the report's JSON, page and picture; empty if no report was written.
    package var digests: [String] {
        parts.dropFirst().flatMap { $0.split(separator: " ") }.map(String.init)
    }

    private var parts: [Substring] { event.detail.split(separator: ReportDigests.auditPrefix) }

    /// Returns the wanted results in a record. Denied orders have events too, but are no results.
    ///
    /// - Parameter verifier: a new verifier, which knows the trusted authorities.
    /// - Throws: ``AuditFlaw`` if the record of a wanted result has no valid signature.
    package static func all(
        in stored: AuditLog.Stored, checkedBy verifier: ChainVerifier,
        where isWanted: (SignedResult) -> Bool = { _ in true }
    ) throws(AuditFlaw) -> [SignedResult] {
        let record = try AuditRecord(stored: stored.bytes, number: stored.number)
        let verbs = [DrillRecord.auditVerb, VerificationRecord.auditVerb]
        let results = record.events.filter { $0.outcome == .done && verbs.contains($0.verb) }
            .map { SignedResult(record: record.number, event: $0) }.filter(isWanted)
        var verifier = verifier
        if !results.isEmpty { try verifier.take(stored.bytes) }
        return results
    }
}

extension TenonClient {
    /// Waits up to ten seconds until the audit log has the events of all committed orders. Returns
    /// at once if the client may not ask. The directory keeps each event until the log has it.
    package func awaitAuditEvents() async throws {
        try await Polling.holds(within: .seconds(10)) {
            (try? await accessReport())?.areEventsRecorded != false
        }
    }
}
