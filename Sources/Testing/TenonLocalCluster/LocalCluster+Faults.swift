internal import Glibc

/// Methods that stop, kill, pause and resume nodes.
extension LocalCluster {
    /// The longest wait for a node to end after SIGTERM, in seconds. Then the node is killed.
    static let stopSecondsMax = 15
    /// The longest wait for a killed process to end, in seconds.
    static let killSecondsMax = 10

    /// Stops all nodes with SIGTERM, and kills each node that does not end in time. No node runs
    /// when the method returns. The services and the standby of the cluster end, too.
    ///
    /// - Returns: The names of the killed nodes.
    @discardableResult
    package func stop() async throws -> [String] {
        kill(Service.allCases)
        var killed = try await LocalPair(of: self)?.second.stop().map { "standby/" + $0 } ?? []
        let running = layout.nodes.compactMap { node in
            process(of: node).map { (node: node, process: $0) }
        }
        for (_, process) in running {
            process.signal(SIGTERM)
            process.signal(SIGCONT)  // A paused process handles SIGTERM after SIGCONT.
        }
        for (node, process) in running {
            if await process.ends(withinSeconds: LocalCluster.stopSecondsMax) { continue }
            killed.append(node.name)
            try await kill(node)
        }
        for node in layout.nodes { try LocalFile.remove(pidPath(of: node)) }
        return killed
    }

    /// Sends SIGKILL to all nodes and services, also to those of the standby. The method does not
    /// throw, so that a failed run can always clean up.
    package func kill() {
        kill(Service.allCases)
        LocalPair(of: self)?.second.kill()
        for node in layout.nodes { lastProcess(of: node)?.killAndReap() }
    }

    /// Kills a node with SIGKILL, and returns when its process has ended.
    package func kill(_ node: Node) async throws {
        try await running(node).end(as: node.name)
        try LocalFile.remove(pidPath(of: node))
    }

    /// Pauses a node with SIGSTOP. The connections of the process stay open, and the kernel still
    /// acknowledges the data that arrives.
    package func pause(_ node: Node) async throws {
        let process = try running(node)
        process.signal(SIGSTOP)
        _ = await process.reaches(.paused, withinSeconds: LocalCluster.killSecondsMax)
    }

    /// Resumes a paused node with SIGCONT.
    package func resume(_ node: Node) throws(ClusterError) {
        try running(node).signal(SIGCONT)
    }

    /// Resumes all paused nodes. The method throws no error, so that an interrupted run can always
    /// clean up.
    package func resumeAll() {
        for node in layout.nodes { process(of: node)?.signal(SIGCONT) }
    }

    /// Stops a node with SIGTERM, and kills the node if it does not end in time. Does nothing if
    /// the node does not run.
    package func stop(_ node: Node) async throws {
        guard let process = process(of: node) else { return }
        process.signal(SIGTERM)
        process.signal(SIGCONT)
        if await !process.ends(withinSeconds: LocalCluster.stopSecondsMax) {
            try await kill(node)
        }
        try LocalFile.remove(pidPath(of: node))
    }

    /// Waits until the process of the node ends by itself, and returns whether this happened in
    /// time.
    package func ends(_ node: Node, withinSeconds seconds: Int) async throws -> Bool {
        guard let process = process(of: node) else { return true }
        guard await process.ends(withinSeconds: seconds) else { return false }
        try LocalFile.remove(pidPath(of: node))
        return true
    }

    private func running(_ node: Node) throws(ClusterError) -> ProcessIdentity {
        guard let process = process(of: node) else { throw .nodeNotRunning(name: node.name) }
        return process
    }
}

extension ProcessIdentity {
    /// Kills the process, and waits for its end. An error calls the process `name`.
    package func end(as name: String) async throws(ClusterError) {
        signal(SIGKILL)
        guard await ends(withinSeconds: LocalCluster.killSecondsMax) else {
            throw .nodeDoesNotEnd(name: name, pid: pid)
        }
    }

    /// Waits until the process has ended, and returns whether this happened in time. If the process
    /// is a child of this process, the method also collects the exit status.
    package func ends(withinSeconds seconds: Int) async -> Bool {
        let hasEnded = await reaches(.ended, withinSeconds: seconds)
        if hasEnded { reap() }
        return hasEnded
    }

    /// Polls the state of the process, and returns whether the process reached `state` in time.
    ///
    /// The kernel reports the end of a process only to the parent, which is often another command.
    fileprivate func reaches(_ state: ProcessState, withinSeconds seconds: Int) async -> Bool {
        let deadline = ContinuousClock.now + .seconds(seconds)
        while self.state != state {
            guard ContinuousClock.now < deadline else { return false }
            // After a cancellation, the wait continues, because the caller relies on the end of the
            // process.
            _ = try? await Task.sleep(for: .milliseconds(2))
        }
        return true
    }
}
