package import TenonCore
internal import TenonWire

extension Dispatch {
    /// The reason why the client closes a connection.
    private enum Breach: Error {
        /// The node's bytes violate the protocol.
        case garbage(String)
        /// The client does not accept the node: the protocol version, the cluster or the epoch is
        /// wrong.
        case refused(String)
    }

    /// Sends the client's hello after a link's socket has opened.
    package mutating func connected(_ link: Int, incarnation: Int, at now: Instant) {
        guard links[link].incarnation == incarnation else { return }
        let hello = ClientHello(cluster: cluster, epoch: epoch, token: settings.token)
        links[link].connected(hello, at: now)
        effects.flushes.append(link)
        wakeNoLater(than: now + Dispatch.watchInterval)
    }

    /// Handles a socket that closed or could not be opened.
    package mutating func disconnected(
        _ link: Int, incarnation: Int, _ problem: String, isDenial: Bool = false, at now: Instant
    ) {
        guard links[link].incarnation == incarnation else { return }
        fail(link, problem, at: now)
        if isDenial { links[link].isDenied = true }
        failCallsIfAllDeny()
    }

    /// Handles bytes from a node. Bytes that violate the protocol end the connection.
    package mutating func received(
        _ chunk: [UInt8], on link: Int, incarnation: Int, at now: Instant
    ) {
        guard links[link].incarnation == incarnation else { return }
        let wasSuspected = links[link].isSuspected
        links[link].watch.heard(at: now)
        if wasSuspected {
            chooseLink(of: links[link].node)
            routeQueuedCalls(after: link, at: now)
        }
        links[link].decoder.append(chunk)
        do {
            while links[link].incarnation == incarnation,
                let frame = try links[link].decoder.next()
            {
                try handle(frame, on: link, at: now)
            }
            if links[link].decoder.pendingBytes >= Dispatch.longFrameBytes {
                links[link].watch.downloaded(at: now)
            }
        } catch let breach as Breach {
            switch breach {
            case .garbage(let what): hangUp(link, "it sent garbage (\(what))", at: now)
            case .refused(let why): hangUp(link, why, at: now)
            }
        } catch {
            hangUp(link, "it sent garbage (\(error))", at: now)
        }
    }

    /// Closes a connection because of `problem`.
    mutating func hangUp(_ link: Int, _ problem: String, at now: Instant) {
        effects.closes.append(link)
        fail(link, problem, at: now)
    }

    /// Marks a link as failed, and takes away its calls.
    private mutating func fail(_ link: Int, _ problem: String, at now: Instant) {
        let (node, wasDoubtful) = (links[link].node, links[link].isDoubtful)
        let isAwaited = (0..<pending.capacity).contains { pending[$0].stage == .queued(link: link) }
        links[link].failed(problem, at: now, pausing: settings.reconnects, &random)
        chooseLink(of: node)
        if links[link].node != node { chooseLink(of: links[link].node) }
        // The calls of a doubtful link have already tried the other paths.
        if isAwaited, !wasDoubtful { reach(node, at: now) }
        if let node, otherPath(to: node, than: link) == nil { routes.forget(leader: node) }
        moveCalls(from: link, at: now)
        continueRollCall(at: now)
    }

    /// Returns a link to a node that answers or may soon answer.
    private func otherPath(to node: NodeID, than link: Int) -> Int? {
        links.indices.first {
            $0 != link && links[$0].node == node && !links[$0].isSuspected
                && (links[$0].isOpening || links[$0].isAnswering)
        }
    }

    /// Moves the calls of a link to other nodes, because the link's node is gone or silent. A call
    /// to this particular node fails, unless `keepsCallsToNode` is set.
    mutating func moveCalls(from link: Int, keepsCallsToNode: Bool = false, at now: Instant) {
        let complaint =
            links[link].isSuspected
            ? "\(links[link].endpoint) does not answer" : links.complaint(about: link)
        for slot in 0..<pending.capacity where pending.isUsed(slot) {
            guard pending[slot].stage.link == link else { continue }
            let isForNode = if case .node = pending[slot].call.route { true } else { false }
            if isForNode, keepsCallsToNode { continue }
            if pending[slot].isSent {
                if links[link].state == .ready {
                    pending[slot].carriers.append((link, links[link].incarnation))
                }
            } else if case .node(let node) = pending[slot].call.route,
                let other = otherPath(to: node, than: link)
            {
                move(slot, to: .queued(link: other))
                if links[other].isAnswering { route(slot, at: now) }
                continue
            }
            let isOverlooked = isPlanted(.silentWriteCountsAsUnsent) && links[link].isSuspected
            let delay =
                pending[slot].isSent && !isOverlooked
                ? pending[slot].attempts.lost(complaint, pausing: settings.pauses, &random)
                : pending[slot].attempts.unsent(complaint, pausing: settings.pauses, &random)
            pending[slot].call.firstLink = nil
            if isForNode || !pending[slot].call.isRepeated {
                // The order may have reached the node: see ``complete(_:_:)``.
                complete(slot, .failure(CallError(.unavailable, .notApplied, complaint)))
            } else {
                pause(slot, for: delay, at: now)
            }
        }
    }

    private mutating func handle(_ frame: Frame, on link: Int, at now: Instant) throws {
        switch (frame.kind, links[link].state) {
        case (.goodbye, _):
            links[link].said(try Goodbye(from: frame.body))
        case (.serverWelcome, .greeting):
            try welcome(try ServerWelcome(from: frame.body), on: link, at: now)
        case (.serverWelcome, .ready):
            // A node sends a further welcome to tell the cluster's time, or a new term.
            let welcome = try ServerWelcome(from: frame.body)
            clock.welcome(welcome.clusterTime, at: now)
            term = max(term, welcome.term)
        case (.answer, .ready):
            let fits = claimMemory(frame.body.count, for: frame.id, on: link)
            let answer = fits ? try Answer(from: frame.body) : .refusal(Dispatch.noMemory)
            try answered(frame.id, answer, on: link, at: now)
        case (.answerBatch, .ready):
            var batch = try AnswerBatch(from: frame.body)
            while !batch.isAtEnd {
                let unread = batch.unreadBytes
                let (id, answer) = try batch.next()
                let fits = claimMemory(unread - batch.unreadBytes, for: id, on: link)
                try answered(id, fits ? answer : .refusal(Dispatch.noMemory), on: link, at: now)
            }
        default:
            throw Breach.garbage("a frame of kind \(frame.kind) out of turn")
        }
    }

    private mutating func welcome(
        _ welcome: ServerWelcome, on link: Int, at now: Instant
    ) throws(Breach) {
        guard
            ProtocolRange.current.agreed(
                with: ProtocolRange(oldest: welcome.version, newest: welcome.version)) != nil
        else { throw .refused("it speaks protocol version \(welcome.version) only") }
        let isOfPartner = cluster != .none && welcome.cluster != cluster
        if let problem = isOfPartner ? objection(toPartner: welcome) : objection(to: welcome, link)
        {
            throw .refused(problem)
        }
        if let holder = links[link].credential?.holder, holder != .node(welcome.node) {
            throw .refused("\(holder) may not act as node \(welcome.node)")
        }
        if let target = links[link].tunnelTarget, target != welcome.node {
            throw .refused("its tunnel leads to node \(welcome.node), not to node \(target)")
        }
        if isOfPartner { changeSides(keeping: link, at: now) }
        cluster = welcome.cluster
        term = max(term, welcome.term)
        clock.welcome(welcome.clusterTime, at: now)
        let expected = links[link].node
        links[link].welcomed(welcome, at: now)
        chooseLink(of: welcome.node)
        if expected != welcome.node { chooseLink(of: expected) }
        follow(welcome.epoch, on: link, at: now)
        continueRollCall(at: now)
        routeQueuedCalls(after: link, at: now)
        // The leaders are probably among the other endpoints.
        if !routes.hasDirectory { openUntriedLinks(at: now) }
    }

    /// The size up to which an answer needs no ``AnswerClaim``, in bytes.
    private static let unclaimedBytesMax = 16 << 10
    private static let noMemory = Refusal(
        .overloaded, "the node holds too many large answers of other HTTP requests",
        isOutcomeUnknown: true, retryAfterMilliseconds: 100)

    /// Counts a large answer in the ``AnswerClaim`` of its call. Returns false if it does not fit.
    @inline(__always)
    private mutating func claimMemory(_ bytes: Int, for id: RequestID, on link: Int) -> Bool {
        guard bytes > Dispatch.unclaimedBytesMax else { return true }
        // The late answer of an earlier attempt cannot be refused.
        guard let slot = pending.find(id), pending[slot].stage == .sent(link: link) else {
            return true
        }
        let counted = pending[slot].answerBytes.counted
        pending[slot].answerBytes.dropped = Int32(clamping: bytes) - counted
        return claimDroppedBytes(of: slot)
    }

    /// Counts the bytes that a call's answer still needs. Returns false if they do not fit.
    mutating func claimDroppedBytes(of slot: Int) -> Bool {
        let (dropped, counted) = pending[slot].answerBytes
        guard dropped > 0, let claim = pending[slot].call.context?.claim else { return true }
        let tablet: TabletID? =
            if case .part(let id, _, _, _) = pending[slot].call.route { id } else { nil }
        guard claim.take(Int(dropped), of: tablet) else { return false }
        pending[slot].answerBytes = (0, counted + dropped)
        return true
    }

    private mutating func answered(
        _ id: RequestID, _ answer: Answer, on link: Int, at now: Instant
    ) throws(Breach) {
        if case .directory(let directory) = answer { install(directory, at: now) }
        // The answer can be late: the call may have ended.
        guard let slot = pending.find(id) else {
            if id == Dispatch.pingID { links[link].watch.answered(at: now) }
            if id == Frame.receiptID { links[link].watch.uploaded(at: now) }
            return
        }
        guard pending[slot].call.answers.accept(answer) else {
            throw .garbage("an answer of the wrong kind")
        }
        if case .refusal(let refusal) = answer {
            // A late refusal of an earlier attempt says nothing about the current attempt.
            if pending[slot].stage == .sent(link: link) {
                refused(slot, refusal, by: link, at: now)
            } else {
                pending[slot].carriers.removeAll { $0.link == link }
            }
            return
        }
        if case .outcome(_, let point) = answer {
            let firstIssue = (pending[slot].session ?? pending[slot].call.context?.session)?
                .firstIssue
            clock.observe(point.version, firstIssue: firstIssue, at: now)
        }
        if pending[slot].isScout, let node = links[link].node,
            let tablet = tablet(of: pending[slot].call.route)
        {
            found(leader: node, of: tablet)
        }
        if answer.refusesFirstIssue, renewSession(slot, at: now) || failPrepare(slot) { return }
        complete(slot, .success(answer))
    }

    /// Fails a prepare whose session is of no use, so that ``TransactionAttempt`` can renew the
    /// session of all prepares. Returns false for other calls, and if a copy may have run.
    @discardableResult
    mutating func failPrepare(_ slot: Int) -> Bool {
        guard pending[slot].attempts.outcome == .notApplied,
            case .write(.step(.prepare)) = pending[slot].call.work
        else { return false }
        let message = "a tablet refused the time of the transaction's first attempt: read the keys"
        complete(slot, .failure(CallError(.sessionExpired, .notApplied, message)))
        return true
    }

    /// Sends a write again as a new write, with a session of the corrected time. The pauses and the
    /// deadline of the call bound the repetitions.
    ///
    /// Returns false if a copy of the write may have run, or may run later. The caller then gets
    /// the answer.
    private mutating func renewSession(_ slot: Int, at now: Instant) -> Bool {
        guard pending[slot].attempts.outcome == .notApplied, let session = pending[slot].session
        else { return false }
        sessions.close(session.sequence)
        pending[slot].session = nil
        let delay = pending[slot].attempts.unsent(
            "the tablet refused the time of the write's first attempt", pausing: settings.pauses,
            &random)
        pause(slot, for: delay, at: now)
        return true
    }

    private mutating func refused(
        _ slot: Int, _ refusal: Refusal, by link: Int, at now: Instant
    ) {
        if pending[slot].call.mayBeStale, pending[slot].answerBytes.dropped <= 0,
            refusal.reason != .notPrimary,
            tryNextReplica(slot, after: refusal, by: link, at: now)
        {
            return
        }
        if refusal.reason == .notPrimary, !seeksPrimary(after: refusal, at: now) {
            return complete(slot, .failure(CallError(.unavailable, .notApplied, refusal.message)))
        }
        let isLeaderKnown: Bool
        switch refusal.reason {
        case .notLeader:
            isLeaderKnown = learn(refusal.leader, of: pending[slot].call.route, from: link)
            if !isLeaderKnown { reach(refusal.leader, at: now) }
            // The leader may have joined the cluster after the client received the directory.
            if refusal.leader != NodeID(0), self.link(of: refusal.leader) == nil,
                now >= nextLookUp
            {
                nextLookUp = now + Dispatch.lookUpInterval
                doubtDirectory(at: now)
            }
        case .unavailable, .staleDescriptor, .wrongEpoch:
            // The node refuses the request: it is cut off, hands over, has no replica, or has
            // another key range or epoch. The node would also refuse the waiting calls, so the
            // client forgets it as leader. A scout then finds the leader, which can be the same
            // node.
            isLeaderKnown = learn(NodeID(0), of: pending[slot].call.route, from: link)
        default: isLeaderKnown = false
        }
        let decision = pending[slot].attempts.refused(
            refusal, isLeaderKnown: isLeaderKnown, pausing: settings.pauses, &random)
        if case .reroute = decision { doubtDirectory(at: now) }
        switch decision {
        case .fail(let error): complete(slot, .failure(error))
        case _ where !pending[slot].call.isRepeated:
            complete(slot, .failure(pending[slot].attempts.error(.unavailable)))
        case .again: route(slot, at: now)
        case .pause(let delay), .reroute(let delay): pause(slot, for: delay, at: now)
        }
    }

    /// Records the leader that a refusal names; 0 means that the node knows no leader. Returns
    /// whether the client can ask the named leader.
    private mutating func learn(
        _ leader: NodeID, of route: Call.Route, from asked: Int
    ) -> Bool {
        guard let tablet = tablet(of: route) else { return false }
        guard leader != NodeID(0), leader != links[asked].node, let link = link(of: leader),
            !links[link].isSuspected
        else {
            // The refusal names no usable leader. The refusing node does not serve the call, so the
            // client forgets it as leader. If other answers named a third node, keep that node.
            if let known = links[asked].node { forget(known, of: tablet) }
            return false
        }
        guard !links[link].isDoubtful else {
            routes.learn(leader: leader, of: tablet)
            return false
        }
        found(leader: leader, of: tablet)
        return true
    }

    /// Records a leader. The next wake runs immediately and routes the calls that wait for a
    /// leader.
    private mutating func found(leader: NodeID, of tablet: TabletID) {
        routes.learn(leader: leader, of: tablet)
        hasNewLeaders = true
        nextWake = .zero
    }

    private mutating func forget(_ node: NodeID, of tablet: TabletID) {
        guard let tabletIndex = routes.index(of: tablet),
            routes.leader(at: tabletIndex) == node
        else { return }
        routes.learn(leader: NodeID(0), of: tablet)
    }

    private func tablet(of route: Call.Route) -> TabletID? {
        switch route {
        case .tablet(let tablet), .part(let tablet, _, _, _): return tablet
        case .key(let name, let key):
            guard let keyspace = routes.keyspace(named: name),
                let tabletIndex = routes.index(in: keyspace, holding: key)
            else { return nil }
            return routes.reference(at: tabletIndex).id
        case .node, .anywhere: return nil
        }
    }
}

extension Answer {
    /// Whether the tablet did not run a write because of the time of its first attempt (Rule S3).
    fileprivate var refusesFirstIssue: Bool {
        switch self {
        case .outcome(.sessionExpired, _), .outcome(.notRun(.firstIssuedAhead), _): true
        default: false
        }
    }
}

extension PendingCall.Stage {
    /// The link on which the call is queued or sent.
    var link: Int? {
        switch self {
        case .queued(let link), .sent(let link): link
        case .unrouted, .leaderless, .pausing: nil
        }
    }
}
