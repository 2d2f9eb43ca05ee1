import TenonClient
import TenonCore
import TenonWire

/// Compares a standby at a mark with the primary's values at the same instant, while the follower
/// goes on (Rule B9). The primary's values come from its backup, so a delay does not matter.
struct RunningComparison {
    /// The time after a failure until the next regular attempt.
    private static let retryPause = Duration.seconds(10)

    private let ending = Locked<Result<StandbyProgress.Comparison, any Error>?>(nil)
    private var running: (task: Task<Void, Never>, mark: Timestamp)?
    private var failure: (text: String, until: ContinuousClock.Instant)?

    func cancel() { running?.task.cancel() }

    /// Collects a result, and begins a comparison if one is due.
    ///
    /// - Returns: a new result, the mark that the tablets must keep, and the last failure.
    mutating func state(
        for progress: StandbyProgress, of side: Side, in target: any BackupTarget, every: TimeSpan,
        now: Timestamp
    ) -> (result: StandbyProgress.Comparison?, mark: Timestamp?, problem: String) {
        var result: StandbyProgress.Comparison?
        if let ended = ending.withLock({ $0.take() }) {
            running = nil
            failure = nil
            do {
                result = try ended.get()
            } catch {
                failure = ("the comparison has failed: \(error)", .now + Self.retryPause)
            }
        }
        let last = (result ?? progress.comparison)?.beganAt ?? .zero
        let isDue = last < max(progress.wishes.comparison, now.earlier(by: every))
        // After a change of roles, the new primary's backup first has to reach the standby.
        let isInBackup = progress.through <= progress.newest
        if isDue, isInBackup, running == nil, progress.isWhole(in: side.directory.epoch),
            failure.map({ .now >= $0.until }) ?? true
        {
            let start = StandbyProgress.Comparison(
                of: progress.through,
                beganAt: max(side.directory.version, progress.wishes.comparison))
            let task = Task { [ending, client = side.client] in
                do {
                    let done = try await Self.compare(start, progress.readAt, client, target)
                    ending.withLock { $0 = .success(done) }
                } catch {
                    ending.withLock { $0 = .failure(error) }
                }
            }
            running = (task, progress.readAt)
            failure = nil
        }
        return (result, running?.mark, failure?.text ?? "")
    }

    private static func compare(
        _ start: StandbyProgress.Comparison, _ mark: Timestamp, _ client: TenonClient,
        _ target: any BackupTarget
    ) async throws -> StandbyProgress.Comparison {
        var result = start
        let directory = try await client.describeAtLeader()
        for (theirs, plan) in try await BackupState(in: target, choosing: { _ in start.version })
            .plans
        {
            guard let own = directory.keyspace(named: theirs.name) else {
                throw BackupError(.target, "the keyspace \(theirs.name) is gone meanwhile")
            }
            let differences = try await KeyspaceDifferences(
                of: own, in: client, at: mark, from: StateReader(plan, in: target))
            while try await differences.next() != nil {
                if result.differences == 0 { result.keyspace = theirs.name }
                result.differences += 1
            }
            result.records += differences.records
        }
        return result
    }
}
