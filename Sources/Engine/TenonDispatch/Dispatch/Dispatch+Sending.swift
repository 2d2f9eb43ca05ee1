internal import TenonCore
internal import TenonWire

extension Dispatch {
    /// Writes a call's request into the outbox of its link. A write gets its session with the first
    /// attempt, because the client may not know the cluster's time earlier.
    mutating func send(_ slot: Int, _ header: RequestHeader, on link: Int, at now: Instant) {
        if !pending[slot].carriers.isEmpty, awaitEarlierAttempt(slot, on: link, at: now) { return }
        let id = pending.id(at: slot)
        var header = header
        if let context = pending[slot].call.context { header.trace = context.trace }
        let batch = pending[slot].call.batchKind.flatMap { links[link].offers($0) ? $0 : nil }
        // Earlier small requests must not wait behind a long one.
        if pending[slot].call.byteCount >= Dispatch.longFrameBytes {
            links[link].outbox.closeBatches()
        }
        switch pending[slot].call.work {
        case .write(let operation):
            guard let session = pending[slot].call.context?.session ?? ownSession(slot, at: now)
            else { return }
            var signature: Bytes?
            if !routes.signedKeyspaces.isEmpty, let name = routes.signedKeyspaces[header.keyspace] {
                signature = sign?(operation, session, name, cluster)
            }
            if let batch, case .none = signature {
                links[link].outbox.batch(id, batch, header) {
                    Command.encode(operation, session, to: &$0)
                }
            } else {
                let command = Command(
                    operation: operation, session: session, taggedFields: signature)
                links[link].outbox.finishWrites(for: header.tablet)
                links[link].outbox.frames.frame(.request, id: id) { writer in
                    Request.encode(write: command, header: header, to: &writer)
                }
            }
        case .ask(.get(let key, _, _)) where batch != nil:
            links[link].outbox.batch(id, .gets, header) { $0.raw(key) }
        case .ask(let body):
            let request = Request(header: header, body: body)
            links[link].outbox.frames.frame(.request, id: id) { writer in
                request.encode(to: &writer)
            }
        }
        move(slot, to: .sent(link: link))
        pending[slot].call.firstLink = nil
        hasSent(on: link, at: now)
    }

    /// Lets a call wait for the attempt that a connection still carries. Returns false without one.
    private mutating func awaitEarlierAttempt(_ slot: Int, on link: Int, at now: Instant) -> Bool {
        guard let place = pending[slot].carriers.firstIndex(where: { $0.link == link }),
            pending[slot].carriers.remove(at: place).incarnation == links[link].incarnation
        else { return false }
        move(slot, to: .sent(link: link))
        hasSent(on: link, at: now)
        return true
    }

    /// Returns the session of a write. Without a session, the write pauses or fails.
    private mutating func ownSession(_ slot: Int, at now: Instant) -> Session? {
        if let session = pending[slot].session { return session }
        guard clock.isKnown else {
            awaitTime(slot, at: now)
            return nil
        }
        guard let session = sessions.open(firstIssue: clock.estimate(at: now)) else {
            complete(slot, .failure(Dispatch.windowIsFull))
            return nil
        }
        pending[slot].session = session
        return session
    }

    /// Pauses a write until a node states the cluster's time, which the session needs (Rule S3).
    private mutating func awaitTime(_ slot: Int, at now: Instant) {
        let delay = pending[slot].attempts.unsent(
            "no node that was reached knows the cluster's time: a majority of nodes must be up",
            pausing: settings.pauses, &random)
        pause(slot, for: delay, at: now)
    }

    /// Requests the directory from a silent node. Any answer shows that the node is alive.
    mutating func ping(_ link: Int, at now: Instant) {
        let request = Request(
            header: RequestHeader(
                epoch: epoch, timeoutMilliseconds: 1_000, tablet: .directory, generation: .first),
            body: .describe)
        links[link].outbox.frames.frame(.request, id: Dispatch.pingID) { writer in
            request.encode(to: &writer)
        }
        hasSent(on: link, at: now)
    }

    private mutating func hasSent(on link: Int, at now: Instant) {
        links[link].watch.sent(at: now)
        if !effects.flushes.contains(link) { effects.flushes.append(link) }
        wakeNoLater(than: now + Dispatch.watchInterval)
    }

    /// The error of a write that gets no session.
    package static var windowIsFull: CallError {
        CallError(
            .overloaded, .notApplied,
            "a write that waits holds back \(SessionAllocator.windowMax) others",
            retryAfter: .milliseconds(100))
    }
}
