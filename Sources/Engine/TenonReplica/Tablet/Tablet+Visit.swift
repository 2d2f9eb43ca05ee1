package import TenonCore
import TenonKV
package import TenonNodeLoop
package import TenonRaft
import TenonStore
import TenonWaiting
import TenonWire

/// The facts that all visits of one turn share.
package struct Turn {
    package let now: Instant
    /// The time of this node's own clock, which is used only in heartbeats.
    let wallTime: WallTime
    /// The agreed time; nil while unknown (Rule S2).
    let time: WallTime?
    let roundTrips: RoundTrips
    let slack: TimeSpan
    /// The version of the node's access rules.
    let rulesVersion: Timestamp
    /// The thousandths of a core that the node has, if they are too few; otherwise nil.
    let scarceMilliCores: Int?
    let loop: NodeLoop

    /// Collects the facts of a turn that has read its time.
    package init(
        of loop: NodeLoop, now: Instant, wallTime: WallTime, roundTrips: RoundTrips,
        slack: TimeSpan, rulesVersion: Timestamp
    ) {
        self.now = now
        self.wallTime = wallTime
        time = loop.clock.time
        self.roundTrips = roundTrips
        self.slack = slack
        self.rulesVersion = rulesVersion
        scarceMilliCores = loop.scarceMilliCores
        self.loop = loop
    }
}

/// The facts about its node that a replica reads during a visit. They can change between the
/// visits of a turn, because each replica's messages take space on the links.
package protocol HostFacts {
    /// The bytes that may wait for a link before entries stay in their tablets.
    var linkBytesMax: Int { get }
    /// Whether the node reaches any peer through a relay (Rule C8).
    var relaysAny: Bool { get }
    /// Returns the node that relays entries to `node`; nil for a direct link.
    func relay(to node: NodeID) -> NodeID?
    /// Returns the bytes of a tablet's entries that the link to `node` takes; nil for no bound.
    func freeBytes(for tablet: TabletID, to node: NodeID) -> Int?
    /// Whether a snapshot of the tablet is on its way to this node.
    func isReceivingSnapshot(of tablet: TabletID) -> Bool
    /// Whether the access rules put the keyspace under a legal hold (Rule H1).
    func isUnderHold(_ keyspace: KeyspaceID) -> Bool
    /// Whether the node's access rules let clients write (Rule B8).
    var isPrimary: Bool { get }
}

/// The part of a turn's work that a visit does.
package enum Visit {
    /// All work.
    case whole
    /// The work before ``TabletWorkers`` run: the timers and the Raft group.
    case opening
    /// The work that the workers have left.
    case closing
}

extension Tablet {
    /// Does the work that the events since the last visit have made possible.
    ///
    /// - Parameters:
    ///   - output: an empty output. It also receives the output of this turn's requests.
    ///   - mayTick: runs before a due timer of the Raft group, and says whether it may fire.
    package func visit(
        _ part: Visit, in turn: borrowing Turn, among node: some HostFacts,
        into output: inout TabletOutput, mayTick: () -> Bool
    ) {
        output.take(from: &requestOutput)
        if part != .closing { observe(turn, among: node) }

        // Most visits of a reading tablet need neither its timers nor its write path.
        if part == .whole, agenda.hasOnlyGets, !hasChores, raft.sharesHeartbeats {
            output.hasServedOnlyGets = true
            return serveGets(time: turn.time, now: turn.now, into: &output)
        }
        if part != .closing {
            if hasChores {
                runTimers(in: turn, among: node, into: &output, mayTick: mayTick)
            } else {
                skipUpkeep(now: turn.now)
            }
            beginTurn(turn, among: node, into: &output)
        }
        if part != .opening {
            finishTurn(time: turn.time, now: turn.now, into: &output)
            if isLeader { output.busyLinks = raft.nodesBehindBusyLinks }
        }
    }

    /// Takes the changes of the node since the last visit.
    private func observe(_ turn: borrowing Turn, among node: some HostFacts) {
        raft.note(turn.roundTrips, slack: turn.slack, now: turn.now)
        times.newestAcceptable = turn.loop.clock.newestAcceptable
        if expiry.rulesVersion != turn.rulesVersion {
            expiry.follow(
                rules: turn.rulesVersion, isHeld: node.isUnderHold(keyspace),
                isPrimary: node.isPrimary)
        }
    }

    /// Runs the timers of the Raft group, and the work that no event starts.
    private func runTimers(
        in turn: borrowing Turn, among node: some HostFacts, into output: inout TabletOutput,
        mayTick: () -> Bool
    ) {
        let now = turn.now
        if raft.nextDeadline <= now, needsTicks, mayTick() {
            raft.tick(now: now, wallTime: turn.wallTime)
        }
        // A scan needs time for each GiB of large tablets. Most data has three copies.
        let thirds = (turn.loop.cluster.directory.nodes.count + 2) / 3
        let tabletCount = max(
            turn.loop.cluster.directory.tablets.count, (store.space.storedBytes >> 30) * thirds)
        guard upkeepIfDue(now: now, time: turn.time, tabletCount: tabletCount, into: &output) else {
            return
        }
        continueRepair(among: node, now: now, into: &output)
        stepDownIfUntimely(latest: turn.loop.clock.agreed.latestByClocks(at: now), now: now)
    }

    /// Proposes the collected writes, starts a round for the collected reads, and takes the work
    /// that Raft returns.
    private func beginTurn(
        _ turn: borrowing Turn, among node: some HostFacts, into output: inout TabletOutput
    ) {
        let now = turn.now
        releaseGatedWrites(bytesMax: node.linkBytesMax, now: now, into: &output) {
            // A relay takes one append at a time, so its link says nothing about the follower.
            node.relay(to: $0) == nil ? node.freeBytes(for: id, to: $0) : Limits.entryBytesMax
        }
        times.lastTurn = now
        times.agreed = turn.time
        beginPace(scarceMilliCores: turn.scarceMilliCores, now: now)

        // Writes that have waited come first, so that they share the entry of this turn.
        continueTransactions(now: now, into: &output)
        if !pending.held.isEmpty { releaseHeldWrites(into: &output) }
        if isDraftDue { closeEntry(at: turn.time, into: &output) }
        startReads(now: now)

        noteLinks(of: node)
        takeReadies(now: now, into: &output)
    }

    /// Ends the tablet's turn: applies entries, answers reads, and starts the jobs that follow.
    func finishTurn(time: WallTime?, now: Instant, into output: inout TabletOutput) {
        applyCommitted(into: &output)
        if !applying.isPaused {
            serveReads(into: &output)
            continueCatchUps(into: &output)
        }
        output.replies.finish()
        if hasChores || output.hasApplied || output.lookUps > 0 {
            continueTransactions(now: now, into: &output)
        }
        if hasChores { expireValues(now: now, into: &output) }
        if trimmer.isUnfinished || canDropMore() || trimmer.haveFollowersCaughtUp(raft) {
            trim(into: &output)
        }
        // A new leader proposes writes only after it has applied its no-op. The calls above may
        // have applied the no-op.
        if isDraftDue { closeEntry(at: time, into: &output) }
        if raft.hasReady { output.wantsTurn = true }
        // The end of a transaction can continue a split, which may want another flush.
        if isFlushDue { agenda.hasChores = true }
        guard hasChores else { return }
        startStoreWork(now: now, into: &output)
        continueContentDigest(into: &output)
    }

    /// Starts a round for new gets, and answers the confirmed ones.
    private func serveGets(time: WallTime?, now: Instant, into output: inout TabletOutput) {
        times.lastTurn = now
        times.agreed = time
        skipUpkeep(now: now)
        startReads(now: now)
        while raft.hasReady { take(raft.takeReady(), into: &output) }
        serveReads(into: &output)
        // A get may have met a lock, and asked for the votes of its transaction.
        if output.lookUps > 0, machine.hasOpenTransactions {
            continueTransactions(now: now, into: &output)
            if hasWork { output.wantsTurn = true }
        }
    }
}
