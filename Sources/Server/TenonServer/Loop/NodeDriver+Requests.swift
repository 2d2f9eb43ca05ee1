internal import Logging
internal import NIOCore
import TenonCore
import TenonHTTP
import TenonNode
import TenonOperations
import TenonWire

/// The requests that the server answers instead of the node.
extension NodeDriver {
    /// Performs and answers a request about faults, certificates or observations. Returns false for
    /// all other frames, which the node answers.
    func handleServerRequest(_ frame: Frame, _ connection: ConnectionID) -> Bool {
        guard frame.kind == .request, RequestBody.isForServer(frame.body),
            let request = try? Request(from: frame.body), isOpen(connection)
        else { return false }
        let reply: @Sendable (Answer) -> Void = { self.send($0, to: frame.id, on: connection) }
        let isSupported =
            switch request.body {
            case .monitor: true
            case .security: security != nil
            default: faults != nil
            }
        guard isSupported else { return false }
        do {
            let event = try node.admit(serverRequest: request, from: connection)
            perform(request.body, of: connection) { answer in
                if var event {
                    if case .refusal = answer { event.outcome = .failed }
                    self.node.record(event)
                }
                reply(answer)
            }
        } catch {
            reply(.refusal(error))
        }
        return true
    }

    private func perform(
        _ body: RequestBody, of connection: ConnectionID,
        _ reply: @escaping @Sendable (Answer) -> Void
    ) {
        switch body {
        case .injectFault(let order):
            report(Notice(.warning, .faultInjected, "by order faulty from now on: \(order)"))
            faults?.take(order, on: loop)
            reply(.done)
        case .clearFaults:
            logger.warning("all faults end by order")
            faults?.clear()
            reply(.done)
        case .security(let request): security?.perform(request, reply)
        case .monitor(let request):
            monitoring.perform(request, showing: node.readableKeys(of: connection)) { answer in
                self.loop.execute { reply(answer) }
            }
        default: reply(.refusal(Refusal(.invalid, "the request is not for the server")))
        }
    }
}

/// The way of the node's state to its observers.
extension NodeDriver {
    /// The time of the cluster, or of this machine while the cluster's time is unknown. With the
    /// cluster's time, a node whose own clock jumps by a year keeps its clients (Rule S2).
    var time: WallTime { node.clusterTime ?? wallTime }

    func beginMonitoring() {
        shareAccessRules()
        monitoring.attach(self)
    }

    /// Lets the HTTP address check requests by the node's current rules.
    func shareAccessRules() {
        if node.knowsAccessRules { monitoring.gatekeeper.adopt(node.accessRules) }
    }

    /// Writes a notice to the log, and keeps it as an event. The audit log records repairs.
    func report(_ notice: Notice) {
        monitoring.report(notice, at: time)
        if let verb = repairs.auditVerb(of: notice) { security?.record(verb, detail: notice.text) }
    }

    /// Takes a reading on the event loop. Any thread may call this method.
    func reading() async -> NodeReading {
        await withCheckedContinuation { done in
            loop.execute {
                // The turn begins first, so that its measured time includes the reading.
                self.wantTurn()
                self.refreshCounters(now: self.now)
                done.resume(returning: self.node.reading(now: self.now))
            }
        }
    }
}
