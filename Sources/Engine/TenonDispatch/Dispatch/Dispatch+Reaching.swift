internal import TenonCore
internal import TenonWire

/// The opening of links, and the search for a path that works (Docs/Design/Client.md).
extension Dispatch {
    /// The largest number of unused links that one event opens.
    private static let linksOpenedMax = 16

    /// Returns the link to a node. A link to a member of the newest directory comes first.
    @inline(__always)
    func link(of node: NodeID) -> Int? {
        for link in links.indices where links[link].isChosen && links[link].node == node {
            return link
        }
        return links.firstIndex { $0.node == node && !$0.isTunnel }
    }

    /// Opens a link, unless the link is open, is being opened, or pauses after a failure.
    mutating func open(_ link: Int, asDetour isDetour: Bool = false, at now: Instant) {
        guard links[link].openIfNeeded(asDetour: isDetour, at: now) else { return }
        if let target = links[link].tunnelTarget {
            let entries = links.entries(to: target)
            links[link].enter(atOneOf: entries, &random)
        }
        effects.connects.append(link)
        wakeNoLater(than: now + Dispatch.watchInterval)
    }

    /// Chooses the link of a node again, after one of its links has changed.
    mutating func chooseLink(of node: NodeID?) {
        if let node, routes.directory?.node(node) != nil { links.choose(for: node) }
    }

    /// Tries all paths to a member at once, because its link does not answer.
    mutating func reach(_ node: NodeID?, mayTunnel: Bool = true, at now: Instant) {
        guard let node, let chosen = link(of: node), links[chosen].isChosen else { return }
        var needsTunnel = mayTunnel
        for link in links.indices where links[link].node == node && !links[link].isTunnel {
            open(link, asDetour: link != chosen, at: now)
            if links[link].makesTunnelNeedless { needsTunnel = false }
        }
        if needsTunnel, let tunnel = links.tunnel(to: node) {
            open(tunnel, asDetour: true, at: now)
        }
        links.choose(for: node)
    }

    /// Opens the program's endpoints and the members' links that were never used. So all silent
    /// addresses together cost one wait.
    mutating func openUntriedLinks(asDetours areDetours: Bool = false, at now: Instant) {
        let untried = links.indices.filter {
            links[$0].state == .idle && (links[$0].isGiven || links[$0].isChosen)
        }
        for link in untried.prefix(Dispatch.linksOpenedMax) {
            open(link, asDetour: areDetours, at: now)
        }
    }

    /// Tests the other nodes in the city of a silent node. They get no scout until they answer, so
    /// a lost city costs one wait, and not one for each of its nodes.
    mutating func testNeighbours(of silent: NodeID, at now: Instant) {
        func city(of node: Directory.Node) -> String? {
            (try? Locality(parsing: node.locality))?.name(at: "city")
        }
        guard let directory = routes.directory, let lost = directory.node(silent).flatMap(city)
        else { return }
        let neighbours = directory.nodes.filter { city(of: $0) == lost }
        guard neighbours.count < directory.nodes.count else { return }
        for node in neighbours.prefix(Dispatch.linksOpenedMax) where node.id != silent {
            guard let link = link(of: node.id) else { continue }
            if links[link].state == .idle {
                open(link, asDetour: true, at: now)
            } else if links[link].state == .ready, !links[link].watch.isPinged {
                links[link].watch.pinged(at: now)
                ping(link, at: now)
            }
        }
    }

    /// Tries the direct paths to the nodes that the client reaches through tunnels.
    mutating func retryDirectPaths(at now: Instant) {
        for link in links.indices where links[link].isTunnel && links[link].isChosen {
            reach(links[link].node, mayTunnel: false, at: now)
        }
    }

    /// Closes a tunnel on which no call waits, if a direct link answers or the node has left.
    mutating func closeIfNeedless(tunnel: Int) {
        guard !links[tunnel].isChosen, links[tunnel].state == .ready || links[tunnel].isOpening,
            !links.contains(where: {
                $0.node == links[tunnel].node && $0.isChosen && !$0.isAnswering
            }),
            !(0..<pending.capacity).contains(where: { pending[$0].stage.link == tunnel })
        else { return }
        effects.closes.append(tunnel)
        links[tunnel].close()
    }

    /// Finds other ways for the calls that wait for a link which is slow to open.
    mutating func bypass(_ link: Int, at now: Instant) {
        let waiting = (0..<pending.capacity).filter { pending[$0].stage == .queued(link: link) }
        guard !waiting.isEmpty else { return }
        openUntriedLinks(asDetours: true, at: now)
        reach(links[link].node, at: now)
        for slot in waiting where pending.isUsed(slot) {
            pending[slot].attempts.held("\(links[link].endpoint) does not answer")
            route(slot, at: now)
        }
    }

    /// Routes the calls for which a newly opened link may be the best one.
    mutating func routeQueuedCalls(after opened: Int, at now: Instant) {
        for slot in 0..<pending.capacity where pending.isUsed(slot) {
            guard case .queued(let link) = pending[slot].stage,
                !links[link].isPromising || !links[link].isChosen || link == opened
            else { continue }
            // The open link gets the next turn. Another link might be silent.
            cursor = opened + links.count - 1
            route(slot, at: now)
        }
    }

    /// Returns a usable link. Members of the directory come first, then nodes that answer, then
    /// the nodes in `preferred`. Between equal links, the client takes turns.
    ///
    /// No call waits for a link that has failed, if there is a choice. Such links open meanwhile.
    mutating func anyLink(preferring preferred: [NodeID] = [], at now: Instant) -> Int? {
        // If most members are gone, the directory may be old, and its last member may be removed.
        let failed = links.count { $0.isChosen && !$0.isPromising }
        let areMostGone = failed * 2 >= links.count(where: \.isChosen)
        for link in links.indices where !links[link].isPromising {
            if links[link].isChosen {
                let isNeeded = areMostGone || preferred.contains { $0 == links[link].node }
                reach(links[link].node, mayTunnel: isNeeded, at: now)
            } else if areMostGone, !links[link].isTunnel {
                open(link, at: now)
            }
        }
        var best: (link: Int, rank: Int)?
        for step in 1...links.count {
            let link = (cursor + step) % links.count
            let isSpare = !links[link].isChosen && links[link].owner != nil
            guard links[link].isUsable(at: now), !isSpare else { continue }
            let isSound = links[link].isPromising && !links[link].watch.isPinged
            let health = isSound ? 3 : links[link].isDoubtful ? 0 : 2
            let standing =
                (links[link].isChosen && !areMostGone ? 4 : 0) + health
                + (links[link].isDoubtful && links[link].isOpening ? 1 : 0)
            let rank = 2 * standing + (preferred.contains { $0 == links[link].node } ? 1 : 0)
            if rank > best?.rank ?? -1 { best = (link, rank) }
        }
        if let best { cursor = best.link }
        return best?.link
    }
}
