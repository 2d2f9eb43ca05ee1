package import TenonCore
package import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonRaft
import TenonWire

/// The elections of all replicas on a node, of which only some may be under way at once (Rule C9).
///
/// `isThere` says whether a node can be reached, directly or through a relay.
package final class Elections {
    private let loop: NodeLoop
    private let tablets: TabletTable
    private let timers: NodeConfiguration.Timers
    /// The number of tablets whose election is under way here.
    package private(set) var count = 0
    /// The tablets whose election is due, but must wait until other elections have ended.
    private var waiting = FIFO<TabletID>()
    /// The elections of the current period that have begun although their voters seemed absent.
    private var doubtful = (count: 0, until: Instant.zero)

    /// Begins without an election.
    package init(of tablets: TabletTable, _ loop: NodeLoop) {
        self.tablets = tablets
        self.loop = loop
        timers = loop.configuration.timers
    }

    /// Whether any election waits until other elections have ended.
    package var hasWaiting: Bool { !waiting.isEmpty }

    /// The number of elections that may be under way on this node. If many tablets lose their
    /// leaders at once, the other tablets wait, so that the elections end in time. The votes of
    /// simultaneous elections share a sync (Rule C9).
    package static let countMax = 128

    /// The time over which `count` groups spread their elections, if they lose their leaders
    /// together.
    package static func spread(of count: Int) -> TimeSpan { .microseconds(200 * count) }

    /// The number of tablets from which a node spreads its elections.
    private static let spreadGroupsMin = 64

    /// Spreads the elections of all groups after the node's start, or after the formation of the
    /// cluster. The order is random, and differs between the nodes.
    package func spreadAll(now: Instant) {
        guard tablets.count >= Self.spreadGroupsMin else { return }
        let span = max(timers.electionMax, Self.spread(of: tablets.count))
        for tablet in tablets.all {
            tablets.touch(tablet)
            tablet.raft.note(now: now)
            tablet.raft.deferElection(within: span)
        }
    }

    /// Whether this replica can reach enough voters to be elected. Otherwise, its election lasts
    /// until voters return, and must not keep other groups from their elections.
    private func canBeElected(_ tablet: Tablet, _ isThere: (NodeID) -> Bool) -> Bool {
        tablet.needsTicks
            && tablet.raft.membership.hasQuorum { voter in
                voter == tablet.replica
                    || tablet.node(of: voter).map(isThere) ?? false
            }
    }

    /// Whether the due timer of a replica may fire. Only an election may have to wait.
    package func mayTick(_ tablet: Tablet, now: Instant, isThere: (NodeID) -> Bool) -> Bool {
        !tablet.raft.isElectionDue || admit(tablet, now: now, isThere: isThere)
    }

    /// Whether a replica whose election is due may stand now. Otherwise, the replica waits.
    ///
    /// Overloaded nodes answer late, and seem absent. So the elections that seem hopeless have a
    /// bound of their own. Otherwise, thousands of them would keep the nodes overloaded for good.
    func admit(_ tablet: Tablet, now: Instant, isThere: (NodeID) -> Bool) -> Bool {

        // A candidate that counts may repeat its requests, because links may have been down.
        if tablet.record.keyspace.isSystem || tablet.quiet.isElecting { return true }
        let period = timers.electionMin
        guard !tablet.quiet.isQueued, count < Self.countMax else {
            if !tablet.quiet.isQueued { waiting.append(tablet.id) }
            tablet.quiet.isQueued = true
            // Reads at a follower end only in ticks, so this replica keeps a timer.
            if tablet.reads.hasWaiting { tablet.raft.deferElection(within: period) }
            return false
        }
        if canBeElected(tablet, isThere)
            || admitDoubtful(per: period, now: now)
        {
            return true
        }
        tablet.raft.deferElection(within: max(period, Self.spread(of: tablets.count)))
        return false
    }

    /// Lets the next turn visit as many waiting replicas as elections may begin.
    ///
    /// A waiting replica has no timer. With timers, thousands of replicas would ask again in every
    /// second, and their visits would leave no time for the elections.
    package func callWaiting() {
        guard !waiting.isEmpty else { return }
        var free = Self.countMax - count
        while free > 0, !waiting.isEmpty {
            let id = waiting.removeFirst()
            guard let tablet = tablets.peek(id) else { continue }
            tablet.quiet.isQueued = false
            // Most replicas have heard a leader meanwhile.
            guard tablet.raft.isElectionDue else { continue }
            tablets.touch(tablet)
            loop.wantTurn()
            free -= 1
        }
    }

    /// Updates the number of elections under way, which ``countMax`` bounds.
    ///
    /// An election still counts after the new leader has won. The count ends when the group is
    /// announced as idle, gets a request, or has had this leader for an election timeout. So new
    /// elections begin only as fast as the nodes and disks complete earlier elections.
    ///
    /// An election without a leader stops counting after two election timeouts. Replicas on
    /// reachable nodes may be unable to vote, and must not keep other groups from their elections.
    package func note(
        _ tablet: Tablet, lag: @autoclosure () -> TimeSpan, now: Instant, isThere: (NodeID) -> Bool
    ) {
        guard tablet.raft.role != .follower || tablet.quiet.hasElection else { return }
        let isCandidate = tablet.raft.role == .preCandidate || tablet.raft.role == .candidate
        let isOpen = tablet.quiet.noteCandidate(
            isCandidate && canBeElected(tablet, isThere), now: now,
            bound: timers.electionMax * 2 + lag() * 2)
        let isNewLeader = tablet.raft.isNew(now: now) && !tablet.quiet.isAnnounced
        add(tablet.quiet.setElecting(isOpen || isNewLeader))
    }

    /// Ends the election of a replica that is being removed from this node.
    package func forget(_ tablet: Tablet) {
        add(tablet.quiet.setElecting(false))
        tablet.quiet = QuietState()
    }

    /// Adds 1 for an election that has begun, and -1 for one that has ended.
    func add(_ change: Int) {
        count += change
        precondition(count >= 0, "\(count) elections under way")
    }

    /// Counts an election whose voters seem absent, unless too many have begun in this `period`.
    private func admitDoubtful(per period: TimeSpan, now: Instant) -> Bool {
        if now >= doubtful.until { doubtful = (0, now + period) }
        doubtful.count += 1
        return doubtful.count <= Self.countMax
    }

    // MARK: After the loss of a node

    /// Spares a follower its random timeout, because the leader's node is silent (Rule C1).
    ///
    /// - Parameters:
    ///   - count: the number of groups that do so together.
    ///   - isFirst: whether all better placed voters are silent, too.
    package func hasten(
        _ tablet: Tablet, among count: Int, now: Instant, isThere: (NodeID) -> Bool,
        isFirst: () -> Bool
    ) {
        guard tablet.raft.role == .follower, [.first, .remote].contains(tablet.raft.priority),
            canBeElected(tablet, isThere), isFirst()
        else { return }
        tablet.raft.note(now: now)
        tablet.raft.hastenElection(spread: Self.spread(of: count))
        tablets.touch(tablet)
        loop.wantTurn()
    }

    /// Delays the election of a group that has woken, while `count` others wait for their check.
    package func spread(_ tablet: Tablet, among count: Int) {
        tablet.raft.deferElection(within: Self.spread(of: count))
    }

    /// Tells the groups that the process of `node` has probably ended, so that voters do not wait
    /// for their election timeouts (Rule C1).
    package func processEnded(on node: NodeID, now: Instant) {
        let concerned = tablets.all.filter {
            $0.needsTicks && ($0.isLeader || $0.leaderNode == node)
        }
        // If thousands of groups held their elections at the same moment, the elections would
        // disturb each other.
        let spread = Self.spread(of: concerned.count)
        for tablet in concerned {
            tablets.touch(tablet)
            tablet.raft.peerUnreachable(node: node, now: now, spread: spread)
        }
        loop.wantTurn()
    }

    /// Stops the process if ``count`` differs from the number of tablets that have an election. An
    /// election that is counted without a tablet would delay the others for good.
    ///
    /// Runs after every turn in debug builds, and under the package trait `InvariantChecks`.
    package func checkCount() {
        #if INVARIANT_CHECKS
            let found = tablets.all.count { $0.quiet.isElecting }
            precondition(
                count == found, "\(count) elections under way, but \(found) tablets have one")
        #endif
    }
}
