import TenonCore
package import TenonKV
import TenonNodeLoop
import TenonRaft
import TenonStore
package import TenonWire

/// The leader's search for values whose lifetime has ended (Rule S12).
struct ExpirySearch {
    /// The shortest time between two commands, unless more values are due than a command holds.
    static let interval = TimeSpan.milliseconds(100)
    /// The longest time between two looks at the clock. The agreed clock can step.
    static let sleepMax = TimeSpan.seconds(5)
    /// The time between two pages of the review for stray expiries.
    static let reviewInterval = TimeSpan.milliseconds(10)
    /// The same during an adoption, for which additions may wait.
    static let adoptionInterval = TimeSpan.milliseconds(1)

    var blocks: PinnedBlocks?
    var isLoading = false
    /// The last command that this replica has proposed. The next search waits until it is applied.
    var proposed = LogPosition.zero
    var notBefore = Instant.zero
    var reviewNotBefore = Instant.zero
    /// Whether the keyspace is under a legal hold, by the access rules of ``rulesVersion``.
    private(set) var isHeld = false
    /// Whether no value expires: under a hold, and in a cluster that is not the primary (Rule B9).
    private(set) var keepsDueValues = false
    private(set) var rulesVersion: Timestamp?

    /// Takes the node's access rules (Rule H1).
    mutating func follow(rules version: Timestamp, isHeld: Bool, isPrimary: Bool) {
        self.isHeld = isHeld && !isPlanted(.heldValuesExpire)
        keepsDueValues = self.isHeld || !isPrimary
        rulesVersion = version
    }
}

extension Tablet {
    /// Whether the node's access rules are new enough to show each confirmed hold.
    var knowsHolds: Bool {
        expiry.rulesVersion.map { accepts(rulesVersion: $0) } ?? false
            || isPlanted(.expiryIgnoresRulesFloor)
    }

    /// Whether a legal hold keeps the replaced values (Rule H1).
    var keepsAllHistory: Bool { expiry.isHeld && !isPlanted(.heldHistoryEnds) }

    /// The time of the next search for expired values; nil if no search is needed, or if an event
    /// will start it.
    var expiryDeadline: Instant? {
        guard machine.hasExpiryWork, servesAsLeader, !applying.isPaused, let time = times.agreed
        else { return nil }
        let search = expiry
        guard !search.isLoading,
            search.proposed.term != raft.term || search.proposed.index <= machine.appliedIndex
        else { return nil }
        let due = searchDeadline(at: time)
        guard machine.expiries.needsReview else { return due }
        return min(due ?? search.reviewNotBefore, search.reviewNotBefore)
    }

    private func searchDeadline(at time: WallTime) -> Instant? {
        guard let next = machine.nextExpiry, !expiry.keepsDueValues else { return nil }
        guard next > Timestamp(time) else { return expiry.notBefore }
        let left = next.wallTime.milliseconds - time.milliseconds + 1
        let span = min(left, UInt64(ExpirySearch.sleepMax.wholeMilliseconds))
        return max(expiry.notBefore, times.lastTurn + .milliseconds(Int(span)))
    }

    /// Proposes the deletion of the values that are due. If none is due, tidies stray expiries.
    func expireValues(now: Instant, into output: inout TabletOutput) {
        guard let deadline = expiryDeadline, deadline <= now, let time = times.agreed else {
            return
        }
        let isReview = searchDeadline(at: time).map { $0 > now } ?? true
        do throws(KVError) {
            let blocks = expiry.blocks ?? PinnedBlocks()
            let found =
                try isReview
                ? machine.strayExpiries(blocks: blocks)
                : machine.dueExpiries(at: Timestamp(time), blocks: blocks)
            switch found {
            case .needs(let read):
                expiry.blocks = blocks
                expiry.isLoading = true
                output.jobs.append((.expiryBlocks, .read, BackgroundJob.loading(read)))
            case .ready(let expiries):
                expiry.blocks = nil
                let isProposed = !expiries.isEmpty && propose(expiries)
                if isReview {
                    let isUrgent = machine.expiries.isAdopting && machine.merge.plan == nil
                    let pause =
                        isUrgent ? ExpirySearch.adoptionInterval : ExpirySearch.reviewInterval
                    expiry.reviewNotBefore = now + pause
                } else if !expiries.isEmpty, !isProposed || !machine.expiries.isSearchCut {
                    expiry.notBefore = now + ExpirySearch.interval
                }
            }
        } catch {
            rebuild(because: "\(error)", into: &output)
        }
    }

    private func propose(_ expiries: [Expiry]) -> Bool {
        guard !isPaused(expiries), let index = proposeExpiry(of: expiries) else { return false }
        expiry.proposed = LogPosition(index: index, term: raft.term)
        history.noteWrite(clock.last)
        return true
    }

    /// Proposes a command `expire`. Under a legal hold, the command only tidies (Rule H1).
    ///
    /// - Returns: nil if nothing was proposed, also if newer rules may have a hold.
    func proposeExpiry(of expiries: [Expiry]) -> LogIndex? {
        guard knowsHolds else { return nil }
        return proposeUpkeep(
            [.expire(expiries)], above: .zero, terms: LifeCycleTerms(isHeld: expiry.keepsDueValues))
    }

    /// Returns a refusal if a command could miss an older lifetime, and so make a value permanent.
    package func adoptionRefusal(of command: CheckedCommand) -> Refusal? {
        guard command.keepsLifetime, raft.role == .leader else { return nil }
        // An entry of an earlier term that is not applied yet can record an older TTL, too.
        let isBehind = machine.appliedTerm != raft.term
        guard machine.expiries.isAdopting || isBehind else { return nil }
        return Refusal(
            .unavailable, "tablet \(id) still looks for lifetimes of older releases: try again",
            retryAfterMilliseconds: 50)
    }

    /// Continues the search after a job has loaded its missing blocks.
    func resumeExpiry(with loaded: LoadedBlocks) {
        expiry.blocks?.add(loaded)
        expiry.isLoading = false
    }
}
