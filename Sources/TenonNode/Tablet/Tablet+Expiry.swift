import TenonCore
import TenonKV
import TenonRaft
import TenonStore

/// The leader's search for values whose lifetime has ended (Rule S12).
struct ExpirySearch {
    /// The shortest time between two commands, unless more values are due than a command holds.
    static let interval = TimeSpan.milliseconds(100)
    /// The longest time between two looks at the clock. The agreed clock can step.
    static let sleepMax = TimeSpan.seconds(5)

    var blocks: PinnedBlocks?
    var isLoading = false
    /// The last command that this replica has proposed. The next search waits until it is applied.
    var proposed = LogPosition.zero
    var notBefore = Instant.zero
}

extension Tablet {
    /// The time of the next search for expired values; nil if no search is needed, or if an event
    /// will start it.
    var expiryDeadline: Instant? {
        guard let next = machine.nextExpiry, servesAsLeader, !applying.isPaused else { return nil }
        let search = pending.expiry
        guard !search.isLoading, let time = times.agreed,
            search.proposed.term != raft.term || search.proposed.index <= machine.appliedIndex
        else { return nil }
        guard next > Timestamp(time) else { return search.notBefore }
        let left = next.wallTime.milliseconds - time.milliseconds + 1
        let span = min(left, UInt64(ExpirySearch.sleepMax.wholeMilliseconds))
        return max(search.notBefore, times.lastTurn + .milliseconds(Int(span)))
    }

    /// Proposes the deletion of the values that are due.
    func expireValues(now: Instant, into output: inout TabletOutput) {
        guard let deadline = expiryDeadline, deadline <= now, let time = times.agreed else {
            return
        }
        do throws(KVError) {
            let blocks = pending.expiry.blocks ?? PinnedBlocks()
            switch try machine.dueExpiries(at: Timestamp(time), blocks: blocks) {
            case .needs(let read):
                (pending.expiry.blocks, pending.expiry.isLoading) = (blocks, true)
                output.jobs.append((.expiryBlocks, .read, BackgroundJob.loading(read)))
            case .ready(let due):
                pending.expiry.blocks = nil
                if !due.isEmpty { propose(due, now: now) }
            }
        } catch {
            rebuild(because: "\(error)", into: &output)
        }
    }

    private func propose(_ due: [Expiry], now: Instant) {
        pending.expiry.notBefore = now + ExpirySearch.interval
        guard let index = proposeUpkeep(.expire(due)) else { return }
        pending.expiry.proposed = LogPosition(index: index, term: raft.term)
        history.noteWrite(clock.last)
        if due.count == Expiry.countMax { pending.expiry.notBefore = now }
    }

    /// Continues the search after a job has loaded its missing blocks.
    func resumeExpiry(with loaded: LoadedBlocks) {
        pending.expiry.blocks?.add(loaded)
        pending.expiry.isLoading = false
    }
}
