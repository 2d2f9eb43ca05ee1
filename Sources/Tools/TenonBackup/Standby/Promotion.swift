package import TenonClient
package import TenonCore
import TenonText
import TenonWire

/// Makes a cluster the primary of its pair (Rule B8). All state is in the two directories, so a
/// second run continues an interrupted one.
///
///     switch-over   compare · old yields · last round · new prepares · new opens · old follows
///     take-back     new cancels · old resumes
///     by force      last rounds · new prepares · new opens · old is deposed, if it answers
package struct Promotion {
    /// The distance from the partner's last write to the first one here. It covers the lead of
    /// first issues, and the error of a node's time (Rules B10, S2).
    private static let margin = Pairing.issueLeadMax + .milliseconds(500)
    /// The longest time by which the partner's versions may be ahead.
    private static let leadMax = TimeSpan.seconds(10)

    /// The cluster that becomes the primary.
    package private(set) var new: Side
    private let partner: TenonClient
    private let note: (String) -> Void
    /// The time without a primary; nil unless this run has both stopped and opened the writes.
    package private(set) var pause: Duration?
    /// Whether this run may have changed a role, and has not reached its end.
    package private(set) var isUnfinished = false

    /// - Parameter note: receives a line at the start of each step.
    package init(of new: Side, partner: TenonClient, note: @escaping (String) -> Void) {
        self.new = new
        self.partner = partner
        self.note = note
    }

    // MARK: A switch-over

    /// Throws unless a switch-over can begin or continue. Changes nothing.
    package func rehearseSwitchOver() async throws {
        let old = try await Side(partner, beside: new)
        switch (old.pairing.role, new.pairing.role) {
        case (.primary, .standby): try await requireReadiness(of: old)
        case (.yielding, .standby), (.yielding, .promoting), (.yielding, .primary),
            (.standby, .primary):
            break
        default: throw mismatch(old)
        }
    }

    /// Hands the writes over without a loss.
    ///
    /// - Parameter patience: the time without a primary after which the switch-over is taken back.
    package mutating func switchOver(patience: Duration) async throws {
        // After this point, the old primary is not needed.
        if new.pairing.role == .promoting, new.pairing.takeover?.isForced == false {
            try await open()
        }
        var old = try await Side(partner, beside: new)
        var stoppedAt: ContinuousClock.Instant?
        if (old.pairing.role, new.pairing.role) == (.primary, .standby) {
            try await approach(old)
            note("stopping the writes")
            stoppedAt = .now
            isUnfinished = true
            try await old.take(.yield)
        }
        if (old.pairing.role, new.pairing.role) == (.yielding, .standby) {
            isUnfinished = true
            do {
                try await takeOver(from: &old, until: .now + patience)
            } catch {
                guard (try? await takeBack()) == true else { throw error }
                isUnfinished = false
                throw BackupError(.refused, "\(error); the switch-over is taken back")
            }
        }
        if new.pairing.role == .promoting { try await open() }
        guard new.pairing.role == .primary else { throw mismatch(old) }
        pause = stoppedAt?.duration(to: .now)
        if old.pairing.role != .standby { note("making the old primary the standby") }
        try await old.refresh()
        try await old.learn(from: new.pairing)
        guard old.pairing.role == .standby else { throw mismatch(old) }
        isUnfinished = false
    }

    /// Ends an unfinished promotion, and lets a yielding primary take writes again.
    ///
    /// - Returns: false if the new cluster is the primary already.
    package mutating func takeBack() async throws -> Bool {
        var old = try await Side(partner, beside: new)
        let stamp = old.pairing.role == .yielding ? old.pairing.stamp : .zero
        try await new.refresh()
        repeat {
            guard new.pairing.role != .primary else { return false }
        } while try await !new.take(.cancel(stamp))
        guard old.pairing.role == .yielding else { return true }
        try await old.take(.resume)
        guard old.pairing.role == .primary else { throw mismatch(old) }
        try await old.awaitTablets()
        return true
    }

    private func requireReadiness(of old: Side) async throws {
        if let obstacle = try await new.obstacle() { throw BackupError(.refused, obstacle) }
        for (side, name) in [(old, "primary"), (new, "standby")] {
            let now = try await side.client.wallTime()
            guard
                side.directory.backups.contains(where: {
                    now < $0.silentFrom && $0.completeThrough > .zero
                })
            else {
                throw BackupError(
                    .refused,
                    "the \(name) has no complete, running backup, so its partner could not follow: "
                        + "start `tenon backup run` for it")
            }
        }
        try await requireTime(near: Timestamp(old.client.wallTime()))
    }

    /// Brings the standby close to the primary, and compares them while the primary serves.
    private mutating func approach(_ old: Side) async throws {
        try await requireReadiness(of: old)
        note("comparing both sides")
        do {
            try await new.requireEquality()
        } catch {
            try? await new.wish { $0.until = nil }
            throw error
        }
    }

    private mutating func takeOver(from old: inout Side, until end: ContinuousClock.Instant)
        async throws
    {
        try await new.wish { $0.until = .newest }
        try await old.confirmFence()
        guard old.pairing.role == .yielding else { throw mismatch(old) }
        var takeover = Pairing.Takeover()
        takeover.answers = old.pairing.stamp
        takeover.from = old.pairing.fencedAt
        note("waiting for the last round")
        let epoch = new.directory.epoch
        try await new.awaitFollower(until: end) {
            $0.through >= takeover.from && $0.isWhole(in: epoch)
        }
        guard new.pairing.role == .standby else { return }
        try await new.take(.prepare(above: old.pairing.term, takeover))
    }

    // MARK: By force

    /// Throws unless a forced promotion can begin or continue. Changes nothing.
    ///
    /// - Parameter version: the primary's version at which the standby stops; nil for the newest.
    package func rehearseForce(at version: Timestamp?) async throws {
        guard new.pairing.role == .standby else { return }
        let progress = new.progress
        try await requireTime(near: progress.target)
        try Self.require(progress.target, isNotAfter: version)
        guard !stands(at: version), progress.isSilent(at: try await new.client.wallTime()),
            let obstacle = try await new.obstacle()
        else { return }
        throw BackupError(.refused, obstacle + offer)
    }

    private static func require(_ reached: Timestamp, isNotAfter wanted: Timestamp?) throws {
        guard let wanted, reached.wallTime > wanted.wallTime else { return }
        throw BackupError(
            .refused,
            "the standby has passed this time: give --at \(reached) or later, or see `tenon restore`"
        )
    }

    /// Opens the writes without the consent of the old primary.
    ///
    /// - Returns: whether the old primary has answered, and is fenced.
    package mutating func force(at version: Timestamp?) async throws -> Bool {
        try await rehearseForce(at: version)
        // The follower must not pass the version while the partner is silent.
        if new.pairing.role == .standby, let version { try await new.wish { $0.until = version } }
        var old = try? await Side(partner, beside: new)
        while new.pairing.role != .promoting, new.pairing.role != .primary {
            if new.pairing.role == .standby { try await catchUp(to: version) }
            do {
                try await new.take(.prepare(above: old?.pairing.term ?? 0, Pairing.Takeover()))
            } catch let error as TenonError where error.kind == .invalid {
                // The follower may have begun a further round.
                guard new.pairing.role == .standby, !new.progress.isWhole(in: new.directory.epoch)
                else { throw error }
            }
        }
        if new.pairing.role == .promoting {
            do {
                // A step that began before the wish may have gone further.
                try Self.require(new.pairing.takeover?.from ?? .zero, isNotAfter: version)
            } catch {
                try await new.take(.cancel(new.pairing.takeover?.answers ?? .zero))
                throw error
            }
            try await open()
        }
        guard new.pairing.role == .primary else {
            throw BackupError(.refused, "the promotion was taken back")
        }
        isUnfinished = false
        try? await old?.refresh()
        try? await old?.learn(from: new.pairing)
        if let old { try await new.learn(from: old.pairing) }
        return new.pairing.takeover?.partnerFencedAt != .zero
    }

    /// Whether the standby needs no follower to stop at `version`.
    private func stands(at version: Timestamp?) -> Bool {
        new.progress.isWhole(in: new.directory.epoch)
            && version?.wallTime == new.progress.through.wallTime
    }

    private var offer: String {
        guard new.progress.isWhole(in: new.directory.epoch) else { return "" }
        return "; to promote the present state, give --at \(new.progress.through)"
    }

    private mutating func catchUp(to version: Timestamp?) async throws {
        guard !stands(at: version) else { return }
        note("applying the last rounds")
        // A new number tells this wish from an earlier one, whose rounds may be fewer.
        let until = version ?? Timestamp(Timestamp.newest.rawValue - new.directory.version.rawValue)
        try await new.wish { $0.until = until }
        do {
            let epoch = new.directory.epoch
            try await new.awaitFollower { $0.reached == until && $0.isWhole(in: epoch) }
        } catch let error as BackupError {
            // The delay applies again. A wish to stop at a version stays, for the next attempt.
            if version == nil { try? await new.wish { $0.until = nil } }
            throw BackupError(.refused, error.description + offer)
        }
    }

    // MARK: Both kinds

    /// Lets clients write, above all versions and first issues that the partner may have taken.
    private mutating func open() async throws {
        note("opening the writes")
        isUnfinished = true
        if new.pairing.mayLackWrites(in: new.directory.epoch) {
            try await new.take(.cancel(new.pairing.takeover?.answers ?? .zero))
            throw BackupError(
                .refused, "the standby was recovered, so it first copies all differences")
        }
        let present = try await new.awaitTablets()
        guard new.pairing.role == .promoting, let takeover = new.pairing.takeover else { return }
        let last = takeover.isForced ? max(present, takeover.from) : takeover.partnerFencedAt
        let since = max(present, Timestamp(last.wallTime.later(by: Self.margin)))
        try await requireTime(near: since)
        let lead = since.wallTime.milliseconds - present.wallTime.milliseconds
        try await Task.sleep(for: .milliseconds(lead))
        try await new.awaitTablets(reaching: since)
        guard try await new.take(.open(since: since)) else { return }
        try await new.awaitTablets()
    }

    /// Throws if the partner's versions are far ahead (Rule B6).
    private func requireTime(near version: Timestamp) async throws {
        let now = try await new.client.wallTime()
        guard version.wallTime > now.later(by: Self.leadMax) else { return }
        throw BackupError(
            .refused,
            "the primary has reached \(version.text), but the standby's clock shows "
                + "\(Timestamp(now).text): set the clocks, and see `tenon clock accept`")
    }

    private func mismatch(_ old: Side) -> BackupError {
        let remedy =
            old.pairing.role == .deposed
            ? "run `tenon standby fail-back`" : "see `tenon standby status`"
        return BackupError(
            .refused,
            "this cluster has the role \(new.pairing.role.name), and its partner the role "
                + "\(old.pairing.role.name): \(remedy)")
    }
}
