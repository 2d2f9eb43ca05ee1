import TenonCore
import TenonDirectory
import TenonKV
import TenonWire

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
            var change = try controller.state.change(
                for: order, by: waiter.connection.caller.credential.holder, at: time,
                isAlive: isAnswering, programs: program,
                losses: controller.losses(of: identity.lost, abandoned: cluster.abandonedTablets))
            guard !change.isEmpty else { return tablet.answer(waiter, .done, into: &output) }
            let second = try controller.state.useApproval(
                of: order, by: waiter.connection.caller.credential, at: time, in: &change)
            var waiter = waiter
            if !order.isRoutine { noteCommand(.direct(order), by: waiter.connection.caller) }
            if access.audit.isEnabled, !order.isRoutine {
                let event = event(for: .direct(order), by: waiter.connection.caller)
                if !change.record(event, under: generator.next()) {
                    waiter.followUp = FollowUp(event, in: access.audit)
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
