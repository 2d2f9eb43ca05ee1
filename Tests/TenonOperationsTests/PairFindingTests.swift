import TenonCore
import TenonText
import TenonWire
import Testing

@testable import TenonOperations
@testable import TenonReports

@Suite struct PairFindingTests {
    private var directory = Sample.standby()

    private var status: StatusReport {
        Sample.survey(directory) { $0.clock.time = Sample.time }.status
    }

    private var findings: [Finding] { status.verdict()?.findings ?? [] }
    private var kinds: [Finding.Kind] { findings.map(\.kind) }

    private func claim(_ id: String) -> StateReport.Claim? {
        let evidence = StateEvidence(time: Sample.time, directory: directory, status: status)
        return StateReport(evidence).claims.first { $0.id == id }
    }

    /// Lets the standby show the primary's last round, which it got at once.
    private mutating func showRound(secondsAgo seconds: Int) {
        directory.standby?.through = Sample.version(secondsAgo: seconds)
        directory.standby?.newest = Sample.version(secondsAgo: seconds)
        directory.standby?.readAt = Sample.version(secondsAgo: seconds)
    }

    /// Adds a backup with an RPO of 5 s, whose agent has just reported.
    private mutating func addBackup(secondsOld seconds: Int) {
        directory.backups = [BackupRecord(name: "b", agent: "a", run: 1, interval: .seconds(1))]
        directory.backups[0].completeThrough = Sample.version(secondsAgo: seconds)
        directory.backups[0].reportedAt = Sample.time
    }

    @Test mutating func `a healthy standby is healthy, also during its first copy`() {
        #expect(kinds == [] && status.json["verdict"] == "serving")
        #expect(status.table.contains("pair: standby in term 1, 2.0 s behind; partner at a1:7501"))
        directory.standby?.readAt = .zero
        directory.keyspaces[0].options.setRestoring(true)
        #expect(kinds == [] && status.table.contains("without a whole copy yet"))
    }

    @Test mutating func `the roles without writes stop the keyspaces`() {
        directory.standby = nil
        directory.pairing?.role = .yielding
        #expect(kinds == [.promotionUnfinished] && status.table.contains("verdict: stopped: k"))
        directory.pairing?.role = .deposed
        #expect(kinds == [.deposed] && !kinds.contains(where: \.isOutage))
        directory.pairing?.role = .primary
        directory.pairing?.takeover = Pairing.Takeover()
        #expect(kinds == [.windowOpen] && status.json["verdict"] == "atRisk")
        directory.pairing?.takeover?.partnerFencedAt = Timestamp(Sample.time)
        #expect(kinds == [])
    }

    @Test mutating func `a standby without new rounds has one finding, and no late backup`() {
        showRound(secondsAgo: 1_000)
        addBackup(secondsOld: 1_000)
        #expect(kinds == [.standbyBehind])
        directory.backups[0].interval = .seconds(600)
        #expect(kinds == [], "the primary's agent may be as slow")
    }

    @Test mutating func `a lifted delay is a finding only after the comparison`() {
        directory.standby?.delay = .seconds(3_600)
        directory.standby?.wishes.until = .newest
        let start = Timestamp(Sample.time)
        directory.standby?.wishes.comparison = start
        #expect(kinds == [])
        directory.standby?.comparison = .init(of: start, beganAt: start)
        #expect(kinds == [.standbyBehind])
    }

    @Test mutating func `the backup of a standby is late only if its agent does not keep up`() {
        addBackup(secondsOld: 60)
        #expect(kinds == [], "the new state has only just arrived")
        directory.backups[0].reportedAt = Sample.version(secondsAgo: 6).wallTime
        #expect(kinds == [.backupLate])
        addBackup(secondsOld: 700)
        #expect(kinds == [.backupLate])
    }

    @Test mutating func `a change of roles raises no alarm`() {
        directory.pairing?.stamp = Sample.version(secondsAgo: 1)
        directory.standby?.newest = .zero
        #expect(kinds == [], "the follower has seen no round yet")
        directory.standby = nil
        directory.pairing?.role = .primary
        addBackup(secondsOld: 1_000)
        #expect(kinds == [])
        directory.pairing?.stamp = Sample.version(secondsAgo: 6)
        #expect(kinds == [.backupLate])
    }

    @Test mutating func `a long copy is not blamed on the primary`() {
        showRound(secondsAgo: 1_000)
        directory.standby?.isCopying = true
        #expect(findings.map { $0.text.hasSuffix("copies all differences") } == [true])
    }

    @Test mutating func `the report has the lag and the comparison`() {
        #expect(claim("standby")?.state.name == "ok")
        #expect(claim("standby")?.statement.contains("It is 2.00 s behind") == true)
        directory.standby?.comparison?.differences = 3
        #expect(kinds == [.standbyDiffers] && claim("standby")?.findings == findings.map(\.text))
        directory.standby?.comparison = nil
        #expect(claim("standby")?.state.name == "attention")
    }

    @Test mutating func `a recovery drill has an RPO and an RTO, and proves no loss of a place`() {
        #expect(claim("recovery")?.state.name == "no-evidence")
        var record = DrillRecord(
            name: "promotion", level: .city, hasPassed: true, gap: .milliseconds(2_500), lost: 7)
        record.ranAt = Sample.time
        record.passedAt = Sample.time
        directory.drills = [record]
        #expect(claim("recovery")?.statement.hasSuffix("the last 7 writes; RTO: 2.50 s).") == true)
        #expect(claim("recovery")?.state.name == "ok")
        #expect(claim("drills")?.state.name == "no-evidence")
    }
}
