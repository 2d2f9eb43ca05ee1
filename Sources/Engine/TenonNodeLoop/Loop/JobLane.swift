package import TenonCore
import TenonNodeSettings

/// The owner of files that a job uses.
package enum JobKey: Hashable, Sendable {
    /// The node's own files, such as its identity.
    case node
    /// The folders of a tablet's replicas and snapshots on this node.
    case tablet(TabletID)
}

extension LaneWidths {
    package subscript(lane: BackgroundJob.Lane) -> Int {
        switch lane {
        case .read: read
        case .urgent: urgent
        case .bulk: bulk
        case .service: 1
        }
    }
}

/// Decides which jobs of a lane may run. The server and the simulator both use this type.
///
/// A job begins only after all earlier jobs with one of its keys have ended. So no job fills a
/// folder again that a later job has deleted. Of the other jobs, the oldest begins first.
///
///     lane.add(job) … lane.finish(job)
///     while let job = lane.takeNext() { /* run it on a free thread */ }
package struct JobLane: Sendable {
    private let width: Int
    private var runningCount = 0
    private var runningKeys: [JobKey] = []
    /// The oldest waiting jobs, which ``takeNext()`` has passed over. A tablet has only a few jobs.
    private var passed: [BackgroundJob] = []
    private var waiting = FIFO<BackgroundJob>()

    /// - Parameter width: the number of jobs that may run at a time.
    package init(width: Int) {
        precondition(width > 0, "a lane of \(width) threads")
        self.width = width
    }

    package mutating func add(_ job: BackgroundJob) { waiting.append(job) }

    /// Removes and returns a job that may begin now; nil if there is none.
    package mutating func takeNext() -> BackgroundJob? {
        guard runningCount < width else { return nil }
        var claimed = runningKeys
        var index = 0
        while index < passed.count || !waiting.isEmpty {
            if index == passed.count { passed.append(waiting.removeFirst()) }
            let keys = passed[index].keys
            if !keys.contains(where: claimed.contains) || isPlanted(.jobOvertakesItsKey) {
                runningCount += 1
                runningKeys += keys
                return passed.remove(at: index)
            }
            reached(.jobAwaitedKey)
            claimed += keys
            index += 1
        }
        return nil
    }

    /// Notes the end of a job from ``takeNext()``.
    package mutating func finish(_ job: BackgroundJob) {
        precondition(runningCount > 0, "job \(job.id) ends, but no job runs")
        runningCount -= 1
        runningKeys.removeAll(where: job.keys.contains)
    }
}
