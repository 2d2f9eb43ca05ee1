internal import TenonCore
internal import TenonDataDirectory
internal import TenonNode
package import TenonWire

/// Faults of processes and links.
extension SimulatedCluster {
    // MARK: Processes

    /// Kills the process (`kill -9`). The page cache remains, and the connections are reset.
    package func crash(_ node: Int) {
        if host(node).isRunning { end(host(node), keeping: nil) }
    }

    /// Starts a stopped node and kills it before its first connection, so its boot number rises.
    package func bootUnheard(_ node: Int, times: Int) {
        for _ in 0..<times where start(node) { crash(node) }
    }

    /// Whether other members run, and all of them remember the current boot of a host (Rule I2).
    func isBootKnown(of host: SimulatedHost) -> Bool {
        guard let own = host.node?.identity else { return false }
        let others = hosts.compactMap(\.node).filter { $0.id != own.node && $0.isFormed }
        let memories = others.map { $0.hello(to: own.node, stream: .consensus).remembered }
        return !memories.isEmpty && memories.allSatisfy { $0.first?.nonce == own.nonce }
    }

    /// Stops the process (SIGTERM). The node hands over its leaderships, and the process ends after
    /// 300 ms.
    package func stop(_ node: Int) {
        guard let process = host(node).process else { return }
        process.node.prepareToStop(now: process.host.clock.local(at: now))
        want(turnOf: process)
        schedule(after: .milliseconds(300), for: process) { [unowned self] in crash(node) }
    }

    /// Cuts the power of a host.
    ///
    /// A log write that is under way may reach the disk in part. `survival` selects the unsynced
    /// data that remains. No other node is told that the connections are gone.
    package func cutPower(_ node: Int, keeping survival: Survival = .random) {
        let host = host(node)
        if let process = host.process, let work = process.logWork {
            host.disk.crashAfter(operations: Int(generator.below(4)))
            _ = SimulatedCluster.run(work, on: process.log)
        }
        end(host, keeping: survival)
    }

    /// Ends the process of a host. With a `survival`, the power fails too.
    func end(_ host: SimulatedHost, keeping survival: Survival?) {
        if survival != nil { host.isDark = true }
        endProcess(host)
        if let survival { host.disk.cutPower(keeping: survival) } else { host.disk.crashProcess() }
        observer?.ended(host, isPowerCut: survival != nil)
    }

    /// Ends the process and its connections. The other ends learn this at once, or only after
    /// ``silenceTimeout`` if the host has lost power.
    private func endProcess(_ host: SimulatedHost) {
        guard let process = host.process else { return }
        host.process = nil
        host.isPaused = false
        host.backlog = []
        for link in links where link.from === host {
            link.state = .down
            link.generation += 1
            link.held = []
            link.pause = SimulatedLink.pauseMin
        }
        for link in links where link.to === host { loseOtherEnd(link, isDark: host.isDark) }
        for link in connections where link.process === process {
            link.endedByProcess(isDark: host.isDark)
        }
        connections.removeAll { $0.process === process }
        process.clientLinks = [:]
    }

    private func loseOtherEnd(_ link: SimulatedLink, isDark: Bool) {
        guard isDark else {
            return breakLink(link, "reset: the process is gone", isReset: true)
        }
        breakLink(link, after: SimulatedCluster.silenceTimeout, "silent")
    }

    /// Pauses the process (SIGSTOP). The connections stay open, and incoming frames wait.
    package func pause(_ node: Int) {
        if host(node).isRunning { (host(node).isPaused, host(node).frozenAt) = (true, now) }
    }

    /// Resumes the process (SIGCONT). All waiting events then happen in order.
    package func resume(_ node: Int) {
        let host = host(node)
        guard host.isPaused, let process = host.process else { return }
        (host.isPaused, host.frozenAt) = (false, now)
        let backlog = host.backlog
        host.backlog = []
        for action in backlog { schedule(after: .zero, for: process, action) }
    }

    // MARK: Links

    /// Holds back all frames from a node to another node. Number 0 stands for all clients.
    ///
    /// With `isBreaking`, node connections in this direction break after a second.
    package func cut(from: Int, to: Int, isBreaking: Bool = false) {
        let way = Way(from: NodeID(UInt32(from)), to: NodeID(UInt32(to)))
        cuts.insert(way)
        guard isBreaking else { return }
        for link in links where link.way == way {
            breakLink(link, after: .seconds(1), "no answer")
        }
    }

    /// Cuts a node off from all other nodes and, with `fromClients`, from clients.
    package func isolate(_ node: Int, fromClients: Bool = true, isBreaking: Bool = false) {
        for other in hosts where other.id != NodeID(UInt32(node)) {
            cut(from: node, to: Int(other.id.rawValue), isBreaking: isBreaking)
            cut(from: Int(other.id.rawValue), to: node, isBreaking: isBreaking)
        }
        guard fromClients else { return }
        cut(from: 0, to: node)
        cut(from: node, to: 0)
    }

    /// Heals the given directions. The frames that were held back arrive.
    package func heal(_ ways: [(from: Int, to: Int)]) {
        for (from, to) in ways {
            cuts.remove(Way(from: NodeID(UInt32(from)), to: NodeID(UInt32(to))))
        }
        for link in links where !cuts.contains(link.way) {
            let held = link.held
            link.held = []
            for bytes in held { carry(bytes, link) }
        }
        for link in connections { link.heal() }
    }

    /// Resets all connections of clients to a node.
    package func resetClients(of node: Int) {
        for link in connections where link.process.host === host(node) { link.reset() }
    }

    /// Heals all directions. The frames that were held back arrive.
    package func heal() {
        cuts.removeAll()
        heal([])
    }

    /// Sends arbitrary bytes on a link, if the link is up.
    package func sendGarbage(_ bytes: [UInt8], from: Int, to: Int, _ stream: PeerStream) {
        send(bytes, from: host(from), to: NodeID(UInt32(to)), stream)
    }

    /// Whether the link from a node to another node is up.
    package func isUp(from: Int, to: Int, _ stream: PeerStream = .consensus) -> Bool {
        link(from: host(from), to: host(to), stream)?.state == .up
    }
}
