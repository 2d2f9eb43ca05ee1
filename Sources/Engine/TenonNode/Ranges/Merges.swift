import TenonCore
import TenonDirectory
import TenonKV
import TenonLog
import TenonStore
import TenonWire

/// The merges in which this node leads a tablet.
///
/// Carries messages between the directory's controller, ``MergeReceiver`` and ``MergeSender``.
final class Merges: NodeComponent {
    /// Time between two searches for merges that no message continues.
    private static let searchInterval = TimeSpan.seconds(2)

    private(set) var receivers: [TabletID: MergeReceiver] = [:]
    private var senders: [TabletID: MergeSender] = [:]
    private var nextSearch = Instant.zero
    private var oldReaders = OldReaders()

    /// Handles the message of the controller, or of the other side of a merge.
    func handle(_ message: MergeMessage, from node: NodeID, now: Instant) {
        let plan = message.plan
        switch message.body {
        case .measure: measure(for: plan, askedBy: node, now: now)
        case .small: if owner.control.prepare() { owner.control.controller.take(small: plan) }
        case .order: receive(plan, mayBegin: true, now: now)
        case .want(let position): sender(of: plan, now: now)?.want(position, by: node, now: now)
        case .page(let page, let position, let hold):
            receiver(of: plan)?.take(page, at: position, hold: hold)
        case .refuse(let obstacle): receiver(of: plan)?.giveUp(obstacle)
        case .thaw(let obstacle): thaw(plan, after: obstacle, now: now)
        case .thawed(let obstacle):
            if owner.control.prepare() {
                owner.control.controller.take(cancelled: plan, obstacle, now: now)
            }
        case .frozen:
            receive(plan, mayBegin: false, now: now)
            if owner.control.controller.state.isVoid(plan) {
                tell(.thaw(.interrupted), of: plan, to: [node])
            }
        case .confirm(let generation):
            guard let tablet = led(plan.receiver), tablet.generation == generation,
                tablet.isMergeEverywhere
            else { return }
            tell(.confirmed, of: plan, to: [node])
        case .confirmed:
            if owner.control.prepare() { owner.control.controller.take(confirmed: plan) }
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
    func continueAll(now: Instant) {
        renewBans(now: now)
        if now >= nextSearch { searchMerges(now: now) }
        guard !receivers.isEmpty || !senders.isEmpty else { return }
        loop.schedule.wantRounds()
        for (id, receiver) in receivers.sorted(by: { $0.key < $1.key }) {
            if !advance(receiver, now: now) { receivers[id] = nil }
        }
        for (id, sender) in senders.sorted(by: { $0.key < $1.key }) {
            if !advance(sender, now: now) { senders[id] = nil }
        }
    }

    /// After a recovery, the directory may not know a merge that has begun.
    private func searchMerges(now: Instant) {
        nextSearch = now + Self.searchInterval
        for tablet in tablets.all {
            // No event tells a replica that its disk has space to drop foreign keys now.
            if tablet.awaitsMergeStep { tablets.touch(tablet) }
            guard let plan = tablet.mergePlan, tablet.servesAsLeader else { continue }
            if !tablet.isFrozen {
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
        receivers[plan.receiver.tablet].flatMap { $0.plan == plan ? $0 : nil }
    }

    /// Begins or cancels a merge, or repeats its result.
    private func receive(_ plan: TabletMerge, mayBegin: Bool, now: Instant) {
        guard let tablet = tablets.prepare(plan.receiver.tablet), tablet.problem == nil else {
            return
        }
        guard tablet.servesAsLeader else {
            if mayBegin, tablet.canBegin(plan) { tablet.shedForeignKeys() }
            return
        }
        guard !tablet.isPast(plan) else { return tellResult(of: plan, tablet) }
        guard receivers[tablet.id] == nil else { return }
        let receiver = MergeReceiver(of: plan, in: tablet.term, now: now)
        if !mayBegin { receiver.giveUp(.interrupted) }
        receivers[tablet.id] = receiver
    }

    private func tellResult(of plan: TabletMerge, _ tablet: Tablet) {
        guard let obstacle = tablet.cancellation(of: plan) else {
            return owner.members.reportDue(of: tablet)
        }
        reached(.mergeCancelled)
        tell(.thaw(obstacle), of: plan, to: nodes(of: plan.source))
    }

    /// Returns whether the receiver has work left.
    private func advance(_ receiver: MergeReceiver, now: Instant) -> Bool {
        let plan = receiver.plan
        guard let tablet = led(plan.receiver), tablet.term == receiver.term else {
            return false
        }
        guard !tablet.isPast(plan) else {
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

    private func measure(for plan: TabletMerge, askedBy node: NodeID, now: Instant) {
        guard let tablet = led(plan.source), tablet.canBegin(plan) else { return }
        // Before logic version 5, a node knows only its own clients.
        guard logicInForce >= .combining, ban(on: tablet, now: now) == nil else { return }
        guard !tablet.isSmallEnough(for: plan) else { return tell(.small, of: plan, to: [node]) }
        if tablet.mayShrinkByPurge { space.purgeFully([tablet]) }
    }

    /// Returns the sender of a plan, which may be new; nil unless this node leads the source.
    private func sender(of plan: TabletMerge, now: Instant) -> MergeSender? {
        guard let tablet = led(plan.source), !tablet.isPast(plan) else { return nil }
        let known = senders[tablet.id]
        if known?.plan != plan || known?.term != tablet.term {
            // A page takes only a small part of a memtable and of a log.
            let bytes = min(
                configuration.store.memtableBytesMax / 8, loop.log.status.capacityBytes / 64)
            senders[tablet.id] = MergeSender(
                of: plan, in: tablet.term,
                reader: MergeReader(pageBytes: bytes, logic: tablet.proposalLogic), now: now)
        }
        return senders[tablet.id]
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
        guard let tablet = led(sender.plan.source), tablet.term == sender.term,
            !sender.isForsaken(now: now)
        else { return false }
        with(tablet) {
            guard let (answer, node) = sender.advance(tablet, now: now, into: &$0) else { return }
            let refusal = ban(on: tablet, now: now).map(MergeMessage.Body.refuse)
            tell(refusal ?? answer, of: sender.plan, to: [node])
        }
        return true
    }

    /// Continues a page after a job has loaded its missing blocks.
    func resumeSender(of tablet: TabletID, with loaded: LoadedBlocks) {
        senders[tablet]?.resume(with: loaded)
    }

    // MARK: Old clients

    /// Records the ban of another node.
    func heard(_ ban: MergeBan, now: Instant) { oldReaders.heard(ban, now: now) }

    /// Tells all bans to a node that may have restarted.
    func tellBans(to node: NodeID, now: Instant) {
        tell(bans: oldReaders.bans(now: now), to: [node])
    }

    /// Bans merges if an old client's request relies on a border (Rule M8). Returns a refusal while
    /// a merge is under way, because the last page may be in the log already.
    func keepBorders(
        of tablet: Tablet, for body: RequestBody, of client: ClientConnection, now: Instant
    ) -> Refusal? {
        guard !client.followsMerges, OldReaders.relies(body, on: tablet.bounds) else {
            return nil
        }
        oldReaders.note(client.id, in: tablet.keyspace, now: now)
        renewBans(now: now)
        return tablet.mergePlan == nil ? nil : Tablet.beingMerged
    }

    /// Sends bans to other nodes, if they can read them (Rule U1).
    private func tell(bans: [MergeBan], to nodes: [NodeID]) {
        guard logicInForce >= .combining else { return }
        for node in nodes where node != id {
            for ban in bans { peers.tell(.mergeBan(ban), to: node) }
        }
    }

    private func renewBans(now: Instant) {
        let bans = oldReaders.renew(now: now) { gate[$0] != nil }
        if !bans.isEmpty { tell(bans: bans, to: cluster.directory.nodes.map(\.id)) }
    }

    private func ban(on tablet: Tablet, now: Instant) -> MergeObstacle? {
        guard oldReaders.bansMerges(in: tablet.keyspace, now: now) else { return nil }
        return logicInForce >= .combining ? .oldClient : .oldScan
    }

    // MARK: Addresses

    /// Returns the replica of a tablet if it serves as the leader, ready to propose an entry.
    private func led(_ side: Participant) -> Tablet? {
        guard let tablet = tablets.peek(side.tablet), tablet.servesAsLeader,
            !tablet.isInstallingSnapshot
        else { return nil }
        tablets.prepare(tablet)
        return tablet
    }

    private func nodes(of side: Participant) -> [NodeID] {
        cluster.descriptor(of: side.tablet)?.everyone.map(\.node) ?? []
    }

    private func tell(_ body: MergeMessage.Body, of plan: TabletMerge, to nodes: [NodeID]) {
        for node in nodes { peers.tell(.merge(MergeMessage(body, of: plan)), to: node) }
        if nodes.contains(id) { wantTurn() }
    }
}
