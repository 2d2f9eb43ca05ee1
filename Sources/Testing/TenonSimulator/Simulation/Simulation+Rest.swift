internal import TenonCore
internal import TenonWire

/// Checks that run after the load, when all replicas are equal.
extension Simulation {
    private static let samplesMax = 24
    /// The time within which a restarted node must run the first write of a client.
    private static let firstWriteBound = TimeSpan.seconds(5)

    /// Reads some of the values that ``Importer`` has written. Each acknowledged value must exist,
    /// and no refused value may exist.
    func checkImports() {
        let client = cluster.makeClient()
        client.stretch.longOneIn = 1
        for sample in injector.importer.samples(atMost: Simulation.samplesMax) {
            guard report.failure == nil else { return }
            client.stretch.valueBytes = sample.valueBytes
            let result = ask(client, .get(key: sample.key, at: nil), tablet: sample.tablet)
            guard case .answer(.value(let value, _)) = result else {
                let answer = result.map { "\($0)" } ?? "no answer"
                return fail(.liveness, "\(sample.key) cannot be read: \(answer)")
            }
            if value?.bytes != sample.value {
                let (found, wanted) = (value?.bytes.description, sample.value?.description)
                fail(
                    .importsKept,
                    "\(sample.key) has \(found ?? "no value"), its writer was told of "
                        + (wanted ?? "none"))
            }
        }
    }

    /// Makes a call, and lets time pass until its result.
    func ask(_ client: SimulatedClient, _ body: RequestBody, tablet: TabletID) -> CallResult? {
        // After a failure no time passes, so earlier calls of the client never end.
        guard report.failure == nil else { return nil }
        var result: CallResult?
        client.start(body, tablet: tablet, within: .seconds(5)) { result = $0 }
        _ = pass(atMost: .seconds(6)) { result != nil }
        return result
    }

    /// Lets the cluster rest for `span`, with twelve writes. Then restarts each node, and
    /// immediately sends a write from a new client. This client knows the cluster's time only from
    /// the node's welcome message (Rule S3).
    func checkRest(of span: TimeSpan) {
        guard let tablet = dataTablets.first else { return }
        let key = Bytes("!rest")
        for _ in 0..<12 {
            pass(span / 12)
            let body = cluster.client.write(.put(key: key, value: "rest", condition: .none))
            _ = ask(cluster.client, body, tablet: tablet.id)
        }
        for host in cluster.hosts where host.isRunning {
            guard report.failure == nil else { return }
            let rank = Int(host.id.rawValue)
            cluster.crash(rank)
            pass(.milliseconds(100))
            // The fault injector also restarts nodes, and may have been faster.
            if !host.isRunning { cluster.start(rank) }
            checkFirstWrite(to: tablet.id, at: rank - 1, of: key)
            pass(.seconds(2))
        }
    }

    private func checkFirstWrite(to tablet: TabletID, at rank: Int, of key: Bytes) {
        var manners = cluster.options.clients
        manners.takesWelcomedTime = true
        manners.singleAttempts = 0
        let client = cluster.makeClient(manners)
        var result: CallResult?
        client.start(
            client.write(.put(key: key, value: "first", condition: .none)), tablet: tablet,
            within: Simulation.firstWriteBound, at: rank
        ) { result = $0 }
        _ = pass(atMost: Simulation.firstWriteBound * 2) { result != nil }
        // The client repeats an expired write with a new session, but only if no answer was lost.
        if let expiry = client.lastExpiry { result = .answer(expiry) }
        if case .answer(.outcome(.written, _))? = result { return }
        fail(
            .firstWriteRuns,
            "a client's first write, to \(cluster.hosts[rank].name) right after its start, came to "
                + (result.map { "\($0)" } ?? "nothing"))
    }
}
