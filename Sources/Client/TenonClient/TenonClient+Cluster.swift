package import TenonCore
internal import TenonDispatch
package import TenonWire

/// Status, orders and faults, for the `tenon` command and other tools of this package.
extension TenonClient {
    /// Requests the nodes, keyspaces and tablets from any node. A node that is cut off can return
    /// an old directory.
    package func describe(timeout: Duration? = nil) async throws(TenonError) -> Directory {
        try await describe(deadline: deadline(after: timeout))
    }

    /// Requests the directory from its presumed leader, which has the newest copy.
    package func describeAtLeader() async throws(TenonError) -> Directory {
        let answer = try await perform(.ask(.describe), .tablet(.directory), timeout: nil)
        guard case .directory(let directory) = answer else { throw answer.unexpectedAnswer }
        return directory
    }

    /// Requests a node's own status. If the node cannot be reached, the call fails as `unavailable`
    /// without a retry.
    package func status(
        of node: NodeID, timeout: Duration? = nil
    ) async throws(TenonError) -> NodeStatus {
        let answer = try await perform(.ask(.status), .node(node), timeout: timeout)
        guard case .status(let status) = answer else { throw answer.unexpectedAnswer }
        return status
    }

    /// Requests the status, the newest events and the history of a node.
    package func report(of node: NodeID, timeout: Duration? = nil) async throws(TenonError)
        -> NodeReport
    {
        try await perform(.ask(.monitor(.report)), .node(node), timeout: timeout).value()
    }

    /// Requests the last events of a node, oldest first.
    package func events(of node: NodeID) async throws(TenonError) -> [NodeEvent] {
        try await list(.events, of: node)
    }

    /// Requests the last slow operations of a node, oldest first.
    ///
    /// - Parameter directory: its version tells whether all nodes can name the clients.
    package func slowOperations(of node: NodeID, in directory: Directory) async throws(TenonError)
        -> [SlowOperation]
    {
        guard directory.logic.inForce >= .safeDefaults else {
            return try await list(.slowOperations, of: node)
        }
        let named: [SlowOperation.WithClient] = try await list(.slowClients, of: node)
        return named.map(\.operation)
    }

    /// Requests the largest parts of a node's load, with the keys that this client may read.
    package func hotspots(of node: NodeID) async throws(TenonError) -> [Hotspot] {
        try await list(.hotspots, of: node)
    }

    /// Requests the figures of a node for each minute of the last day, oldest first.
    package func minutes(of node: NodeID) async throws(TenonError) -> [HistoryPoint] {
        try await list(.minutes, of: node)
    }

    private func list<Value: WireValue>(_ request: MonitorRequest, of node: NodeID)
        async throws(TenonError) -> [Value]
    {
        let list: WireList<Value> = try await observation(request, of: node).value()
        return list.values
    }

    /// Requests all keyspaces and replicas, without keys.
    package func layout(of node: NodeID) async throws(TenonError) -> Directory {
        try await observation(.layout, of: node).value()
    }

    /// Requests the metrics of a node as text for Prometheus.
    package func metrics(of node: NodeID) async throws(TenonError) -> Bytes {
        try await observation(.metrics, of: node).bytes()
    }

    /// Requests the last lines of a node's log.
    package func log(of node: NodeID) async throws(TenonError) -> Bytes {
        try await observation(.log, of: node).bytes()
    }

    private func observation(_ request: MonitorRequest, of node: NodeID) async throws(TenonError)
        -> Answer
    {
        try await perform(.ask(.monitor(request)), .node(node), timeout: nil)
    }

    /// Orders the leader of a tablet to hand over to a node. The call returns when the leader has
    /// accepted the order. The status shows whether the leadership has moved.
    package func transferLeadership(
        of tablet: TabletID, to node: NodeID, timeout: Duration? = nil
    ) async throws(TenonError) {
        _ = try await perform(
            .ask(.transferLeadership(to: node)), .tablet(tablet), timeout: timeout)
    }

    /// Sends an order to the directory's leader. The call returns when the order is committed. The
    /// directory then shows its progress.
    ///
    /// - Throws: `.invalid` with the necessary correction; `.unavailable` while the directory has
    ///   no leader.
    /// - Returns: the version of tablet 1 at the commit; 0 if nothing had to change.
    @discardableResult
    package func direct(_ order: DirectoryOrder, timeout: Duration? = nil) async throws(TenonError)
        -> Timestamp
    {
        try order.check()
        let deadline = deadline(after: timeout)
        for _ in 0..<TenonClient.conflictsMax {
            let answer = try await perform(
                .ask(.direct(order)), .tablet(.directory), deadline: deadline)
            // The transaction fails if another change of the directory was committed first.
            guard case .outcome(.transaction(let version, let hasSucceeded, _), _) = answer else {
                guard answer == .done else { throw answer.unexpectedAnswer }
                return .zero
            }
            if hasSucceeded { return version }
        }
        throw TenonError(
            .unavailable, .notApplied, "the directory changes all the time: try again later")
    }

    /// Lets the directory's leader make all checks of an order, and change nothing.
    ///
    /// - Throws: the error with which ``direct(_:timeout:)`` would fail.
    package func rehearse(_ order: DirectoryOrder) async throws(TenonError) {
        try order.check()
        try await rehearse(.direct(order), .tablet(.directory))
    }

    /// The dry run of ``transferLeadership(of:to:timeout:)``.
    package func rehearseTransfer(of tablet: TabletID, to node: NodeID) async throws(TenonError) {
        try await rehearse(.transferLeadership(to: node), .tablet(tablet))
    }

    /// The dry run of a request that any node takes.
    package func rehearse(request: RequestBody) async throws(TenonError) {
        try await rehearse(request, .anywhere)
    }

    private func rehearse(_ body: RequestBody, _ route: Call.Route) async throws(TenonError) {
        precondition(body.hasDryRun, "the node would carry the request out")
        try await describe().requireSafeDefaults(for: "this dry run")
        let context = CallContext(session: nil, trace: .dryRun, readBytesMax: .max)
        let call = Call(
            work: .ask(body), route: route, deadline: deadline(after: nil), context: context)
        do throws(TenonError) {
            _ = try await loop.perform(call).get()
        } catch {
            throw TenonError(error.kind, .notApplied, error.message)
        }
    }

    /// The largest number of attempts to commit an order while other changes are committed first.
    private static let conflictsMax = 20

    /// Tells a node that an operator accepts the time that the clocks show (Rule S2). The node
    /// informs the other nodes.
    package func acceptClock(
        of node: NodeID, timeout: Duration? = nil
    ) async throws(TenonError) {
        _ = try await perform(.ask(.acceptClock), .node(node), timeout: timeout)
    }

    /// Orders all replicas of a tablet to compute their content digests at one version (Rule S5).
    /// The status shows the digests.
    package func computeContentDigest(
        of tablet: TabletID, timeout: Duration? = nil
    ) async throws(TenonError) {
        _ = try await perform(.ask(.contentDigest), .tablet(tablet), timeout: timeout)
    }

    /// Orders a node to purge all tables of a keyspace (Rule S13). The status shows the progress.
    package func compact(_ keyspace: KeyspaceID, on node: NodeID) async throws(TenonError) {
        _ = try await perform(.ask(.compact(keyspace)), .node(node), timeout: nil)
    }

    /// Injects a fault into a node, for a test.
    ///
    /// - Throws: ``TenonError/Kind/denied`` if the node was started without
    ///   `--enable-fault-injection`.
    package func injectFault(
        _ order: FaultOrder, on node: NodeID, timeout: Duration? = nil
    ) async throws(TenonError) {
        _ = try await perform(.ask(.injectFault(order)), .node(node), timeout: timeout)
    }

    /// Ends all injected faults of a node.
    package func clearFaults(
        on node: NodeID, timeout: Duration? = nil
    ) async throws(TenonError) {
        _ = try await perform(.ask(.clearFaults), .node(node), timeout: timeout)
    }

    /// Returns the client's copy of the directory, which can be many seconds old. Requests a
    /// directory only if the client has none yet.
    func directory(deadline: Instant) async throws(TenonError) -> Directory {
        if let directory = loop.directory { return directory }
        return try await describe(deadline: deadline)
    }

    /// Requests the directory like ``describe(timeout:)``, and waits until `deadline`.
    func describe(deadline: Instant) async throws(TenonError) -> Directory {
        let answer = try await perform(.ask(.describe), .anywhere, deadline: deadline)
        guard case .directory(let directory) = answer else { throw answer.unexpectedAnswer }
        return directory
    }
}

extension Directory {
    /// Throws unless all nodes know the requests of ``ClusterVersion/safeDefaults``. An older node
    /// would close the connection.
    package func requireSafeDefaults(for feature: String) throws(TenonError) {
        guard logic.inForce < .safeDefaults else { return }
        throw TenonError(
            .invalid, .notApplied,
            "\(feature) needs logic version \(ClusterVersion.safeDefaults): see `tenon upgrade status`"
        )
    }
}

extension DirectoryOrder {
    /// Checks the sizes of names, addresses and keys. A node closes the connection of a client that
    /// exceeds their bounds.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` with the field and its bound.
    fileprivate func check() throws(TenonError) {
        var writer = ByteWriter()
        encode(to: &writer)
        var reader = ByteReader(writer.take())
        do throws(DecodingError) {
            _ = try DirectoryOrder(from: &reader)
        } catch .tooLong(let field, let count, let bound) {
            throw TenonError(
                .invalid, .notApplied, "the \(field) has \(count) B; the bound is \(bound) B")
        } catch {
            throw TenonError(.invalid, .notApplied, "the order cannot be written: \(error)")
        }
    }
}
