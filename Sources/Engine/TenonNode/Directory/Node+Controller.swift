import TenonCore
import TenonDirectory
import TenonKV
import TenonRaft
import TenonWire

/// The control plane on the node that leads tablet 1. The node carries out the steps of
/// ``DirectoryController`` as log entries and messages.
extension Node {
    /// Announces the directory's version and runs a round of the controller, each if its time has
    /// come.
    func runController(on tablet: Tablet, now: Instant) {
        if cluster.isAnnouncementDue(now: now) {
            let version = cluster.directory.version
            for link in peers.links {
                peers.send(.cluster(.directoryVersion(version)), to: link.node)
            }
            followLogic()
        }
        // Many turns come here, and a call of a method would copy the whole controller.
        guard now >= controller.nextRound, isDirectoryRead(tablet) else { return }
        if controller.mayChange(applied: tablet.machine.appliedIndex),
            let change = nextAccessChange() ?? continueComparison(leading: tablet, now: now)
        {
            write(change, to: tablet)
        }
        if now >= controller.nextRound, logicInForce >= .aging {
            for node in cluster.directory.nodes {
                controller.take(
                    address: cluster.addresses.confirmedAddress(of: node.id), of: node.id)
            }
        }
        controller.take(members.detector.findings(in: cluster.directory, now: now), at: clock.time)
        // Founders refuse peers with an older program, so all of them know this version.
        var founding = cluster.directory
        founding.logic = ClusterLogic(identity.logicVersion)
        let steps = controller.nextSteps(
            applied: tablet.machine.appliedIndex, isAlive: isAnswering, lost: identity.lost,
            founding: founding, areElectionsWaiting: rests.hasWaitingElections, now: now)
        for step in steps { carryOut(step, on: tablet) }
    }

    /// Whether `node` is this node, or has accepted this node's link.
    func isAnswering(_ node: NodeID) -> Bool { node == id || peers[node]?.isUp ?? false }

    private func carryOut(_ step: DirectoryController.Step, on directory: Tablet) {
        switch step {
        case .write(let change): write(change, to: directory)
        case .split(let order, let nodes):
            for node in nodes { tell(.splitTablet(order), to: node) }
        case .merge(let request, let plan): send(request, of: plan)
        case .createReplicas(let tablet): requestFirstReplicas(of: tablet)
        case .removeReplica(let member, let tablet):
            guard !controller.state.isAwaitedByBackup(tablet, at: clock.eventTime) else { return }
            tell(.removeReplica(tablet, member.replica, provedBy: .last), to: member.node)
        case .changeMembers(let tablet, let leader):
            tell(
                .setMembers(
                    tablet.id, target: tablet.target, learners: tablet.targetLearners,
                    tablet.targetAcknowledgement),
                to: leader)
        case .transferLeadership(let tablet, let node, let leader):
            tell(.setLeader(tablet, node), to: leader)
        }
    }

    /// Proposes a change of the directory. The change takes effect when its entry is applied.
    private func write(_ change: DirectoryChange, to tablet: Tablet) {
        tablets.touch(tablet)
        tablet.times.agreed = clock.time
        controller.proposed(at: tablet.proposeUpkeep(.transaction(change.transaction)))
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
                tell(.createReplica(record, provedBy: .none), to: member.node)
            }
        } catch {
            notice(
                .error, .replicaFailed, tablet: tablet.id,
                "tablet \(tablet.id) cannot be made: \(error)")
        }
    }

    /// Sends a message to a node, which may be this one.
    func tell(_ message: ClusterMessage, to node: NodeID) {
        if node == id {
            members.ownMessages.append(message)
            schedule.wantRounds()
        } else {
            peers.send(.cluster(message), to: node)
        }
    }
}

/// Orders of operators, which the directory's leader carries out as transactions on tablet 1.
extension Node {
    private static let directoryMoves = Refusal(
        .unavailable, "the directory is changing: try again", retryAfterMilliseconds: 20)

    /// Returns a refusal unless `tablet` is the directory, and this node leads it.
    func refusalUnlessDirectoryIsLed(_ tablet: Tablet) -> Refusal? {
        guard tablet.id == .directory else {
            return Refusal(.invalid, "orders go to the directory, not to tablet \(tablet.id)")
        }
        guard tablet.servesAsLeader else { return tablet.notServing }
        guard isDirectoryRead(tablet) else {
            wantTurn()
            return Node.directoryMoves
        }
        return nil
    }

    /// Carries out an order, or refuses it.
    func direct(
        _ order: DirectoryOrder, on tablet: Tablet, _ waiter: RequestWaiter,
        into output: inout TabletOutput
    ) {
        do throws(Refusal) {
            if let refusal = refusalUnlessDirectoryIsLed(tablet) { throw refusal }
            guard controller.mayChange(applied: tablet.machine.appliedIndex), let time = clock.time,
                urgentAccessChange() == nil
            else {
                throw Node.directoryMoves
            }
            if let refusal = controller.refusal(ofRepeated: order, now: waiter.arrivedAt) {
                throw refusal
            }
            try access.copy.requireNoAssumedHold(against: order, in: cluster.directory)
            var change = try controller.state.change(
                for: order, by: waiter.connection.caller.credential.holder, at: time,
                isAlive: isAnswering, programs: program,
                losses: controller.losses(of: identity.lost, abandoned: cluster.abandonedTablets),
                facts: controller.facts)
            guard !change.isEmpty else { return tablet.answer(waiter, .done, into: &output) }
            let second = try controller.state.useApproval(
                of: order, by: waiter.connection.caller.credential, at: time, in: &change)
            var waiter = waiter
            if !order.isRoutine { noteCommand(.direct(order), by: waiter.connection.caller) }
            if audit.isEnabled, !order.isRoutine {
                let event = event(for: .direct(order), by: waiter.connection.caller)
                if !change.record(event, under: generator.next()) {
                    waiter.followUp = FollowUp(event, in: audit)
                }
                if let second {
                    var use = event
                    (use.verb, use.detail) = ("approval use", "of \(second) for \(event.verb)")
                    _ = change.record(use, under: generator.next())
                }
            }
            tablet.write(
                try command(of: change), reading: KeyRead.all(of: .transaction(change.transaction)),
                for: waiter,
                into: &output)
        } catch {
            if error.reason == .denied {
                var event = event(for: .direct(order), by: waiter.connection.caller)
                event.outcome = .denied
                counters.requestsDenied += 1
                record(event)
            }
            tablet.answer(waiter, .refusal(error), into: &output)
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
