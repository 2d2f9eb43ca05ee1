import TenonAudit
import TenonCore
import TenonOperations
import TenonWire
import Testing

@testable import TenonReports

@Suite struct StateReportTests {
    private var directory = Sample.directory()

    private func evidence(afterDays days: Int = 0, down: [String] = []) -> StateEvidence {
        let nodes = directory.nodes.map { node in
            let status = down.contains(node.name) ? nil : Sample.status(of: node, in: directory)
            return StatusReport.Node(node: node, status: status, problem: "")
        }
        return StateEvidence(
            time: Sample.time.later(by: .days(days)), directory: directory,
            status: StatusReport(nodes, in: directory))
    }

    private func passed(_ level: FailureLevel, _ name: String = "d") -> DrillRecord {
        var record = DrillRecord(name: name, level: level, hasPassed: true, gap: .zero, lost: 0)
        (record.ranAt, record.passedAt) = (Sample.time, Sample.time)
        return record
    }

    @Test func `a new cluster without TLS has no evidence for five claims`() {
        let claims = StateReport(evidence()).claims.filter(\.evidence.isEmpty)
        #expect(claims.map(\.id) == ["drills", "backups", "verify", "duties", "audit"])
        #expect(evidence().encryption.findings.count == 2)
    }

    @Test mutating func `a part of the directory proves no survival`() {
        directory.isClipped = true
        #expect(evidence().survival.state.name == "no-evidence")
    }

    @Test mutating func `the layout has all tablets, but no key`() throws {
        directory.keyspaces[0].policy.homes = [.init(prefix: "secret", city: "sh")]
        directory.tablets[0].upper = "secret9"
        let layout = try Directory(decoding: directory.layout.encoded())
        #expect(layout.tablets.map(\.voters) == directory.tablets.map(\.voters))
        #expect(layout.tablets.allSatisfy { $0.lower.isEmpty && $0.upper == nil })
        #expect(layout.keyspaces.map(\.policy.homes) == [[]])
    }

    @Test func `silent nodes lower the survivable loss`() {
        #expect(evidence().survival.statement.hasSuffix("any one city."))
        let degraded = evidence(down: ["n5"]).survival
        #expect(degraded.statement.hasSuffix("any one datacenter.") && !degraded.findings.isEmpty)
        #expect(
            evidence(down: ["n1", "n2", "n3"]).survival.statement == "A keyspace does not serve.")
    }

    @Test mutating func `only a recent drill of the largest loss counts`() {
        directory.drills = [passed(.dc)]
        #expect(evidence().drills.state.name == "attention")
        directory.drills = [passed(.city)]
        #expect(evidence(afterDays: 90).drills.state.name == "ok")
        #expect(evidence(afterDays: 91).drills.state.name == "attention")
        #expect(evidence().drills.evidence.last == "No signed record of d was read.")
    }

    @Test mutating func `the report names each drilled loss, and claims no other`() {
        directory.drills = ["lift-city-bj", "switch-over-city-sh", "city"].map {
            passed(.city, "custom-\($0)")
        }
        #expect(
            evidence(afterDays: 2).drills.statement == "The loss of city bj with a lift passed 2 "
                + "days ago. The planned switch-over of city sh passed 2 days ago. The drill "
                + "custom-city passed 2 days ago. No result names a sudden loss of city sh or city sz."
        )
        // The names that released programs have given to the datacenter sh/2 and the city bj.
        directory.drills = [
            passed(.dc, "custom-dc-sh_2-89d00e4b"), passed(.city, "custom-city-bj"),
        ]
        #expect(evidence().drills.statement.hasPrefix("The loss of city bj passed"))
        directory.drills[1].hasPassed = false
        #expect(evidence().drills.statement.hasPrefix("The loss of dc sh/2 passed"))
    }

    @Test mutating func `no drill is demanded that would stop a keyspace`() {
        directory.logic = ClusterLogic(.newest)
        directory.keyspaces[0].options.onlyIn = ["sh"]
        directory.tablets[0].voters.removeLast(2)
        directory.nodes[2].locality = "city=sh,dc=3"
        directory.drills = [passed(.node)]
        #expect(evidence().drills.findings == ["A drill of the loss of a datacenter is overdue."])
        directory.drills = [passed(.dc)]
        #expect(evidence().drills.findings == [])
    }

    @Test mutating func `the promise of --ack city is stated only while it holds`() {
        func isPromised() -> Bool {
            evidence().survival.statement.contains("k is acknowledged only when a second city")
        }
        directory.keyspaces[0].policy.acknowledgement = .city
        #expect(!isPromised())
        directory.tablets[0].acknowledgement = Acknowledgement(.city, sites: [])
        #expect(isPromised())
        directory.keyspaces[0].lift = .first
        #expect(!isPromised() && evidence().survival.statement.hasSuffix("promises nothing."))
    }

    @Test mutating func `a scheduled comparison is evidence, and its difference a finding`() {
        directory.comparison = ComparisonRecord(interval: .days(7))
        directory.comparison?.last = ComparisonRecord.Pass(at: Sample.time)
        directory.comparison?.last?.note(.equal, of: TabletID(1), at: Sample.time)
        #expect(evidence().verification.state.name == "ok")
        directory.comparison?.last?.note(.differing, of: TabletID(2), at: Sample.time)
        #expect(evidence().verification.state.name == "attention")
        #expect(StatusReport([], in: directory).table.contains("1 DIFFERED (such as tablet 2)"))
    }

    @Test mutating func `a late or damaged backup and a failed verification need attention`() {
        directory.backups = [BackupRecord(name: "b", agent: "a", run: 1, interval: .seconds(60))]
        #expect(evidence().backups.findings == ["b has no full copy."])
        directory.backups[0].completeThrough = Timestamp(Sample.time)
        #expect(evidence().backups.findings == ["b has reported no check of its files."])
        directory.backups[0].check = BackupCheck(
            at: Timestamp(Sample.time), damage: "data/1 is missing")
        #expect(evidence().status.verdict()?.findings.last?.kind == .backupDamaged)
        let claim = StateReport(evidence()).claims.first { $0.id == "backups" }
        #expect(claim?.findings.first?.hasSuffix("data/1 is missing") == true)
        directory.backups[0].check?.damage = nil
        #expect(evidence().backups.state.name == "ok")
        #expect(evidence(afterDays: 3).backups.findings == ["b is behind its schedule."])
        #expect(evidence(afterDays: 3).backups.statement == "The newest backup is 3 days old.")
        directory.verification = VerificationRecord(tablets: 4, failed: 1)
        directory.verification?.ranAt = Sample.time
        #expect(evidence().verification.state.name == "attention")
    }

    @Test(
        arguments: [
            (.backupKey, "backups"), (.masterKey, "encryption"), (.certificate, "encryption"),
            (.predictedFailure, "layout"), (.auditLog, "audit"), (.acknowledgement, "survival"),
            (.unknown, "layout"),
        ] as [(NodeWarning.Kind, String)])
    func `the kind of a warning decides its claim`(kind: NodeWarning.Kind, id: String) {
        let warning = "keyspace audit has a problem"
        var (evidence, node) = (evidence(), Sample.status(of: directory.nodes[0], in: directory))
        (node.problems, node.tablets[0].health) = ([NodeWarning(kind, warning)], "damaged")
        evidence.status = StatusReport(
            [.init(node: directory.nodes[0], status: node, problem: "")], in: directory)
        let claims = StateReport(evidence).claims
        #expect(claims.filter { $0.findings.contains(warning) }.map(\.id) == [id])
        #expect(claims.first { $0.id == "verify" }?.findings.count == 1)
    }

    @Test func `an unreadable audit record is a finding`() {
        let fresh = ChainVerifier(trusting: [])
        var (audit, evidence) = (StateEvidence.Audit(chain: fresh), evidence())
        audit.take(AuditLog.Stored(number: 1, bytes: "damaged"), checkedBy: fresh)
        evidence.audit = .success(audit)
        #expect(evidence.auditLog.statement == "The audit log has a flaw.")
    }
}
