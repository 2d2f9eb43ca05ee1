package import TenonClient
import TenonCore
import TenonWire

/// Lets several agents with the same target take turns. One of them makes the rounds, and the
/// others wait until its record in the directory is silent.
package struct AgentTurns {
    /// The shortest time between two looks at the directory.
    private static let pauseMin = Duration.milliseconds(200)
    /// The time after which a waiting agent asks a silent cluster again.
    private static let retryPause = Duration.seconds(1)
    /// The bound of the further patience of a replaced agent, and the time for which it counts.
    private static let (graceMax, graceLife) = (Duration.seconds(60), Duration.seconds(600))

    private let client: TenonClient
    private let target: any BackupTarget
    private let settings: BackupAgent.Settings

    package init(
        of client: TenonClient, at target: any BackupTarget, _ settings: BackupAgent.Settings
    ) {
        self.client = client
        self.target = target
        self.settings = settings
    }

    /// Makes rounds or waits, until the task is cancelled, the backup is ended, or an error needs a
    /// person.
    ///
    /// - Parameters:
    ///   - note: receives a line when the agent begins to wait, and when it takes over.
    ///   - observe: receives the result of each round.
    package func run(
        note: (String) -> Void, observe: (Result<BackupAgent.Report, any Error>) -> Void
    ) async throws {
        var hasWaited = false
        while true {
            do {
                let (other, lostRound) = try await takeTurn(observe: observe)
                note("the agent \(other.agent) makes the backup \(other.name), so this one waits")
                hasWaited = true
                let last = try await awaitSilence(of: other, after: lostRound)
                note("the agent \(last.agent) is silent: taking over")
            } catch  where hasWaited && BackupAgent.mayPass(error) {
                // An outage of the target silences the other agent, too.
                observe(.failure(error))
                try await Task.sleep(for: Self.retryPause)
            }
        }
    }

    /// Makes rounds until another agent has the backup. Returns its record, and the duration of the
    /// round during which it has taken over.
    private func takeTurn(observe: (Result<BackupAgent.Report, any Error>) -> Void) async throws
        -> (other: BackupRecord, lostRound: Duration)
    {
        var ownRun: UInt64?
        var lastReport = ContinuousClock.now
        do {
            var agent = try await BackupAgent(from: client, to: target, settings)
            ownRun = agent.runNumber
            try await agent.run { result in
                if case .success = result { lastReport = .now }
                observe(result)
                return true
            }
            throw CancellationError()
        } catch let error as TenonError where error.kind == .invalid {
            guard let other = try await record(), other.run != ownRun,
                ownRun != nil || other.agent != settings.agent(at: target)
            else { throw error }
            return (other, ownRun == nil ? .zero : lastReport.duration(to: .now))
        }
    }

    /// Returns the record of the backup in the target; nil if it has none, or names another location.
    private func record() async throws -> BackupRecord? {
        guard let label = try await BackupLabel.read(from: target) else { return nil }
        let directory = try await client.describeAtLeader()
        guard directory.cluster == label.cluster else { return nil }
        return directory.backups.first { $0.name == label.name && $0.agent.hasSuffix(":\(target)") }
    }

    /// Returns the last record of the other agents.
    ///
    /// - Parameter lostRound: a time that the others may also need. Without it, agents would replace
    ///   each other for as long as the cluster makes their rounds slow.
    private func awaitSilence(of first: BackupRecord, after lostRound: Duration) async throws
        -> BackupRecord
    {
        let grace = TimeSpan.seconds(Int(min(lostRound, Self.graceMax).components.seconds))
        let graceEnd = ContinuousClock.now + Self.graceLife
        var pause = Self.pauseMin
        while true {
            try await Task.sleep(for: pause)
            do {
                let directory = try await client.describeAtLeader()
                guard let other = directory.backups.first(where: { $0.name == first.name }) else {
                    throw BackupError(.refused, "the backup \(first.name) was ended")
                }
                let now = try await client.wallTime()
                let due = other.silentFrom.later(by: .now < graceEnd ? grace : .zero)
                guard now < due else { return other }
                pause = max(Self.pauseMin, .milliseconds(due.milliseconds - now.milliseconds))
            } catch let error as TenonError where !error.isLasting {
                pause = Self.retryPause
            }
        }
    }
}
