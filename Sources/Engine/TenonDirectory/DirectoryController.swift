package import TenonCore
package import TenonPlacement
package import TenonWire

/// Brings the cluster towards the state that the directory describes. The node that leads tablet 1
/// runs the controller.
///
/// The controller records the reports of tablet leaders, creates and removes tablets, and follows
/// the planner's steps. All durable state is in the directory, so a new leader starts with an empty
/// controller. The node calls these methods:
///
///     controller.lead(in: term)                       // at each turn, while this node leads
///     controller.read(changes, through: index)        // after each change of tablet 1
///     controller.take(report, knowing: version)       // as messages arrive
///     if controller.stateIndex >= lastWrite {
///         for step in controller.nextSteps(…) { … }   // propose changes, send messages
///     }
package struct DirectoryController {
    /// Time between two rounds.
    static let interval = TimeSpan.milliseconds(100)
    /// The time between two rounds for each tablet, if there are thousands. A round takes a tenth
    /// of this time, and must leave the event loop free for the tablets themselves.
    private static let intervalPerTablet = TimeSpan.microseconds(50)
    /// With this many tablets, a round takes milliseconds. The controller then skips rounds as soon
    /// as its inputs do not change.
    private static let manyTablets = 256
    /// The longest time between two rounds, even if no input changes. Some steps depend on time
    /// alone.
    private static let quietInterval = TimeSpan.seconds(10)
    /// The same with fewer than ``manyTablets``.
    private static let shortQuietInterval = TimeSpan.seconds(1)
    /// The time after a change for which a small cluster skips no round. The short waits of the
    /// planner end within this time.
    private static let watchSpan = TimeSpan.seconds(10)

    /// The content of tablet 1 as this node last read it.
    package private(set) var state = DirectoryState()
    /// The last entry of tablet 1 that ``state`` contains.
    package private(set) var stateIndex = LogIndex.zero
    /// The state of the nodes, from this node's ``FailureDetector``.
    private(set) var findings: [NodeID: FailureDetector.Finding] = [:]
    /// The time of the cluster at the last ``findings``.
    private(set) var time: WallTime?
    /// For each leaving node without replicas, the version of the directory that it knew then.
    private var vacated: [NodeID: Timestamp] = [:]
    /// The entry of the last change that this controller proposed in ``term``. The next change
    /// waits until this entry is applied.
    private var proposedIndex = LogIndex.zero
    /// The latest term in which this node led the directory.
    private var term = Term.zero
    /// The earliest time of the next round.
    package private(set) var nextRound = Instant.zero
    /// Whether the inputs changed since the last round, or the last round returned steps.
    var hasNews = true
    /// The last round with changed inputs or with steps.
    var lastChange = Instant.zero
    /// The nodes that answered at the last round.
    private var alive: [NodeID] = []
    /// The start of the last round.
    private(set) var lastRound = Instant.zero
    /// The time of the last round that was not shortened for elections.
    private var lastPlan = Instant.zero
    /// The planner's recent moves, which limit new moves.
    var moves = MoveHistory()
    /// The requests of leaders to split tablets that are too large. The controller decides on all
    /// requests in the same round, and then forgets them.
    var splitRequests: [TabletID: SplitRequest] = [:]
    var sizeSplits = SizeSplits()
    var merges = MergeNews()
    var starts = TabletStarts()
    var obstacles = ObstacleBook()
    /// The space of the nodes and the sizes of the tablets.
    private(set) var measures = PlacementFacts()
    /// The newest report of each tablet's leader. The records of the directory do not name leaders.
    private(set) var reports: [TabletID: TabletDescriptor] = [:]
    /// For each tablet, the version of the directory that its leader knew at its last report.
    private var reportedKnowing: [TabletID: Timestamp] = [:]
    /// The localities that nodes reported.
    private var localities: [NodeID: String] = [:]
    /// The addresses with which the answering nodes were started.
    private(set) var addresses: [NodeID: String] = [:]
    /// The further addresses that nodes reported.
    private(set) var otherAddresses: [NodeID: [String]] = [:]
    /// The cluster versions that nodes reported as saved in their data folders (Rule U1).
    private(set) var folders: [NodeID: ClusterVersion] = [:]
    /// Replicas that their nodes reported as removed.
    private(set) var removed: Set<Member.OfTablet> = []

    package init() {}

    // MARK: Leadership

    /// Notes that this node leads the directory in `newTerm`.
    ///
    /// In a new term, the controller forgets the change that it proposed before. Another leader's
    /// entry may have replaced this change, so the controller must not wait for it.
    package mutating func lead(in newTerm: Term) {
        guard term != newTerm else { return }
        forget()
        term = newTerm
    }

    /// Forgets all reports, requests and recent moves. The node calls this method when it no longer
    /// leads the directory.
    package mutating func forget() {
        reports = [:]
        reportedKnowing = [:]
        localities = [:]
        addresses = [:]
        otherAddresses = [:]
        folders = [:]
        vacated = [:]
        removed = []
        proposedIndex = .zero
        moves = MoveHistory()
        merges = MergeNews()
        (starts, obstacles) = (TabletStarts(), ObstacleBook())
        splitRequests = [:]
        sizeSplits = SizeSplits()
        hasNews = true
    }

    /// Forgets the space of the nodes and the sizes of the tablets, because another node leads.
    ///
    /// Nodes report everything to a new leader, but not to the same node in a new term.
    package mutating func forgetMeasures() { measures = PlacementFacts() }

    // MARK: Inputs

    /// Replaces ``state`` by the content of tablet 1 after the entry `index`.
    package mutating func read(_ content: DirectoryState, through index: LogIndex) {
        noteRead(through: index, after: exchange(&state, with: content).merges)
        hasNews = true
    }

    /// Applies the changes of tablet 1 up to the entry `index` to ``state``.
    ///
    /// - Returns: the change of the directory; nil if a record is malformed. ``state`` is then
    ///   empty.
    package mutating func read(_ changes: ChangedRecords, through index: LogIndex)
        -> DirectoryDelta?
    {
        let merges = state.merges
        guard let delta = try? state.apply(changes) else {
            state = DirectoryState()
            return nil
        }
        noteRead(through: index, after: merges)
        if changes.concernsController { hasNews = true }
        return delta
    }

    private mutating func noteRead(through index: LogIndex, after merges: [MergeRecord]) {
        precondition(
            index >= stateIndex,
            "the directory after entry \(index) replaces the one after entry \(stateIndex)")
        for record in merges where state.version(of: .merge(record.plan.source.tablet)) == nil {
            if record.isConfirmed { forgetReports(of: record.plan.source.tablet) }
        }
        stateIndex = index
    }

    private mutating func forgetReports(of id: TabletID) {
        (reports[id], reportedKnowing[id]) = (nil, nil)
        removed = removed.filter { $0.tablet != id }
    }

    /// Takes a tablet's report from its leader.
    ///
    /// - Parameter version: the version of the directory that the tablet's leader knew.
    package mutating func take(_ report: TabletDescriptor, knowing version: Timestamp) {
        if version > reportedKnowing[report.id] ?? .zero {
            reportedKnowing[report.id] = version
            if state.directory.hasLeavingNode { hasNews = true }
        }
        if let known = reports[report.id], known == report || known.isNewer(than: report) {
            return
        }
        // Clients cannot use either tablet of a split until the directory has recorded both.
        if reports[report.id]?.generation != report.generation,
            state.splits.contains(where: { $0.tablet == report.id && isDone($0, by: report) })
        {
            nextRound = .zero
        }
        reports[report.id] = report
        hasNews = true
    }

    /// Takes the state of the nodes, and the time of the cluster if it is known.
    package mutating func take(_ new: [NodeID: FailureDetector.Finding], at time: WallTime?) {
        self.time = time
        guard new != findings else { return }
        if new.mapValues(\.troubles) != findings.mapValues(\.troubles) { hasNews = true }
        (findings, lastChange) = (new, lastRound)
    }

    /// Takes a node's space, the sizes of its tablets, and the progress of their copies.
    package mutating func take(_ report: CopyReport, from node: NodeID, now: Instant) {
        let grows = report.spaceBytes ?? 0 > measures.spaces[node] ?? 0
        if grows, !moves.obstacles.isEmpty { hasNews = true }
        if report.sizes.contains(where: { measures.sizes[$0.tablet] == nil }) { hasNews = true }
        measures.take(report, from: node, in: state)
        moves.progress.take(
            advancing: report.advancing.filter { state.tablet($0) != nil },
            unreached: report.unreached, now: now)
    }

    /// Notes that a leaving node has no working replica, and creates no learner (Rule R5).
    package mutating func note(vacated node: NodeID, knowing version: Timestamp) {
        if vacated.updateValue(version, forKey: node) != version { hasNews = true }
    }

    /// Notes that a node has returned, but is still behind. It gets no leaderships for a while.
    package mutating func note(catchingUp node: NodeID, now: Instant) {
        moves.note(catchingUp: node, now: now)
    }

    /// Takes the locality that a node was started with.
    package mutating func take(locality: String, of node: NodeID) {
        guard localities[node] != locality else { return }
        localities[node] = locality
        hasNews = true
    }

    /// Takes the address that a node was started with; nil if the address is unknown now.
    package mutating func take(address: String?, of node: NodeID) {
        guard addresses[node] != address else { return }
        addresses[node] = address
        hasNews = true
    }

    /// Takes the addresses after the first that a node was started with.
    package mutating func take(otherAddresses list: [String], of node: NodeID) {
        if otherAddresses.updateValue(list, forKey: node) != list { hasNews = true }
    }

    /// Notes that the data folder of a node names a cluster version.
    package mutating func note(saved version: ClusterVersion, on node: NodeID) {
        guard folders[node] != version else { return }
        folders[node] = version
        hasNews = true
    }

    /// Notes that a node has removed its replica of a tablet.
    package mutating func note(
        removed replica: ReplicaID, of tablet: TabletID, on node: NodeID
    ) {
        hasNews = true
        removed.insert(
            Member.OfTablet(tablet: tablet, member: Member(replica: replica, node: node)))
    }

    /// Notes the entry that contains the last change; nil if the change could not be proposed.
    package mutating func proposed(at index: LogIndex?) {
        guard let index else { return }
        precondition(
            index > proposedIndex,
            "a change was proposed in entry \(index), after one in entry \(proposedIndex)")
        proposedIndex = index
    }

    // MARK: Answers

    /// Whether the last change of this controller is applied, so that another change may follow.
    package func mayChange(applied: LogIndex) -> Bool { proposedIndex <= applied }

    /// Returns the leader that a tablet's last report named; nil without a report.
    package func reportedLeader(of tablet: TabletID) -> NodeID? { reports[tablet]?.leader }

    /// Returns the number of a tablet's recorded configuration, if the replica is not a member and
    /// will not become a member. Returns nil otherwise.
    ///
    /// If the tablet was deleted, the result is ``Generation/last``.
    package func configurationNumber(without replica: ReplicaID, in id: TabletID) -> Generation? {
        guard let numbers = state.numbers,
            // The new tablet of a split has members before the directory records the tablet.
            !state.splits.contains(where: { $0.newTablet == id }),
            // The replicas of a merged tablet may still be needed (Rule M6).
            !state.merges.contains(where: { $0.retired?.id == id && !$0.isConfirmed })
        else { return nil }
        guard let tablet = state.tablet(id) else {
            return id < numbers.tablet ? .last : nil
        }
        guard !tablet.isJoint, replica < tablet.nextReplica,
            !tablet.everyone.contains(where: { $0.replica == replica })
        else { return nil }
        return tablet.configuration
    }

    // MARK: Rounds

    /// Whether nothing has changed for a while, so that no round is urgent.
    package var isCalm: Bool { !hasNews && lastRound >= lastChange + Self.watchSpan }

    /// Starts a round and returns true. Returns false if nothing has changed since a recent round.
    mutating func beginRound(isAlive: (NodeID) -> Bool, now: Instant) -> Bool {
        nextRound = now + max(Self.interval, Self.intervalPerTablet * state.directory.tablets.count)
        // The links to a paused or cut node stay open, so the planner does not miss it.
        for node in state.directory.nodes where findings[node.id]?.isFallingBehind == true {
            moves.note(catchingUp: node.id, now: now)
        }
        let alive = state.directory.nodes.map(\.id).filter(isAlive)
        if hasNews || alive != self.alive {
            lastChange = now
        } else if state.directory.tablets.count >= Self.manyTablets {
            guard now >= lastRound + Self.quietInterval else { return false }
        } else if isCalm {
            guard now >= lastRound + Self.shortQuietInterval else { return false }
        }
        hasNews = false
        self.alive = alive
        lastRound = now
        return true
    }

    /// Whether this round plans. While elections wait, plans are ``quietInterval`` apart.
    ///
    /// A plan visits all tablets. It would take time from the elections, whose results soon make
    /// the plan obsolete.
    mutating func beginPlan(areElectionsWaiting: Bool, now: Instant) -> Bool {
        guard !areElectionsWaiting || now >= lastPlan + DirectoryController.quietInterval else {
            hasNews = true
            return false
        }
        lastPlan = now
        return true
    }

    /// Whether a node answered at the start of this round.
    func isAlive(_ node: NodeID) -> Bool { alive.contains(node) }

    /// Whether a leaving node has left: no tablet has or needs a replica on the node.
    ///
    /// The records alone do not prove this, because a leader may not have reported an earlier
    /// change of members. So every tablet's leader must have reported after it learned that the
    /// node is leaving. A deposed leader can report old members, so a running node must agree.
    func hasLeft(_ node: NodeID) -> Bool {
        guard let since = state.version(of: .node(node)) else { return false }
        let isRunning = isAlive(node) && findings[node]?.isHeard == true
        if isRunning, vacated[node] ?? .zero < since, !isPlanted(.removalTrustsRecords) {
            return false
        }
        return state.directory.tablets.allSatisfy { tablet in
            let isConfirmed =
                tablet.voters.isEmpty || isDropped(tablet)
                || reportedKnowing[tablet.id] ?? .zero >= since
            return isConfirmed && !tablet.isOn(node)
        }
    }

    /// Returns the locality that a node reported, if its record has another one.
    func newLocality(of node: Directory.Node) -> String? {
        localities[node.id].flatMap { $0 == node.locality ? nil : $0 }
    }

    func isDropped(_ tablet: TabletDescriptor) -> Bool {
        !state.directory.drops.isEmpty
            && state.directory.keyspace(tablet.keyspace)?.isDropped == true
    }

    /// Whether a replica no longer exists: its node has reported the removal, or the node's record
    /// is deleted.
    func isRemoved(_ member: Member, of tablet: TabletID) -> Bool {
        state.directory.node(member.node) == nil || hasReportedRemoval(member, of: tablet)
    }

    /// Whether the node of a replica has reported its removal. Nodes do not report whether the
    /// removed replica was a witness.
    func hasReportedRemoval(_ member: Member, of tablet: TabletID) -> Bool {
        removed.contains(
            Member.OfTablet(
                tablet: tablet, member: Member(replica: member.replica, node: member.node)))
    }
}

extension Member {
    /// A replica, identified across tablets. Replica numbers are unique only within a tablet.
    struct OfTablet: Hashable, Sendable {
        var tablet: TabletID
        var member: Member
    }
}

extension TabletDescriptor {
    /// All members that have a replica or should get one.
    package var everyone: [Member] {
        var all = voters
        for member in learners + target + targetLearners where !all.contains(member) {
            all.append(member)
        }
        return all
    }

    /// Whether the tablet has the members that it should have.
    package var isSettled: Bool { target.isEmpty && learners == targetLearners && !isJoint }

    /// Whether the node has a replica of the tablet, or should get one.
    package func isOn(_ node: NodeID) -> Bool { everyone.contains { $0.node == node } }
}
