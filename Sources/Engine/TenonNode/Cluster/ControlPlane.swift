import TenonCore
import TenonDirectory
import TenonKV
import TenonRaft
import TenonWire

/// The control plane on the node that leads tablet 1. The node carries out the steps of
/// ``DirectoryController`` as log entries and messages.
final class ControlPlane: NodeComponent {
    /// Works while this node leads tablet 1.
    var controller = DirectoryController()

    /// Whether the controller needs no further round. Each turn asks, so `inout` saves a copy of
    /// the controller.
    var isCalm: Bool {
        { (controller: inout DirectoryController) in controller.isCalm }(&controller)
    }

    /// Whether this node leads the directory. If so, tells the controller the current term.
    func prepare() -> Bool {
        guard let directory = owner.directory.led else { return false }
        controller.lead(in: directory.term)
        return true
    }

    /// Passes a report of a node to the controller, if this node leads the directory.
    func take(_ message: ClusterMessage, from node: NodeID, now: Instant) {
        guard isBelieved(message, from: node, now: now), prepare() else { return }
        switch message {
        case .report(let reports, let version):
            for report in reports { controller.take(report, knowing: version) }
        case .load(let report):
            controller.take(
                report, from: node, threshold: configuration.balanceAboveRate,
                patience: configuration.balancePatience, now: now)
        case .copies(let report): controller.take(report, from: node, now: now)
        case .vacated(let version): controller.note(vacated: node, knowing: version)
        case .locality(let text): controller.take(locality: text, of: node)
        case .otherAddresses(let list): controller.take(otherAddresses: list, of: node)
        case .logicSaved(let version): controller.note(saved: version, on: node)
        case .requestSplit(let request): controller.take(request)
        case .replicaRemoved(let tablet, let replica):
            controller.note(removed: replica, of: tablet, on: node)
        default: break  // The router passes only reports.
        }
    }

    private func isBelieved(_ message: ClusterMessage, from node: NodeID, now: Instant) -> Bool {
        switch message {
        // A copy of a folder at an unknown address must not draw its peers there (Rule I2).
        case .otherAddresses:
            logicInForce >= .combining && (node == id || peers.isFresh(node, now: now))
        case .logicSaved(let version): configuration.logicVersions.contains(version)
        default: true
        }
    }

    /// Announces the directory's version and runs a round of the controller, each if its time has
    /// come.
    func run(on tablet: Tablet, now: Instant) {
        if cluster.isAnnouncementDue(now: now) {
            let version = cluster.directory.version
            peers.sendToAll(.cluster(.directoryVersion(version)))
            peers.followLogic()
        }
        // Many turns come here, and a call of a method would copy the whole controller.
        guard now >= controller.nextRound, owner.directory.isRead(tablet) else { return }
        if controller.mayChange(applied: tablet.appliedIndex),
            let change = owner.rules.nextChange()
                ?? owner.comparisons.continueSchedule(leading: tablet, now: now)
        {
            write(change, to: tablet)
        }
        if now >= controller.nextRound, logicInForce >= .aging {
            for node in cluster.directory.nodes {
                controller.take(
                    address: cluster.addresses.confirmedAddress(of: node.id), of: node.id)
            }
        }
        controller.take(owner.health.findings(now: now), at: clock.time)
        // Founders refuse peers with an older program, so all of them know this version.
        var founding = cluster.directory
        founding.logic = ClusterLogic(peers.identity.logicVersion)
        founding.encryption = owner.keys.vault?.plan
        let steps = controller.nextSteps(
            applied: tablet.appliedIndex, isAlive: peers.isAnswering, lost: peers.identity.lost,
            founding: founding, areElectionsWaiting: elections.hasWaiting, now: now)
        for step in steps { carryOut(step, on: tablet) }
    }

    private func carryOut(_ step: DirectoryController.Step, on directory: Tablet) {
        switch step {
        case .write(let change): write(change, to: directory)
        case .split(let order, let nodes):
            for node in nodes { peers.tell(.splitTablet(order), to: node) }
        case .merge(let request, let plan): owner.merges.send(request, of: plan)
        case .createReplicas(let tablet): requestFirstReplicas(of: tablet)
        case .removeReplica(let member, let tablet):
            guard !controller.state.isAwaitedByBackup(tablet, at: clock.eventTime) else { return }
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
        controller.proposed(at: tablet.propose(change, at: clock.time))
        wantTurn()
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
            notice(
                .error, .replicaFailed, tablet: tablet.id,
                "tablet \(tablet.id) cannot be made: \(error)")
        }
    }

    // MARK: Orders of operators

    private static let directoryMoves = Refusal(
        .unavailable, "the directory is changing: try again", retryAfterMilliseconds: 20)

    /// Returns a refusal unless `tablet` is the directory, and this node leads it.
    func refusalUnlessLed(_ tablet: Tablet) -> Refusal? {
        guard tablet.id == .directory else {
            return Refusal(.invalid, "orders go to the directory, not to tablet \(tablet.id)")
        }
        guard tablet.servesAsLeader else { return tablet.notServing }
        guard owner.directory.isRead(tablet) else {
            wantTurn()
            return Self.directoryMoves
        }
        return nil
    }

    /// Carries out an order, or refuses it.
    func direct(
        _ order: DirectoryOrder, on tablet: Tablet, _ waiter: RequestWaiter
    ) {
        do throws(Refusal) {
            if let refusal = refusalUnlessLed(tablet) { throw refusal }
            guard controller.mayChange(applied: tablet.appliedIndex), let time = clock.time,
                owner.rules.urgentChange() == nil
            else {
                throw Self.directoryMoves
            }
            if let refusal = controller.refusal(ofRepeated: order, now: waiter.arrivedAt) {
                throw refusal
            }
            try access.copy.requireNoAssumedHold(against: order, in: cluster.directory)
            var change = try controller.state.change(
                for: order, by: waiter.connection.caller.credential.holder, at: time,
                isAlive: peers.isAnswering, programs: peers.program,
                losses: controller.losses(
                    of: peers.identity.lost, abandoned: cluster.abandonedTablets),
                facts: controller.facts)
            guard !change.isEmpty else { return tablet.answer(waiter, .done) }
            let second = try controller.state.useApproval(
                of: order, by: waiter.connection.caller.credential, at: time, in: &change)
            var waiter = waiter
            if !order.isRoutine { access.noteCommand(.direct(order), by: waiter.connection.caller) }
            if access.audit.isEnabled, !order.isRoutine {
                let event = access.event(for: .direct(order), by: waiter.connection.caller)
                if !change.record(event, under: loop.generator.next()) {
                    waiter.followUp = FollowUp(event, in: access.audit)
                }
                if let second {
                    var use = event
                    (use.verb, use.detail) = ("approval use", "of \(second) for \(event.verb)")
                    _ = change.record(use, under: loop.generator.next())
                }
            }
            tablet.submit(
                order: try command(of: change),
                reading: KeyRead.all(of: .transaction(change.transaction)),
                for: waiter)
        } catch {
            if error.reason == .denied {
                var event = access.event(for: .direct(order), by: waiter.connection.caller)
                event.outcome = .denied
                loop.counters.requestsDenied += 1
                access.record(event)
            }
            tablet.answer(waiter, .refusal(error))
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
    fileprivate var isRoutine: Bool { if case .backup(.progress) = self { true } else { false } }
}
