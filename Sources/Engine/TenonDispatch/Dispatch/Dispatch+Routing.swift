internal import TenonCore
package import TenonWire

extension Dispatch {
    /// The next step of a call.
    private enum Target {
        /// Send the request on this link.
        case link(Int, RequestHeader)
        /// Send the request on this link as a scout: any node will do, because the leader is
        /// unknown.
        case scout(Int, RequestHeader)
        /// Wait for the first directory.
        case directory
        /// Wait while a scout searches for the leader of the tablet at index `tablet` of the
        /// directory.
        case leaderless(tablet: Int)
        /// Pause, because no link is usable. The text states the reason.
        case pause(String)
        /// Pause, and request a new directory meanwhile, because the known directory is out of
        /// date.
        case stale(String)
        /// Request new directories, because the known directory does not contain the keyspace,
        /// tablet or node. If ``directoriesToCheck`` new directories do not contain it either, fail
        /// with this error.
        case unknown(CallError)
        case failure(CallError)
        /// Fail as ``CallError/Kind/moved``: the tablet's key range has changed since the call was
        /// clipped to this range.
        case moved
    }

    /// Sends the call in `slot`, or records the event for which the call waits.
    mutating func route(_ slot: Int, at now: Instant) {
        let deadline = pending[slot].call.deadline
        pending[slot].isScout = false
        if rollCall.isUnderWay, awaitRollCall(slot, at: now) { return }
        switch target(of: slot, deadline, at: now) {
        case .link(let link, let header):
            go(slot, header, on: link, at: now)
        case .scout(let link, let header):
            pending[slot].isScout = true
            go(slot, header, on: link, at: now)
        case .directory:
            move(slot, to: .unrouted)
            fetchDirectory(at: now)
        case .leaderless(let tabletIndex):
            move(slot, to: .leaderless(tablet: tabletIndex))
            pending[slot].attempts.held("nobody is known to lead its tablet")
            wakeNoLater(than: routes.nextScout(at: tabletIndex))
        case .pause(let problem):
            let delay = pending[slot].attempts.unsent(problem, pausing: settings.pauses, &random)
            pause(slot, for: delay, at: now)
        case .stale(let problem):
            let delay = pending[slot].attempts.unsent(problem, pausing: settings.pauses, &random)
            pause(slot, for: delay, at: now)
            doubtDirectory(at: now)
        case .unknown(let error):
            // A request that is under way may return a directory from before this call.
            let needed =
                pending[slot].neededDirectory
                ?? directoryRequests.begun + Dispatch.directoriesToCheck
            guard directoryRequests.answered < needed else {
                return fail(slot, asUnknown: error, at: now)
            }
            pending[slot].neededDirectory = needed
            move(slot, to: .unrouted)
            fetchDirectory(at: now)
        case .failure(let error):
            complete(slot, .failure(error))
        case .moved:
            let outcome = pending[slot].attempts.outcome
            complete(slot, .failure(CallError(.moved, outcome, "the tablet was split")))
        }
    }

    /// Ends a call whose target is unknown. If the keyspace may be hidden, a node denies the call
    /// instead, so that the audit log has the attempt. A write that may have run ends here, because
    /// the denial would report it as not applied.
    private mutating func fail(_ slot: Int, asUnknown error: CallError, at now: Instant) {
        guard case .key(let name, _) = pending[slot].call.route, pending[slot].session == nil,
            pending[slot].attempts.outcome == .notApplied,
            let request = HiddenKeyspace.request(for: name, missingIn: routes.directory)
        else { return complete(slot, .failure(error)) }
        var call = Call(
            work: .ask(request), route: .anywhere, deadline: pending[slot].call.deadline)
        let owner = pending[slot].owner
        pending[slot].begin(&call, for: owner)
        route(slot, at: now)
    }

    private mutating func go(
        _ slot: Int, _ header: RequestHeader, on link: Int, at now: Instant
    ) {
        if links[link].state == .ready {
            send(slot, header, on: link, at: now)
        } else {
            move(slot, to: .queued(link: link))
            open(link, at: now)
            // The roll call is shortest if all handshakes run at the same time.
            if cluster == .none { askEndpoints(at: now) }
            if links[link].isDoubtful { reach(links[link].node, at: now) }
        }
    }

    /// Pauses the call in `slot`.
    mutating func pause(_ slot: Int, for delay: TimeSpan, at now: Instant) {
        move(slot, to: .pausing(until: now + delay))
        wakeNoLater(than: now + delay)
    }

    /// Requests the directory, unless another request for the directory is unfinished.
    mutating func fetchDirectory(at now: Instant) {
        guard directoryCall == nil else { return }
        directoryRequests.begun += 1
        var call = Call(
            work: .ask(.describe), route: .anywhere, deadline: now + Dispatch.directoryTimeout)
        let id = insert(&call, owner: .directory)
        directoryCall = id
        route(SlotMap<PendingCall>.slot(of: id), at: now)
    }

    /// Requests the directory, because the known directory may be out of date. After a large
    /// directory, the request waits. Otherwise, retries would keep the nodes busy with directories.
    mutating func doubtDirectory(at now: Instant) {
        guard now < nextDoubt else { return fetchDirectory(at: now) }
        nextRefresh = min(nextRefresh, nextDoubt)
        wakeNoLater(than: nextRefresh)
    }

    /// Handles the end of a request for the directory.
    mutating func directoryEnded(_ result: CallEnd) {
        directoryCall = nil
        switch result {
        case .success: directoryRequests.answered = directoryRequests.begun
        case .failure(let error) where error.kind == .unavailable:
            // The next wake requests the directory again, for the calls that still wait.
            nextWake = .zero
        case .failure(let error):
            for slot in unroutedCalls() { complete(slot, .failure(error)) }
        }
    }

    /// Requests the directory and the epochs of the endpoints, if the next regular request is due.
    mutating func refreshDirectory(at now: Instant) {
        if now >= nextRefresh {
            setRefresh(at: now)
            fetchDirectory(at: now)
            askEndpointsAgain(at: now)
        }
        wakeNoLater(than: nextRefresh)
    }

    private mutating func askEndpointsAgain(at now: Instant) {
        endpointsAskedAt = now
        askEndpoints(at: now)
    }

    private mutating func setRefresh(at now: Instant) {
        let tablets = routes.directory?.tablets.count ?? 0
        nextRefresh =
            now + settings.pauses.jittered(Dispatch.refreshInterval, &random)
            + settings.pauses.jittered(Dispatch.refreshIntervalOfTablet * tablets, &random)
    }

    /// Installs a directory, and creates links to its nodes. Ignores a directory that is older than
    /// the known one: its sender is cut off or has just joined.
    mutating func install(_ directory: Directory, at now: Instant) {
        // The next wake runs immediately and routes the calls that wait for a directory.
        hasNewLeaders = true
        nextWake = .zero
        let pause = Dispatch.doubtPauseOfTablet * directory.tablets.count
        if pause > settings.pauses.shortest { nextDoubt = now + pause }
        if let known = routes.directory, !routes.isOfFormerCluster, directory.isOlder(than: known) {
            return
        }
        adopt(directory)
        closeDistrustedLinks(at: now)
        openLinksToNewNodes(at: now)
        retryDirectPaths(at: now)
        setRefresh(at: now)
        // The answers to pings are directories, so they can put the regular request off for ever.
        let askedAt = endpointsAskedAt ?? now
        endpointsAskedAt = askedAt
        if now >= askedAt + Dispatch.refreshInterval { askEndpointsAgain(at: now) }
    }

    /// Connects to the nodes that have joined. They will soon lead tablets, and no call should wait
    /// for a handshake then (Docs/Design/Tablets.md). After a failure, the next directory causes
    /// another attempt.
    private mutating func openLinksToNewNodes(at now: Instant) {
        for link in links.indices where links[link].isNew && links[link].isChosen {
            open(link, at: now)
        }
    }

    /// Routes by `directory` from now on, even if it is older than the known directory.
    package mutating func adopt(_ directory: Directory) {
        let highestKnown =
            routes.directory == nil || routes.isOfFormerCluster ? nil : routes.highestNode
        routes.install(directory, near: settings.locality)
        effects.hasNewDirectory = true
        links.assignAddresses(of: directory.nodes)
        for link in links.indices where links[link].node.flatMap({ directory.node($0) }) == nil {
            links[link].isChosen = false
        }
        for node in directory.nodes {
            links.choose(for: node.id)
            if let highestKnown, node.id > highestKnown, let link = link(of: node.id) {
                links[link].isNew = !node.isWitness
            }
        }
    }

    /// Returns the slots of the calls that wait for a directory.
    func unroutedCalls() -> [Int] {
        (0..<pending.capacity).filter { pending.isUsed($0) && pending[$0].stage == .unrouted }
    }

    private mutating func target(
        of slot: Int, _ deadline: Instant, at now: Instant
    ) -> Target {
        switch pending[slot].call.route {
        case .key(let name, let key):
            guard routes.hasDirectory else { return .directory }
            guard let keyspace = routes.selectKeyspace(named: name) else {
                return .unknown(.noKeyspace(name, in: routes.directory))
            }
            guard let tabletIndex = routes.index(in: keyspace, holding: key) else {
                return .stale("no tablet holds the key")
            }
            return holder(at: tabletIndex, for: slot, deadline, now)
        case .tablet(let tablet):
            guard routes.hasDirectory else { return .directory }
            guard let tabletIndex = routes.index(of: tablet) else {
                return .unknown(CallError(.invalid, .notApplied, "there is no tablet \(tablet)"))
            }
            return firstTarget(of: slot, tablet: tabletIndex, now)
                ?? chooseLeader(at: tabletIndex, for: slot, deadline, now)
        case .part(let tablet, let generation, let name, let keys):
            guard routes.hasDirectory else { return .directory }
            guard let tabletIndex = routes.index(of: tablet),
                routes.reference(at: tabletIndex).generation == generation,
                routes.fits(tabletIndex, to: name, keys)
            else {
                let directory = routes.directory
                guard let next = pending[slot].followKeys(in: directory),
                    let nextIndex = routes.index(of: next)
                else { return .moved }
                return holder(at: nextIndex, for: slot, deadline, now)
            }
            pending[slot].keyspace = routes.reference(at: tabletIndex).keyspace
            return holder(at: tabletIndex, for: slot, deadline, now)
        case .node(let node):
            guard routes.hasDirectory else { return .directory }
            return only(node, deadline, now)
        case .anywhere:
            guard let link = anyLink(at: now) else { return .pause(reachingNobody) }
            return .link(link, header(deadline, tablet: nil, now))
        }
    }

    /// Returns the step to ``Call/firstLink``; nil without such a link, or if its node is silent.
    @inline(__always)
    private func firstTarget(of slot: Int, tablet tabletIndex: Int, _ now: Instant) -> Target? {
        guard let link = pending[slot].call.firstLink, links[link].isUsable(at: now),
            !links[link].isSuspected
        else { return nil }
        return .link(link, header(pending[slot].call.deadline, tablet: tabletIndex, now))
    }

    /// Returns the nearest replica if the call accepts stale data, and otherwise the tablet's
    /// leader.
    private mutating func holder(
        at tabletIndex: Int, for slot: Int, _ deadline: Instant, _ now: Instant
    ) -> Target {
        if let first = firstTarget(of: slot, tablet: tabletIndex, now) { return first }
        if pending[slot].call.mayBeStale, let link = nearest(at: tabletIndex, for: slot, at: now) {
            return .link(link, header(deadline, tablet: tabletIndex, now))
        }
        return chooseLeader(at: tabletIndex, for: slot, deadline, now)
    }

    /// Returns the next step of a call to the tablet's leader. If the leader is unknown or does not
    /// answer, the call goes to any node as a scout. A node that does not lead the tablet refuses
    /// the request and names the leader. Each ``RouteTable/scoutInterval``, one call becomes a
    /// scout, and the others wait.
    private mutating func chooseLeader(
        at tabletIndex: Int, for slot: Int, _ deadline: Instant, _ now: Instant
    ) -> Target {
        if let node = routes.leader(at: tabletIndex), let link = link(of: node) {
            if links[link].isUsable(at: now), !links[link].isDoubtful {
                return .link(link, header(deadline, tablet: tabletIndex, now))
            }
            // As a scout, a long request would cross the line twice.
            if pending[slot].call.byteCount >= Dispatch.longFrameBytes, links[link].isOpening,
                !links[link].isSuspected
            {
                return .link(link, header(deadline, tablet: tabletIndex, now))
            }
        }
        if pending[slot].call.needsKnownLeader {
            return .failure(CallError(.unavailable, .notApplied, "no leader is known"))
        }
        guard routes.takeScout(at: tabletIndex, now) else {
            return .leaderless(tablet: tabletIndex)
        }
        // A node without a replica cannot name the leader, and each miss costs a pause.
        let holders = routes.replicas(at: tabletIndex).map(\.node)
        guard let link = anyLink(preferring: holders, at: now) else {
            return .pause(reachingNobody)
        }
        return .scout(link, header(deadline, tablet: tabletIndex, now))
    }

    private mutating func only(_ node: NodeID, _ deadline: Instant, _ now: Instant) -> Target {
        if let link = link(of: node), !links[link].isPromising { reach(node, at: now) }
        guard let link = link(of: node) else {
            return .unknown(CallError(.invalid, .notApplied, "there is no node \(node)"))
        }
        guard links[link].isUsable(at: now) else {
            return .failure(CallError(.unavailable, .notApplied, links.complaint(about: link)))
        }
        return .link(link, header(deadline, tablet: nil, now))
    }

    /// Inlined, because a call would copy the whole state.
    @inline(__always)
    private func header(
        _ deadline: Instant, tablet tabletIndex: Int?, _ now: Instant
    ) -> RequestHeader {
        let left = deadline.since(now).wholeMilliseconds
        let timeout = UInt32(min(max(left, 1), Int(UInt32.max)))
        guard let tabletIndex else {
            return RequestHeader(
                epoch: epoch, timeoutMilliseconds: timeout, tablet: .directory,
                generation: .first)
        }
        let tablet = routes.reference(at: tabletIndex)
        return RequestHeader(
            epoch: epoch, timeoutMilliseconds: timeout, keyspace: tablet.keyspace,
            tablet: tablet.id, generation: tablet.generation)
    }

    /// The reasons why no node can be reached, for an error message.
    var reachingNobody: String {
        let complaints = links.filter { !$0.isTunnel }.prefix(5).map(\.complaint)
        return "no node answers: " + complaints.joined(separator: "; ")
    }
}

extension Directory {
    /// Whether this directory is older than `other`. The epoch counts first, because versions can
    /// be lower after an operator's recovery (Rule C10).
    fileprivate func isOlder(than other: Directory) -> Bool {
        (epoch, version) < (other.epoch, other.version)
    }
}

extension Link {
    /// The endpoint and its last problem, for an error message.
    var complaint: String { problem.isEmpty ? "\(endpoint)" : "\(endpoint): \(problem)" }

    /// Whether the connection is being opened.
    var isOpening: Bool {
        switch state {
        case .connecting, .greeting: true
        case .idle, .ready, .resting: false
        }
    }
}
