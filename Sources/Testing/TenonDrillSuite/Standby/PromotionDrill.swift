import FoundationEssentials
import TenonBackup
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonText
import TenonWire

/// The drill `promotion`: the primary is lost under load, and its standby takes over by force. The
/// primary returns, becomes the standby, and takes over again (Rules B8 to B11).
struct PromotionDrill: OwnLoadDrill {
    /// The figures for the JSON of `--report`.
    struct Figures: Encodable, Sendable {
        /// The time from the last write that the standby has to the loss of the primary.
        var windowSeconds = 0.0
        /// The time from the loss of the primary to the end of the promotion.
        var promotionSeconds = 0.0
        /// The lost transfers that the file of the fail-back lacks, or has outside the window.
        var lostUnsaved = 0
        var lostOutsideWindow = 0
        var ledger = PairLedger.Figures()
    }

    /// A line of the file with the lost writes.
    private struct Saved: Decodable {
        var key: String?
        var version: UInt64?
    }

    private let runner: DrillRunner
    private var figures = Figures()
    private var window: Pairing.Takeover?
    private var savedFile: String { runner.folder + "/lost.ndjson" }

    init(runner: DrillRunner) { self.runner = runner }

    mutating func run() async throws -> DrillReport {
        try await PairStage.with(runner) { stage in
            try await stage.pair.withClient { client in
                let ledger = try await PairLedger(of: client)
                try await ledger.run(on: stage.pair, seed: runner.seed) {
                    try await losePrimary(stage, ledger)
                    try await failBack(stage)
                }
                try await ledger.check()
                let count = try await stage.differences(in: stage.pair.second)
                if count > 0 { ledger.note(problem: "\(count) keys differ on the standby") }
                figures.ledger = ledger.figures
            }
        }
        try judgeLostWrites()
        return report
    }

    private mutating func losePrimary(_ stage: PairStage, _ ledger: PairLedger) async throws {
        let (old, new) = (stage.pair.first, stage.pair.second)
        let repeatWrite = try await ledger.addRepeatably()
        // Half a round after the last one, some writes are certainly lost.
        try await Task.sleep(for: .seconds(3))
        _ = try await stage.differences(in: new)
        try await Task.sleep(for: .milliseconds(300))
        runner.progress("killing the primary with its agent and its follower")
        old.kill(LocalCluster.Service.allCases)
        for node in old.layout.nodes { try await old.kill(node) }
        let lostAt = WallTime.now
        try await stage.command(["promote", "--yes"] + new.asTarget, for: new)
        figures.promotionSeconds = Self.seconds(from: lostAt, to: .now)
        let pairing = try await stage.side(new).pairing
        guard pairing.role == .primary, let takeover = pairing.takeover,
            takeover.partnerFencedAt == .zero
        else {
            throw ClusterError.badSetting(
                "the command says: " + LocalFile.tail(stage.log, lines: 3))
        }
        figures.windowSeconds = Self.seconds(from: takeover.from.wallTime, to: lostAt)
        await repeatWrite()
        try await Task.sleep(for: .seconds(2))
    }

    private mutating func failBack(_ stage: PairStage) async throws {
        let (old, new) = (stage.pair.first, stage.pair.second)
        runner.progress("starting the old primary, which its follower must fence")
        try await old.restart(old.layout.nodes)
        try await stage.pair.serve()
        try await Polling.require(
            withinSeconds: 60, every: .milliseconds(100), else: "the window stays open"
        ) {
            window = try await stage.side(new).pairing.takeover
            return window?.partnerFencedAt != .zero
        }
        runner.progress("failing back")
        try await stage.command(
            ["fail-back", "--save", savedFile] + stage.pair.backupArguments(for: old), for: old)
        try await stage.requireSettled(on: new)
        try await Task.sleep(for: .seconds(2))
        try await stage.switchOver(to: old)
        try await Task.sleep(for: .seconds(1))
    }

    private mutating func judgeLostWrites() throws {
        var versions: [String: Timestamp] = [:]
        for line in try LocalFile.read(savedFile).split(separator: "\n") {
            let saved = try JSONDecoder().decode(Saved.self, from: Data(line.utf8))
            if let key = saved.key { versions[key] = saved.version.map { Timestamp($0) } }
        }
        let found = figures.ledger.lost.compactMap { versions[PairLedger.runs + "\($0)"] }
        figures.lostUnsaved = figures.ledger.lost.count - found.count
        figures.lostOutsideWindow = found.count {
            $0 <= window?.from ?? .newest || $0 > window?.partnerFencedAt ?? .zero
        }
    }

    private static func seconds(from start: WallTime, to end: WallTime) -> Double {
        Double(max(end, start).milliseconds - start.milliseconds) / 1_000
    }

    private var report: DrillReport {
        var report = DrillReport(figures)
        let lost = figures.ledger.lost.count
        report.lost = lost
        report.acknowledged = figures.ledger.acknowledged
        report.check(
            "Each lost write is inside the window", figures.lostOutsideWindow == 0,
            else: "\(figures.lostOutsideWindow) of \(lost) are outside")
        report.check(
            "Each lost write is saved", figures.lostUnsaved == 0,
            else: "the file lacks \(figures.lostUnsaved) of \(lost)")
        report.check(figures.ledger)
        report.rtoSeconds = figures.promotionSeconds
        report.rpoSeconds = figures.windowSeconds
        report.state("Lost", "\(lost) transfers of the last \(figures.windowSeconds) s")
        report.state("Promotion", "\(figures.promotionSeconds) s")
        return report
    }
}
