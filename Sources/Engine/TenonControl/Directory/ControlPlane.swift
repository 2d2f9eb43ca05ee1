package import TenonCore
import TenonDataDirectory
import TenonDirectory
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWaiting
import TenonWire

/// The control plane on the node that leads tablet 1. The node carries out the steps of
/// ``DirectoryController`` as log entries and messages.
package final class ControlPlane {
    private let loop: NodeLoop
    private let configuration: NodeConfiguration
    private let cluster: ClusterView
    private let clock: NodeClock
    private let peers: Peers
    private let gate: RequestGate
    private let access: AccessCheck
    private let tablets: TabletTable
    private let elections: Elections
    private let merges: Merges
    private let replica: DirectoryReplica
    private let rules: RulesSpread
    private let health: NodeHealth
    private let keys: NodeKeys

    /// The scheduled comparison of replicas; nil until this node has led the directory.
    private var schedule: ComparisonSchedule?

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ tablets: TabletTable,
        _ elections: Elections, _ merges: Merges, _ replica: DirectoryReplica, _ rules: RulesSpread,
        _ health: NodeHealth, _ keys: NodeKeys
    ) {
        self.loop = loop
        configuration = loop.configuration
        cluster = loop.cluster
        clock = loop.clock
        self.peers = peers
        self.gate = gate
        access = gate.access
        self.tablets = tablets
        self.elections = elections
        self.merges = merges
        self.replica = replica
        self.rules = rules
        self.health = health
        self.keys = keys
    }

    /// Passes a report of a node to the controller, if this node leads the directory.
    package func take(_ message: ClusterMessage, from node: NodeID, now: Instant) {
        guard isBelieved(message, from: node, now: now), replica.prepare() else { return }
        switch message {
        case .report(let reports, let version):
            for report in reports { replica.controller.take(report, knowing: version) }
        case .load(let report):
            replica.controller.take(
                report, from: node, threshold: configuration.balanceAboveRate,
                patience: configuration.balancePatience, now: now)
        case .copies(let report): replica.controller.take(report, from: node, now: now)
        case .vacated(let version): replica.controller.note(vacated: node, knowing: version)
        case .catchingUp: replica.controller.note(catchingUp: node, now: now)
        case .locality(let text): replica.controller.take(locality: text, of: node)
        case .otherAddresses(let list): replica.controller.take(otherAddresses: list, of: node)
        case .logicSaved(let version): replica.controller.note(saved: version, on: node)
        case .requestSplit(let request): replica.controller.take(request)
        case .replicaRemoved(let tablet, let removed):
            replica.controller.note(removed: removed, of: tablet, on: node)
        default: break  // The router passes only reports.
        }
    }

    private func isBelieved(_ message: ClusterMessage, from node: NodeID, now: Instant) -> Bool {
        switch message {
        // A copy of a folder at an unknown address must not draw its peers there (Rule I2).
        case .otherAddresses:
            cluster.hasLiveDirectory && (node == loop.id || peers.isFresh(node, now: now))
        case .logicSaved(let version): configuration.clusterVersions.contains(version)
        default: true
        }
    }

    /// Passes the progress of a merge to the controller, if this node leads the directory.
    package func take(_ message: MergeMessage, from node: NodeID, now: Instant) {
        let plan = message.plan
        switch message.body {
        case .small: if replica.prepare() { replica.controller.take(small: plan) }
        case .thawed(let obstacle):
            if replica.prepare() { replica.controller.take(cancelled: plan, obstacle, now: now) }
        case .confirmed: if replica.prepare() { replica.controller.take(confirmed: plan) }
        case .frozen: if replica.controller.state.isVoid(plan) { merges.thaw(plan, on: node) }
        case .measure, .order, .want, .page, .refuse, .thaw, .confirm: break
        }
    }

    /// Takes the answer to a question of the scheduled comparison (Rule S5).
    package func take(_ answer: ComparisonMessage, now: Instant) {
        schedule?.heard(answer, at: clock.eventTime, now: now)
    }

    /// Tells a replica that it was removed, if this node leads the directory, and its records prove
    /// the removal (Rule C4).
    package func answerMembership(of member: Member, in id: TabletID, newest: Generation) {
        guard let directory = replica.led, replica.isRead(directory),
            let absent = replica.controller.configurationNumber(without: member.replica, in: id),
            absent >= newest || isPlanted(.removalUnproved)
        else { return }
        peers.tell(.removeReplica(id, member.replica, provedBy: absent), to: member.node)
    }

    // MARK: Rounds

    /// Runs the controller if this node leads tablet 1, and ends its work when the leadership ends.
    package func runRound(now: Instant) {
        if let tablet = replica.led, tablet.isLeader {
            replica.controller.lead(in: tablet.term)
            cluster.leader = loop.id
            run(on: tablet, now: now)
        } else if cluster.leader == loop.id {
            cluster.leader = NodeID(0)
            replica.controller.forget()
        }
    }

    /// Announces the directory's version and runs a round of the controller, each if its time has
    /// come.
    private func run(on tablet: Tablet, now: Instant) {
        if cluster.isAnnouncementDue(now: now) {
            let version = cluster.directory.version
            peers.sendToAll(.cluster(.directoryVersion(version)))
            peers.followLogic()
        }
        // Many turns come here, and a call of a method would copy the whole controller.
        guard now >= replica.controller.nextRound, replica.isRead(tablet) else { return }
        if replica.controller.mayChange(applied: tablet.appliedIndex),
            let change = rules.nextChange()
                ?? continueComparisons(leading: tablet, now: now)
        {
            write(change, to: tablet)
        }
        if now >= replica.controller.nextRound, cluster.hasLiveDirectory {
            for node in cluster.directory.nodes {
                replica.controller.take(
                    address: cluster.addresses.confirmedAddress(of: node.id), of: node.id)
            }
        }
        replica.controller.take(health.findings(now: now), at: clock.time)
        // Founders refuse peers with an older program, so all of them know this version.
        var founding = cluster.directory
        founding.logic = ClusterLogic(peers.identity.clusterVersion)
        founding.encryption = keys.plan
        let steps = replica.controller.nextSteps(
            applied: tablet.appliedIndex, isAlive: peers.isAnswering, lost: peers.identity.lost,
            founding: founding, areElectionsWaiting: elections.hasWaiting, now: now)
        for step in steps { carryOut(step, on: tablet) }
    }

    /// Sends the next question of the scheduled comparison. Returns the change that stores its
    /// progress, if due.
    private func continueComparisons(leading tablet: Tablet, now: Instant) -> DirectoryChange? {
        guard cluster.hasLiveDirectory, let time = clock.time else { return nil }
        let directory = replica.controller.state.directory
        if schedule?.term != tablet.term {
            schedule = ComparisonSchedule(
                continuing: directory.comparison, interval: configuration.comparisonInterval,
                term: tablet.term, now: now)
        }
        let step = schedule?.step(in: directory, at: time, now: now)
        if let (asked, ticket) = step?.question {
            let question = ComparisonMessage(tablet: asked.id, ticket: ticket)
            for voter in asked.voters { peers.tell(.comparison(question), to: voter.node) }
        }
        return step?.record.map { replica.controller.state.change(storing: $0) }
    }

    private func carryOut(_ step: DirectoryController.Step, on directory: Tablet) {
        switch step {
        case .write(let change): write(change, to: directory)
        case .split(let order, let nodes):
            for node in nodes { peers.tell(.splitTablet(order), to: node) }
        case .merge(let request, let plan): merges.send(request, of: plan)
        case .createReplicas(let tablet): requestFirstReplicas(of: tablet)
        case .removeReplica(let member, let tablet):
            guard !replica.controller.state.isAwaitedByBackup(tablet, at: clock.eventTime) else {
                return
            }
            peers.tell(.removeReplica(tablet, member.replica, provedBy: .last), to: member.node)
        case .changeMembers(let tablet, let leader):
            peers.tell(
                .setMembers(
                    tablet.id, target: tablet.target, learners: tablet.targetLearners,
                    tablet.targetAcknowledgement),
                to: leader)
        case .transferLeadership(let tablet, let node, let leader):
            peers.tell(.setLeader(tablet, node), to: leader)
        }
    }

    /// Proposes a change of the directory. The change takes effect when its entry is applied.
    private func write(_ change: DirectoryChange, to tablet: Tablet) {
        tablets.touch(tablet)
        replica.controller.proposed(at: tablet.propose(change, at: clock.time))
        loop.wantTurn()
    }

    private func requestFirstReplicas(of tablet: TabletDescriptor) {
        do throws(DecodingError) {
            let membership = try Membership(
                incoming: tablet.target, acknowledgement: tablet.targetAcknowledgement)
            for member in tablet.target {
                let record = ReplicaRecord(
                    tablet: tablet.id, replica: member.replica, keyspace: tablet.keyspace,
                    generation: tablet.generation, lower: tablet.lower, upper: tablet.upper,
                    membership: membership, isWitness: member.isWitness)
                peers.tell(.createReplica(record, provedBy: .none), to: member.node)
            }
        } catch {
            loop.notice(
                .error, .replicaFailed, tablet: tablet.id,
                "tablet \(tablet.id) cannot be made: \(error)")
        }
    }

    // MARK: Orders of operators

    /// Carries out an order, or refuses it. A dry run takes the same way, up to the commit (Rule P3).
    func direct(
        _ order: DirectoryOrder, isDryRun: Bool, on tablet: Tablet, _ waiter: RequestWaiter
    ) {
        do throws(Refusal) {
            if let refusal = replica.refusalUnlessLed(tablet) { throw refusal }
            guard replica.controller.mayChange(applied: tablet.appliedIndex), let time = clock.time,
                rules.urgentChange() == nil
            else {
                throw DirectoryReplica.directoryMoves
            }
            if let refusal = replica.controller.refusal(ofRepeated: order, now: waiter.arrivedAt) {
                throw refusal
            }
            try access.copy.requireNoAssumedHold(against: order, in: cluster.directory)
            try replica.controller.state.requireRole(
                for: order, by: waiter.client.caller.credential)
            var change = try replica.controller.state.change(
                for: order, by: waiter.client.caller.credential.holder, at: time,
                isAlive: peers.isAnswering, programs: peers.program,
                losses: replica.controller.losses(
                    of: peers.identity.lost, abandoned: cluster.abandonedTablets),
                facts: replica.controller.facts, epoch: peers.identity.epoch)
            guard !change.isEmpty else { return gate.answer(waiter, .done) }
            let second = try replica.controller.state.useApproval(
                of: order, by: waiter.client.caller.credential, at: time, in: &change)
            if isDryRun, !isPlanted(.dryRunCommits) {
                _ = try command(of: change)
                return gate.answer(waiter, .done)
            }
            var waiter = waiter
            if !order.isRoutine { access.noteCommand(.direct(order), by: waiter.client.caller) }
            if access.audit.isEnabled, !order.isRoutine {
                let event = access.event(for: .direct(order), by: waiter.client.caller)
                if !change.record(event, under: loop.generator.next()) {
                    waiter.followUp = FollowUp(event, in: access.audit)
                }
                if let second {
                    var use = event
                    use.verb = "approval use"
                    use.detail = "of \(second) for \(event.verb)"
                    _ = change.record(use, under: loop.generator.next())
                }
            }
            tablet.submit(
                order: try command(of: change),
                reading: KeyRead.all(of: .transaction(change.transaction)),
                for: waiter)
        } catch {
            if error.reason == .denied, !isDryRun {
                var event = access.event(for: .direct(order), by: waiter.client.caller)
                event.outcome = .denied
                loop.counters.requestsDenied += 1
                access.record(event)
            }
            gate.answer(waiter, .refusal(error))
        }
    }

    private func command(of change: DirectoryChange) throws(Refusal) -> Bytes {
        let command = Bytes(Command(operation: .transaction(change.transaction)).encoded())
        guard command.count <= DirectoryChange.orderBytesMax else {
            throw Refusal(
                .invalid,
                "the order changes \(command.count) bytes of the directory, more than "
                    + "\(DirectoryChange.orderBytesMax): name fewer or shorter keys")
        }
        return command
    }
}

extension DirectoryOrder {
    /// Whether a program repeats the order all day, so that its events would hide those of people.
    fileprivate var isRoutine: Bool {
        switch self {
        case .backup(.progress), .standby(.report): true
        default: false
        }
    }
}
