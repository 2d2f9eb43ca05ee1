import TenonBackup
import TenonClient
import TenonCore
import TenonDrills
import TenonText
import TenonWire

/// Makes the standby of a deployed pair the primary, and then returns the roles.
///
///     switch-over   switch over ─────────────────────────────────────────────▶ switch back
///     promotion     stop the writes ─▶ last round ─▶ force ─▶ fail back ─▶ switch back
///
/// The forced promotion begins only when the standby has all writes, so it loses none. Its RPO is
/// the window that the standby lacked when the writes stopped.
struct RoleExchange {
    /// The figures for the JSON of `--report`.
    private struct Figures: Encodable, Sendable {
        let drill: String
        let seed: UInt64
        /// The longest pauses of the writes, on the way to the standby and on the way back.
        let pauseSeconds: Double?
        let returnPauseSeconds: Double?
        let writesAtRisk: Int?
    }

    /// The time without a primary after which a change is taken back.
    private static let patience = Duration.seconds(30)
    private static let interference = InputError("another command has changed the roles")

    private let drill: RecoveryDrill
    private let pair: DrilledPair
    /// The times of both changes; nil for a change that has not ended.
    private var outward: Range<Instant>?
    private var homeward: Range<Instant>?
    /// The primary's versions that a sudden loss would have lost.
    private var window: Range<Timestamp>?
    private var failure: String?
    /// The reason why the pair lacks its first roles; nil if it has them.
    private(set) var damage: String?

    init(_ drill: RecoveryDrill, of pair: DrilledPair) {
        self.drill = drill
        self.pair = pair
    }

    /// Changes the roles. The return also runs after an error or a cancellation.
    mutating func run() async {
        do {
            let start = DrillClock.now
            if drill.kind == .promotion {
                window = try await force()
            } else {
                var promotion = try await change(to: pair.standby, from: pair.primary)
                try await promotion.switchOver(patience: Self.patience)
            }
            outward = start..<DrillClock.now
        } catch {
            failure = "\(error)"
        }
        let stay = Task { [seconds = outward == nil ? 0 : drill.settings.seconds] in
            try? await Task.sleep(for: .seconds(seconds))
        }
        let returning = Task { [self] in try await returnRoles { await stay.value } }
        let result = await withTaskCancellationHandler {
            await returning.result
        } onCancel: {
            stay.cancel()
        }
        switch result {
        case .success(let period): homeward = period
        case .failure(let error): damage = "the pair lacks its first roles (\(error))"
        }
    }

    private func change(to new: TenonClient, from old: TenonClient) async throws -> Promotion {
        Promotion(of: try await Side(new), partner: old, note: drill.settings.progress)
    }

    // MARK: By force

    /// Returns the versions that the backup lacked when the writes stopped.
    private func force() async throws -> Range<Timestamp> {
        var new = try await Side(pair.standby)
        drill.settings.progress("comparing both sides")
        try await new.requireEquality()
        // A comparison ends just after a round, when the window is at its smallest.
        try await Task.sleep(for: .milliseconds(drill.settings.seed % 1_000))
        var old = try await Side(pair.primary, beside: new)
        try await new.refresh()
        let saved = max(new.progress.newest, new.progress.through)
        drill.settings.progress("stopping the writes")
        let end = ContinuousClock.now + Self.patience
        // After a cancellation, an order could overtake its own reversal.
        old = try await Task { [old] in
            var side = old
            guard try await side.take(.yield) else { throw Self.interference }
            try await side.confirmFence()
            return side
        }.value
        let fence = old.pairing
        drill.settings.progress("waiting for the last round")
        try await new.awaitFollower(until: end) { $0.through >= fence.fencedAt }
        try await old.refresh()
        guard old.pairing.stamp == fence.stamp, new.progress.through >= fence.fencedAt else {
            throw Self.interference
        }
        var promotion = try await change(to: pair.standby, from: pair.primary)
        _ = try await promotion.force(at: nil)
        return min(saved, fence.fencedAt).next..<fence.fencedAt.next
    }

    /// Makes the old primary the standby, unless this would replace a write that only it has.
    private func failBack() async throws {
        guard let (location, keys) = drill.backup else {
            throw InputError("the standby was promoted by force: see `tenon standby status`")
        }
        drill.settings.progress("failing back")
        var failBack = try await drill.patiently {
            try await FailBack(of: Side(pair.primary), from: location, keys: keys)
        }
        try await failBack.fence()
        var count = 0
        try await failBack.findLostWrites { _ in count += 1 }
        guard count == 0 else {
            throw InputError(
                "only the old primary has the last writes of \(count) keys: save them with "
                    + "`tenon standby fail-back`")
        }
        try await failBack.follow()
    }

    // MARK: The return

    /// Returns the time of the switch-over; nil if the standby has not become the primary.
    ///
    /// - Parameter stay: waits while the standby is to serve.
    private func returnRoles(after stay: () async -> Void) async throws -> Range<Instant>? {
        // An order of a failed change may still be under way.
        if outward == nil { try await Task.sleep(for: .seconds(1)) }
        var there = try await drill.patiently {
            var promotion = try await change(to: pair.standby, from: pair.primary)
            return try await promotion.takeBack() ? nil : promotion
        }
        guard let takeover = there?.new.pairing.takeover else { return nil }
        if takeover.isForced {
            try await failBack()
        } else {
            try await there?.switchOver(patience: Self.patience)
        }
        await stay()
        drill.settings.progress("switching back")
        var back = try await drill.patiently {
            let promotion = try await change(to: pair.primary, from: pair.standby)
            try await promotion.rehearseSwitchOver()
            // The approval can have expired during the first comparison.
            try promotion.new.requirePromotion(at: try await pair.primary.wallTime())
            return promotion
        }
        let start = DrillClock.now
        do {
            try await back.switchOver(patience: Self.patience)
        } catch  where back.isUnfinished {
            try await drill.patiently {
                back = try await change(to: pair.primary, from: pair.standby)
                guard try await !back.takeBack() else { return }
                try await back.switchOver(patience: Self.patience)
            }
            guard back.new.pairing.role == .primary else { throw error }
        }
        return start..<DrillClock.now
    }

    // MARK: The report

    /// Returns the report, without the checks of the data.
    func report(of load: TransferLoad) -> DrillReport {
        let figures = Figures(
            drill: drill.kind.rawValue, seed: drill.settings.seed,
            pauseSeconds: outward.map(load.gapSeconds),
            returnPauseSeconds: homeward.map(load.gapSeconds),
            writesAtRisk: window.map(load.acknowledged(at:)))
        var report = DrillReport(figures)
        let isForced = drill.kind == .promotion
        report.subject = isForced ? "Forced promotion of the standby" : "Switch-over to the standby"
        report.hasFault = outward != nil
        report.check("The standby takes over", [failure].compactMap(\.self))
        report.check("The pair has its first roles again", [damage].compactMap(\.self))
        guard let outward, let pause = figures.pauseSeconds else { return report }
        report.check(
            "Clients follow", load.hasSuccess(after: (homeward ?? outward).upperBound),
            else: "writes did not flow again")
        report.rtoSeconds = isForced ? pause : max(pause, figures.returnPauseSeconds ?? 0)
        report.gapSeconds = report.rtoSeconds
        report.state("Pause of the writes", "\(pause) s")
        if let pause = figures.returnPauseSeconds {
            report.state("Pause at the return", "\(pause) s")
        }
        guard let window, let count = figures.writesAtRisk else { return report }
        let span = window.upperBound.wallTime.milliseconds - window.lowerBound.wallTime.milliseconds
        report.rpoSeconds = Double(span) / 1_000
        report.writesAtRisk = count
        report.state("At risk", "\(count) transfers of the last \(Double(span) / 1_000) s")
        report.notes = [
            "note: the drill has waited for the last round, so the RPO is the window that a sudden "
                + "loss would have had",
            "note: the RTO lacks the time to notice a loss, and to decide",
        ]
        return report
    }
}
