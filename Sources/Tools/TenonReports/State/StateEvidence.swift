package import TenonAudit
package import TenonClient
import TenonCore
import TenonOperations
import TenonText
package import TenonWire

/// The answers of a cluster from which ``StateReport`` derives its claims.
package struct StateEvidence: Sendable {
    /// The reason why an answer is missing.
    struct Gap: Error {
        let reason: String

        static let noTLS = Gap(reason: "the nodes run without TLS")
    }

    /// The result of reading the whole audit log.
    struct Audit: Sendable {
        var chain: ChainVerifier
        /// The first flaw; nil if the chain is whole.
        var flaw: AuditFlaw?
        var head = AuditHead.empty
        /// The newest signed result for each drill and outcome, and the newest verification.
        var results: [String: SignedResult] = [:]
    }

    var time: WallTime
    var directory: Directory
    var status: StatusReport
    var author: String?
    var rules: Result<AccessRules, Gap> = .failure(.noTLS)
    var audit: Result<Audit, Gap> = .failure(.noTLS)

    var facts: ClusterFacts { ClusterFacts(directory, status, keyspaces: [], askedBy: author) }
}

extension StateEvidence {
    /// Asks the cluster. If access rules or audit log cannot be read, the evidence has a gap.
    ///
    /// - Parameters:
    ///   - verifier: returns a new verifier that expects the newest records of the nodes.
    ///   - progress: receives the number of each audit record.
    package init(
        asking client: TenonClient, verifier: ([AuditHead]) throws -> ChainVerifier,
        progress: (UInt64) -> Void
    ) async throws {
        let status = try await StatusReport(asking: client)
        // Only the leader has the newest results, but a cluster without one needs a report too.
        let copy = try await client.describe()
        let answers = status.nodes.compactMap(\.status)
        // Ages compare times of the cluster. The own clock serves only while no node knows the time.
        let agreed = answers.map(\.clock.time).filter { $0.milliseconds > 0 }.max()
        self.init(
            time: agreed ?? .now, directory: (try? await client.describeAtLeader()) ?? copy,
            status: status, author: client.certifiedName)
        guard !answers.isEmpty else {
            throw TenonError(.unavailable, .notApplied, "no node reports its status")
        }
        // An auditor's directory lacks the keyspaces of users.
        if directory.isClipped,
            let source = answers.first(where: \.unreadyReasons.isEmpty),
            let layout = try? await client.layout(of: source.node)
        {
            (directory.keyspaces, directory.tablets) = (layout.keyspaces, layout.tablets)
            directory.isClipped = false
        }
        guard facts.hasAuditLog else { return }
        do throws(TenonError) {
            let report = try await client.accessReport()
            (rules, time) = (.success(report.rules), report.time)
        } catch {
            rules = .failure(Gap(reason: error.message))
        }
        do {
            try await client.awaitAuditEvents()
            let fresh = try verifier(await client.auditHeads())
            var found = Audit(chain: fresh)
            try await AuditLog(client).read(from: 1) { stored in
                found.take(stored, checkedBy: fresh)
                progress(stored.number)
            }
            found.finish()
            audit = .success(found)
        } catch let error as TenonError {
            audit = .failure(Gap(reason: error.message))
        }
    }
}

extension StateEvidence.Audit {
    /// Checks the next record. After a flaw, results with a valid signature still count.
    mutating func take(_ stored: AuditLog.Stored, checkedBy fresh: ChainVerifier) {
        head = stored.head
        do {
            for result in try SignedResult.all(in: stored, checkedBy: fresh) {
                let verb = result.event.verb
                results[verb == DrillRecord.auditVerb ? result.outcome : verb] = result
            }
            if flaw == nil { try chain.take(stored.bytes) }
        } catch {
            flaw = flaw ?? error
        }
    }

    /// Checks the beginning and the end of the log.
    mutating func finish() {
        do { try chain.finish() } catch { flaw = flaw ?? error }
    }
}
