package import TenonCore
package import TenonDirectory
import TenonKV
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
import TenonPeers
package import TenonReplica
import TenonRequestGate
package import TenonStore
import TenonWire

/// The merges in which this node leads a tablet.
///
/// Carries messages between the directory's controller, ``MergeReceiver`` and ``MergeSender``.
package final class Merges {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let space: SharedSpace
    private let outputs: TabletOutputs
    private let members: MemberChanges

    /// Time between two searches for merges that no message continues.
    private static let searchInterval = TimeSpan.seconds(2)

    package private(set) var receivers: [TabletID: MergeReceiver] = [:]
    private var senders: [TabletID: MergeSender] = [:]
    private var nextSearch = Instant.zero

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ space: SharedSpace,
        _ outputs: TabletOutputs, _ members: MemberChanges
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.space = space
        self.outputs = outputs
        self.members = members
    }

    /// Handles the message of the controller, or of the other side of a merge.
    package func handle(_ message: MergeMessage, from node: NodeID, now: Instant) {
        let plan = message.plan
        switch message.body {
        case .measure: measure(for: plan, askedBy: node)

        case .order: receive(plan, mayBegin: true, now: now)
        case .want(let position): sender(of: plan, now: now)?.want(position, by: node, now: now)
        case .page(let page, let position, let hold):
            receiver(of: plan)?.take(page, at: position, hold: hold)
        case .refuse(let obstacle): receiver(of: plan)?.giveUp(obstacle)
        case .thaw(let obstacle): thaw(plan, after: obstacle, now: now)
        case .frozen: receive(plan, mayBegin: false, now: now)
        case .confirm(let generation):
            guard let tablet = led(plan.receiver), tablet.generation == generation,
                tablet.status.isMergeEverywhere
            else { return }
            tell(.confirmed, of: plan, to: [node])
        case .small, .thawed, .confirmed: break  // Only the directory's controller needs these.
        }
        loop.wantTurn()
    }

    /// Sends a request of the directory's controller.
    package func send(_ request: MergeRequest, of plan: TabletMerge) {
        switch request {
        case .measure: tell(.measure, of: plan, to: nodes(of: plan.source))
        case .order: tell(.order, of: plan, to: nodes(of: plan.receiver))
        case .thaw: tell(.thaw(.interrupted), of: plan, to: nodes(of: plan.source))
        case .confirm(let generation):
            tell(.confirm(generation), of: plan, to: nodes(of: plan.receiver))
        }
    }

    /// Tells the node of a frozen source that its merge will never finish (Rule M3).
    package func thaw(_ plan: TabletMerge, on node: NodeID) {
        tell(.thaw(.interrupted), of: plan, to: [node])
    }

    /// Takes the next step of each merge.
    package func continueAll(now: Instant) {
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
            if tablet.status.awaitsMergeStep { tablets.touch(tablet) }
            guard let (plan, isFrozen) = tablet.status.openMerge, tablet.servesAsLeader else {
                continue
            }
            if !isFrozen {
                receive(plan, mayBegin: false, now: now)
            } else if isPlanted(.thawedByTimeout) {
                thaw(plan, after: .interrupted, now: now)
            } else {
                tell(.frozen, of: plan, to: nodes(of: plan.receiver) + [loop.cluster.leader])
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
            if mayBegin, tablet.status.standing(of: plan) == .canBegin {
                tablet.perform(.range(.shedForeignKeys))
            }
            return
        }
        guard !tablet.status.standing(of: plan).isPast else { return tellResult(of: plan, tablet) }
        guard receivers[tablet.id] == nil else { return }
        let receiver = MergeReceiver(of: plan, in: tablet.term, now: now)
        if !mayBegin { receiver.giveUp(.interrupted) }
        receivers[tablet.id] = receiver
    }

    private func tellResult(of plan: TabletMerge, _ tablet: Tablet) {
        guard case .past(let obstacle?) = tablet.status.standing(of: plan) else {
            return members.reportDue(of: tablet)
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
        guard !tablet.status.standing(of: plan).isPast else {
            tellResult(of: plan, tablet)
            return false
        }
        outputs.with(tablet) {
            guard let position = receiver.advance(tablet, now: now, into: &$0) else { return }
            tell(.want(position), of: plan, to: nodes(of: plan.source))
        }
        return true
    }

    // MARK: The source

    private func measure(for plan: TabletMerge, askedBy node: NodeID) {
        guard let tablet = led(plan.source), tablet.status.standing(of: plan) == .canBegin else {
            return
        }
        switch tablet.status.size(for: plan) {
        case .small: tell(.small, of: plan, to: [node])
        case .purgeable: space.purgeFully([tablet])
        case .large: break
        }
    }

    /// Returns the sender of a plan, which may be new; nil unless this node leads the source.
    private func sender(of plan: TabletMerge, now: Instant) -> MergeSender? {
        guard let tablet = led(plan.source), !tablet.status.standing(of: plan).isPast else {
            return nil
        }
        let known = senders[tablet.id]
        if known?.plan != plan || known?.term != tablet.term {
            // A page takes only a small part of a memtable and of a log.
            let bytes = min(
                loop.configuration.store.memtableBytesMax / 8, loop.log.status.capacityBytes / 64)
            senders[tablet.id] = MergeSender(
                of: plan, in: tablet.term, reader: MergeReader(pageBytes: bytes), now: now)
        }
        return senders[tablet.id]
    }

    private func thaw(_ plan: TabletMerge, after obstacle: MergeObstacle, now: Instant) {
        guard let tablet = led(plan.source) else { return }
        guard let sender = sender(of: plan, now: now) else {
            return tell(.thawed(obstacle), of: plan, to: [loop.cluster.leader])
        }
        sender.thaw(tablet)
    }

    /// Returns whether the sender may have work left.
    private func advance(_ sender: MergeSender, now: Instant) -> Bool {
        guard let tablet = led(sender.plan.source), tablet.term == sender.term,
            !sender.isForsaken(now: now)
        else { return false }
        outputs.with(tablet) {
            guard let (answer, node) = sender.advance(tablet, now: now, into: &$0) else { return }
            tell(answer, of: sender.plan, to: [node])
        }
        return true
    }

    /// Continues a page after a job has loaded its missing blocks.
    package func resumeSender(of tablet: TabletID, with loaded: LoadedBlocks) {
        senders[tablet]?.resume(with: loaded)
    }

    // MARK: Addresses

    /// Returns the replica of a tablet if it serves as the leader, ready to propose an entry.
    private func led(_ side: Participant) -> Tablet? {
        guard let tablet = tablets.peek(side.tablet), tablet.servesAsLeader,
            !tablet.status.isInstallingSnapshot
        else { return nil }
        tablets.prepare(tablet)
        return tablet
    }

    private func nodes(of side: Participant) -> [NodeID] {
        loop.cluster.descriptor(of: side.tablet)?.everyone.map(\.node) ?? []
    }

    private func tell(_ body: MergeMessage.Body, of plan: TabletMerge, to nodes: [NodeID]) {
        for node in nodes { peers.tell(.merge(MergeMessage(body, of: plan)), to: node) }
        if nodes.contains(loop.id) { loop.wantTurn() }
    }
}
