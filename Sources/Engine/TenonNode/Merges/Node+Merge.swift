import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// The merges in which this node leads a tablet.
struct MergeWork {
    /// Time between two searches for merges that no message continues.
    static let searchInterval = TimeSpan.seconds(2)

    var receivers: [TabletID: MergeReceiver] = [:]
    var senders: [TabletID: MergeSender] = [:]
    var nextSearch = Instant.zero
    var oldReaders = OldReaders()
}

/// Carries messages between the directory's controller, ``MergeReceiver`` and ``MergeSender``.
extension Node {
    func handle(_ message: MergeMessage, from node: NodeID, now: Instant) {
        let plan = message.plan
        switch message.body {
        case .measure: measure(for: plan, askedBy: node, now: now)
        case .small: if prepareController() { controller.take(small: plan) }
        case .order: receive(plan, mayBegin: true, now: now)
        case .want(let position): sender(of: plan, now: now)?.want(position, by: node, now: now)
        case .page(let page, let position, let hold):
            receiver(of: plan)?.take(page, at: position, hold: hold)
        case .refuse(let obstacle): receiver(of: plan)?.giveUp(obstacle)
        case .thaw(let obstacle): thaw(plan, after: obstacle, now: now)
        case .thawed(let obstacle):
            if prepareController() { controller.take(cancelled: plan, obstacle, now: now) }
        case .frozen:
            receive(plan, mayBegin: false, now: now)
            if controller.state.isVoid(plan) { tell(.thaw(.interrupted), of: plan, to: [node]) }
        case .confirm(let generation):
            guard let tablet = led(plan.receiver), tablet.generation == generation,
                tablet.isMergeEverywhere
            else { return }
            tell(.confirmed, of: plan, to: [node])
        case .confirmed: if prepareController() { controller.take(confirmed: plan) }
        }
        wantTurn()
    }

    /// Sends a request of the directory's controller.
    func send(_ request: MergeRequest, of plan: TabletMerge) {
        switch request {
        case .measure: tell(.measure, of: plan, to: nodes(of: plan.source))
        case .order: tell(.order, of: plan, to: nodes(of: plan.receiver))
        case .thaw: tell(.thaw(.interrupted), of: plan, to: nodes(of: plan.source))
        case .confirm(let generation):
            tell(.confirm(generation), of: plan, to: nodes(of: plan.receiver))
        }
    }

    /// Takes the next step of each merge.
    func continueMerges(now: Instant) {
        renewBans(now: now)
        if now >= merges.nextSearch { searchMerges(now: now) }
        guard !merges.receivers.isEmpty || !merges.senders.isEmpty else { return }
        schedule.wantRounds()
        for (id, receiver) in merges.receivers.sorted(by: { $0.key < $1.key }) {
            if !advance(receiver, now: now) { merges.receivers[id] = nil }
        }
        for (id, sender) in merges.senders.sorted(by: { $0.key < $1.key }) {
            if !advance(sender, now: now) { merges.senders[id] = nil }
        }
    }

    /// After a recovery, the directory may not know a merge that has begun.
    private func searchMerges(now: Instant) {
        merges.nextSearch = now + MergeWork.searchInterval
        for tablet in tablets.all {
            // No event tells a replica that its disk has space to drop foreign keys now.
            if tablet.applying.first?.mergeStep != nil { tablets.touch(tablet) }
            guard let plan = tablet.machine.merge.plan, tablet.servesAsLeader else { continue }
            if !tablet.machine.merge.isFrozen {
                receive(plan, mayBegin: false, now: now)
            } else if isPlanted(.thawedByTimeout) {
                thaw(plan, after: .interrupted, now: now)
            } else {
                tell(.frozen, of: plan, to: nodes(of: plan.receiver) + [cluster.leader])
            }
        }
    }

    // MARK: The receiver

    private func receiver(of plan: TabletMerge) -> MergeReceiver? {
        merges.receivers[plan.receiver.tablet].flatMap { $0.plan == plan ? $0 : nil }
    }

    /// Begins or cancels a merge, or repeats its result.
    private func receive(_ plan: TabletMerge, mayBegin: Bool, now: Instant) {
        guard let tablet = scheduleTablet(plan.receiver.tablet), tablet.problem == nil else {
            return
        }
        guard tablet.servesAsLeader else {
            if mayBegin, tablet.machine.canBegin(plan) { tablet.shedForeignKeys() }
            return
        }
        guard !tablet.machine.merge.isPast(plan) else { return tellResult(of: plan, tablet) }
        guard merges.receivers[tablet.id] == nil else { return }
        let receiver = MergeReceiver(of: plan, in: tablet.raft.term, now: now)
        if !mayBegin { receiver.giveUp(.interrupted) }
        merges.receivers[tablet.id] = receiver
    }

    private func tellResult(of plan: TabletMerge, _ tablet: Tablet) {
        guard tablet.machine.hasCancelled(plan) else { return reportDue(of: tablet) }
        reached(.mergeCancelled)
        tell(.thaw(tablet.machine.merge.obstacle), of: plan, to: nodes(of: plan.source))
    }

    /// Returns whether the receiver has work left.
    private func advance(_ receiver: MergeReceiver, now: Instant) -> Bool {
        let plan = receiver.plan
        guard let tablet = led(plan.receiver), tablet.raft.term == receiver.term else {
            return false
        }
        guard !tablet.machine.merge.isPast(plan) else {
            tellResult(of: plan, tablet)
            return false
        }
        if let obstacle = ban(on: tablet, now: now) { receiver.giveUp(obstacle) }
        with(tablet) {
            guard let position = receiver.advance(tablet, now: now, into: &$0) else { return }
            tell(.want(position), of: plan, to: nodes(of: plan.source))
        }
        return true
    }

    // MARK: The source

    /// The size up to which an idle source removes all garbage to become small enough, in bytes.
    /// Larger amounts leave by themselves (Rule S13).
    private static let purgedBytesMax = 16 << 20

    private func measure(for plan: TabletMerge, askedBy node: NodeID, now: Instant) {
        guard let tablet = led(plan.source), tablet.machine.canBegin(plan) else { return }
        // Before logic version 5, a node knows only its own clients.
        guard logicInForce >= .combining, ban(on: tablet, now: now) == nil else { return }
        guard !tablet.isSmallEnough(for: plan) else { return tell(.small, of: plan, to: [node]) }
        let (store, machine) = (tablet.store, tablet.machine)
        guard store.hasUnpurgedHistory, machine.bytesToCopy <= Node.purgedBytesMax,
            !tablet.history.isBehind(machine.historyFloor, last: machine.lastVersion)
        else { return }
        disk.reclaiming.purgeFully([tablet])
    }

    /// Returns the sender of a plan, which may be new; nil unless this node leads the source.
    private func sender(of plan: TabletMerge, now: Instant) -> MergeSender? {
        guard let tablet = led(plan.source), !tablet.machine.merge.isPast(plan) else { return nil }
        let known = merges.senders[tablet.id]
        if known?.plan != plan || known?.term != tablet.raft.term {
            // A page takes only a small part of a memtable and of a log.
            let bytes = min(configuration.store.memtableBytesMax / 8, log.status.capacityBytes / 64)
            merges.senders[tablet.id] = MergeSender(
                of: plan, in: tablet.raft.term,
                reader: MergeReader(pageBytes: bytes, logic: tablet.proposalLogic), now: now)
        }
        return merges.senders[tablet.id]
    }

    private func thaw(_ plan: TabletMerge, after obstacle: MergeObstacle, now: Instant) {
        guard let tablet = led(plan.source) else { return }
        guard let sender = sender(of: plan, now: now) else {
            return tell(.thawed(obstacle), of: plan, to: [cluster.leader])
        }
        sender.thaw(tablet)
    }

    /// Returns whether the sender may have work left.
    private func advance(_ sender: MergeSender, now: Instant) -> Bool {
        guard let tablet = led(sender.plan.source), tablet.raft.term == sender.term,
            !sender.isForsaken(now: now)
        else { return false }
        with(tablet) {
            guard let (answer, node) = sender.advance(tablet, now: now, into: &$0) else { return }
            let refusal = ban(on: tablet, now: now).map(MergeMessage.Body.refuse)
            tell(refusal ?? answer, of: sender.plan, to: [node])
        }
        return true
    }

    // MARK: Old clients

    /// Bans merges if an old client's request relies on a border (Rule M8). Returns a refusal while
    /// a merge is under way, because the last page may be in the log already.
    func keepBorders(
        of tablet: Tablet, for body: RequestBody, of client: ClientConnection, now: Instant
    ) -> Refusal? {
        guard !client.followsMerges, OldReaders.relies(body, on: tablet.machine.bounds) else {
            return nil
        }
        merges.oldReaders.note(client.id, in: tablet.record.keyspace, now: now)
        renewBans(now: now)
        return tablet.machine.merge.plan == nil ? nil : Tablet.beingMerged
    }

    /// Sends bans to other nodes, if they can read them (Rule U1).
    func tell(bans: [MergeBan], to nodes: [NodeID]) {
        guard logicInForce >= .combining else { return }
        for node in nodes where node != id {
            for ban in bans { tell(.mergeBan(ban), to: node) }
        }
    }

    private func renewBans(now: Instant) {
        let bans = merges.oldReaders.renew(now: now) { clients[$0] != nil }
        if !bans.isEmpty { tell(bans: bans, to: cluster.directory.nodes.map(\.id)) }
    }

    private func ban(on tablet: Tablet, now: Instant) -> MergeObstacle? {
        guard merges.oldReaders.bansMerges(in: tablet.record.keyspace, now: now) else { return nil }
        return logicInForce >= .combining ? .oldClient : .oldScan
    }

    // MARK: Addresses

    /// Returns the replica of a tablet if it serves as the leader, ready to propose an entry.
    private func led(_ side: Participant) -> Tablet? {
        guard let tablet = tablets.peek(side.tablet), tablet.servesAsLeader,
            !tablet.applying.isPaused
        else { return nil }
        tablets.touch(tablet)
        (tablet.times.agreed, tablet.times.newestAcceptable) = (clock.time, clock.newestAcceptable)
        return tablet
    }

    private func nodes(of side: Participant) -> [NodeID] {
        cluster.descriptor(of: side.tablet)?.everyone.map(\.node) ?? []
    }

    private func tell(_ body: MergeMessage.Body, of plan: TabletMerge, to nodes: [NodeID]) {
        for node in nodes { tell(.merge(MergeMessage(body, of: plan)), to: node) }
        if nodes.contains(id) { wantTurn() }
    }
}
