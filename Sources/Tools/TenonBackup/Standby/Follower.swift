package import TenonClient
package import TenonCore
package import TenonKeys
import TenonText
package import TenonWire

/// The process that reads the partner's backup for one cluster of a pair (Rules B8, B9).
///
/// On the standby, it applies each round. On the primary, it waits for a higher term of the partner,
/// and then fences its own cluster. All durable state is in the directory.
package struct Follower {
    package struct Settings: Sendable {
        /// The name of the follower's host.
        package var host = ""
        /// The time for which the standby stays behind the primary.
        package var delay = TimeSpan.zero
        /// The time between two comparisons.
        package var compareEvery = TimeSpan.days(1)
        /// The identity of the client.
        package var credential = Credential.insecure

        package init() {}
    }

    /// Something that the operator may want to know.
    package enum Event: Equatable, Sendable {
        case role(Pairing.Role)
        /// The standby shows the primary's state at this version.
        case advanced(to: Timestamp)
        case compared(StandbyProgress.Comparison)
        /// The follower of another host works.
        case waits(host: String)
        case problem(String)
    }

    /// The time between two looks at the backup: on the standby, and otherwise.
    private static let (shortPause, longPause) = (Duration.milliseconds(100), Duration.seconds(1))
    /// The time between a failed write and the next run, whose admission visits all tablets.
    private static let admissionPause = Duration.seconds(3)

    private let location: any BackupTarget
    private let keys: StoredKeys
    private let settings: Settings
    private var side: Side
    private var backup: PartnerBackup?
    private var run: FollowerRun?
    /// The number of this process's last run.
    private var lastRun: UInt32?

    /// Throws if the cluster, the principal or the backup is the wrong one.
    package init(
        of client: TenonClient, from location: any BackupTarget, keys: StoredKeys,
        _ settings: Settings
    ) async throws {
        self.location = location
        self.keys = keys
        self.settings = settings
        side = try await Side(client)
        guard side.pairing.isFollower(settings.credential) else {
            let name = side.pairing.follower
            throw BackupError(
                .refused,
                "the follower of this cluster is \(name): give --certs with the folder of `tenon "
                    + "cert client \(name)`")
        }
        do {
            backup = try await openBackup()
        } catch let error as BackupError where error.kind != .refused {
            // The first turn reports it.
        }
    }

    private func openBackup() async throws -> PartnerBackup {
        try await PartnerBackup(of: side.pairing.partner, in: location, keys: keys)
    }

    /// Works until the task is cancelled, or the pair ends.
    package mutating func run(observe: (Event) -> Void) async throws {
        defer { run?.end() }
        var shown: [Event] = []
        while true {
            var pause = Self.longPause
            var events: [Event] = []
            do {
                pause = try await turn(noting: &events)
            } catch {
                try Task.checkCancellation()
                if run?.isInDoubt == true { pause = Self.admissionPause }
                guard await survives(error) else { throw error }
                events.append(.problem("\(error)"))
            }
            for event in events where !shown.contains(event) { observe(event) }
            shown = events
            try await Task.sleep(for: pause)
        }
    }

    /// Takes a step. Returns the time until the next one.
    private mutating func turn(noting events: inout [Event]) async throws -> Duration {
        try await side.refresh()
        events.append(.role(side.pairing.role))
        if run?.isAdmitted(by: side) == false { run.take()?.end() }
        if side.pairing.role == .standby, run == nil {
            guard try await mayBeginRun() else {
                events.append(.waits(host: side.progress.host))
                return Self.longPause
            }
            run = try await FollowerRun(on: side, from: "\(location)", settings)
            lastRun = run?.side.pairing.run
            return .zero
        }
        var opened = if let backup = backup.take() { backup } else { try await openBackup() }
        let hasAdvanced = try await run?.turn(on: side, from: &opened)
        if run == nil { try await watchPartner(in: &opened) }
        backup = opened
        guard let progress = run?.progress else {
            return side.pairing.role == .primary ? Self.longPause : Self.shortPause
        }
        if progress.readAt > .zero { events.append(.advanced(to: progress.through)) }
        if let comparison = progress.comparison { events.append(.compared(comparison)) }
        if !progress.problem.isEmpty { events.append(.problem(progress.problem)) }
        return hasAdvanced == true ? .zero : Self.shortPause
    }

    /// Whether no other process follows. A process that starts replaces one on its own host.
    private func mayBeginRun() async throws -> Bool {
        if lastRun.map({ $0 == side.pairing.run }) ?? (side.progress.host == settings.host) {
            return true
        }
        return side.progress.isSilent(at: try await side.client.wallTime())
    }

    private mutating func watchPartner(in backup: inout PartnerBackup) async throws {
        let newest = try await backup.newest()
        guard let partner = try await backup.settings(of: newest).pairing,
            partner.partner == side.directory.cluster
        else { return }
        try await side.learn(from: partner)
    }

    /// Tells the cluster about an error. Returns false if the follower has no task any more.
    private mutating func survives(_ error: any Error) async -> Bool {
        try? await run?.report(problem: "\(error)")
        if run?.isInDoubt == true { run.take()?.end() }
        guard let present = try? await side.client.describeAtLeader() else { return true }
        return present.cluster == side.directory.cluster
            && present.pairing?.isFollower(settings.credential) == true
    }
}
