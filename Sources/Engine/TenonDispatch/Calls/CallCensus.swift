internal import TenonCore

/// A summary of the unfinished calls, so that a wake visits them only if one can be due.
struct CallCensus {
    /// No call needs a visit before this time.
    private(set) var nextVisit = Instant.distantFuture
    /// The number of unanswered attempts, by link.
    private var sentCounts: [Int] = []

    /// Whether a call waits for an answer on a link.
    func awaitsAnswer(on link: Int) -> Bool { link < sentCounts.count && sentCounts[link] > 0 }

    /// Counts a call that enters a stage.
    mutating func enter(_ stage: PendingCall.Stage) {
        guard case .sent(let link) = stage else { return note(stage) }
        while link >= sentCounts.count { sentCounts.append(0) }
        sentCounts[link] += 1
    }

    /// Stops counting a call that leaves a stage.
    mutating func leave(_ stage: PendingCall.Stage) {
        guard case .sent(let link) = stage else { return }
        precondition(sentCounts[link] > 0, "an attempt ends on link \(link), which carries none")
        sentCounts[link] -= 1
    }

    /// Forgets all times. The caller then notes the deadline and the stage of each call again.
    mutating func beginVisit() { nextVisit = .distantFuture }

    /// Notes a time at which a call needs a visit.
    mutating func note(due: Instant) { nextVisit = min(nextVisit, due) }

    /// Notes the visit that a call in `stage` needs.
    mutating func note(_ stage: PendingCall.Stage) {
        switch stage {
        case .pausing(let until): note(due: until)
        case .unrouted, .leaderless: nextVisit = .zero
        case .queued, .sent: break
        }
    }
}
