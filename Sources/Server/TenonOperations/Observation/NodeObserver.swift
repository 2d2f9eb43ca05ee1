package import TenonClient
package import TenonCore
package import TenonText
package import TenonWire

/// The observations of one node, for HTTP and for requests of clients. Any thread may use it.
///
/// The node's event loop only adds notices and a pulse, and takes a reading on request. All sums
/// and all text are computed by the task that asks.
package final class NodeObserver: Sendable {
    /// The running node.
    package struct Source: Sendable {
        /// Takes a reading on the node's event loop.
        var read: @Sendable () async -> NodeReading
        /// Returns the figures that only the server knows.
        var figures: @Sendable () -> ServerFigures
        /// Asks the nodes of the cluster, in the name of this node.
        var client: TenonClient

        package init(
            read: @escaping @Sendable () async -> NodeReading,
            figures: @escaping @Sendable () -> ServerFigures, client: TenonClient
        ) {
            self.read = read
            self.figures = figures
            self.client = client
        }
    }

    private struct State {
        var journal = Journal()
        var samples = SampleWindow()
        var source: Source?
        var surveyor: ClusterSurveyor?
        var pulse: (at: ContinuousClock.Instant, unreadyReasons: [String])?
        /// The moment of the last pulse, and the instant at which its time was right.
        var moment: (was: ClusterMoment, at: ContinuousClock.Instant)
        var mode = ModeWatch()
        var check: (version: Timestamp, check: TopologyCheck)?
    }

    /// The time without a pulse after which the node is not ready, and after which it is not live.
    private static let readySilenceMax = Duration.seconds(3)
    private static let liveSilenceMax = Duration.seconds(10)
    /// The number of events in a report.
    private static let reportedEventsMax = 100

    package let name: String
    private let state: Locked<State>

    package init(name: String, at time: WallTime) {
        self.name = name
        state = Locked(State(moment: (ClusterMoment(time: time, isAgreed: false), .now)))
    }

    // MARK: Called by the server

    /// Connects the observer to the node, which has read its data folder.
    package func attach(_ source: Source) {
        let surveyor = ClusterSurveyor(
            source.client, from: .node { (await source.read(), self.time) })
        state.withLock {
            ($0.source, $0.surveyor) = (source, surveyor)
            $0.pulse = $0.pulse ?? (.now, ["the node is starting"])
        }
    }

    /// Notes that the node's event loop runs.
    ///
    /// - Parameter age: measures the time since `moment`. A node can stall at any point of a turn.
    package func pulse(unreadyReasons: [String], at moment: ClusterMoment, age: () -> TimeSpan) {
        // The age is measured last, so a stall between the two lines cannot set the time back.
        let now = ContinuousClock.now
        let instant = now - .nanoseconds(age().nanoseconds)
        state.withLock { ($0.pulse, $0.moment) = ((now, unreadyReasons), (moment, instant)) }
    }

    package func add(_ notice: Notice, at time: WallTime) {
        state.withLock { $0.journal.add(notice, at: time) }
    }

    package func add(_ operations: [SlowOperation]) {
        state.withLock { state in for operation in operations { state.journal.add(operation) } }
    }

    package func add(_ samples: [LoadSample]) {
        state.withLock { $0.samples.add(samples, at: .now) }
    }

    /// Adds a point to the history. Must be called once per second.
    ///
    /// - Returns: a notice if the mode of the cluster has changed.
    package func tick() async -> Notice? {
        guard let reading = await reading() else { return nil }
        let (totals, down, time) = (Totals(reading), reading.lostNodes, time)
        let mode = down.isEmpty ? .normal : ClusterMode(check(of: reading))
        return state.withLock {
            $0.journal.add(totals, at: time)
            $0.samples.advance(to: .now)
            return $0.mode.note(mode, silent: down.compactMap { reading.directory.node($0)?.name })
        }
    }

    // MARK: Health

    /// The time of the cluster, or of this machine while the cluster's time is unknown.
    package var time: WallTime { moment.time }

    /// The moment of the last pulse, with the present time.
    package var moment: ClusterMoment {
        var (moment, instant) = state.withLock { $0.moment }
        moment.time = moment.time.later(by: TimeSpan(.now - instant))
        return moment
    }

    /// Whether a restart is pointless: the event loop runs, or the node still reads its folder.
    package var isLive: Bool {
        state.withLock { $0.pulse.map { .now - $0.at < Self.liveSilenceMax } ?? true }
    }

    /// The reasons why a load balancer should not use the node; empty if the node is ready.
    package var unreadyReasons: [String] {
        guard let pulse = state.withLock({ $0.pulse }) else {
            return ["the node is reading its data folder"]
        }
        return .now - pulse.at < Self.readySilenceMax
            ? pulse.unreadyReasons : ["the node's event loop does not run"]
    }

    // MARK: Observations

    package var events: [NodeEvent] { state.withLock { $0.journal.events }.elements }
    package var history: [HistoryPoint] { state.withLock { $0.journal.history }.elements }
    package var slowOperations: [SlowOperation] {
        state.withLock { $0.journal.slowOperations }.elements
    }

    package var minutes: [HistoryPoint] { state.withLock { $0.journal.minutes }.elements }

    /// Returns the largest parts of the node's load, with the keys for which `isReadable` holds.
    package func hotspots(showing isReadable: (Bytes, KeyspaceID) -> Bool) -> [Hotspot] {
        state.withLock { $0.samples }.hotspots(showing: isReadable)
    }

    // The following methods return nil while the node reads its data folder.

    /// Returns the metrics as text for Prometheus.
    package func metrics() async -> [UInt8]? {
        guard let source, let reading = await reading() else { return nil }
        let counts = state.withLock { $0.journal.counts }
        return MetricsPage(reading, check(of: reading), source.figures(), events: counts).bytes
    }

    /// Returns the report for the consoles of all nodes.
    package func report() async -> NodeReport? {
        await reading().map {
            NodeReport(
                status: $0.status, events: events.suffix(Self.reportedEventsMax), history: history)
        }
    }

    /// Returns the directory without keys.
    package func layout() async -> Directory? { await reading()?.directory.layout }

    /// Returns the status of this node as JSON.
    package func status() async -> JSON? {
        guard let reading = await reading(), let own = reading.directory.node(reading.summary.node)
        else { return nil }
        let node = StatusReport.Node(node: own, status: reading.status, problem: "")
        return StatusReport([node]).json(node)
    }

    /// The view of the whole cluster from this node.
    package var surveyor: ClusterSurveyor? { state.withLock { $0.surveyor } }

    private var source: Source? { state.withLock { $0.source } }

    private func reading() async -> NodeReading? { await source?.read() }

    /// Returns the losses that the keyspaces survive, as far as this node reaches the other nodes.
    private func check(of reading: NodeReading) -> TopologyCheck {
        let (version, down) = (reading.directory.version, Set(reading.silentNodes))
        if let last = state.withLock({ $0.check }), last.version == version, last.check.down == down
        {
            return last.check
        }
        let check = TopologyCheck(
            reading.directory, down: down, missing: MissingReplicas(reading.directory, []))
        state.withLock { $0.check = (version, check) }
        return check
    }
}

/// Reports a new mode of the cluster when it has lasted, so that a start causes no report.
struct ModeWatch {
    private static let secondsMin = 3

    private var reported = ClusterMode.normal
    private var candidate = (mode: ClusterMode.normal, seconds: 0)

    /// Takes the mode of one second. `silent` are the names of the nodes that do not answer.
    mutating func note(_ mode: ClusterMode, silent: [String]) -> Notice? {
        candidate = (mode, mode == candidate.mode ? candidate.seconds + 1 : 1)
        guard mode != reported, candidate.seconds >= ModeWatch.secondsMin else { return nil }
        defer { reported = mode }
        let change = "the mode has changed from \(reported.rawValue) to \(mode.rawValue)"
        guard mode != .normal else { return Notice(.info, .modeChanged, change) }
        return Notice(
            mode == .majorityLost ? .error : .warning, .modeChanged,
            "\(change): no answer from \(silent.prefix(16).joined(separator: ", "))")
    }
}

extension NodeReading {
    /// The silent nodes of a formed cluster. Before the formation, nothing is lost: the founders
    /// start one after another.
    var lostNodes: [NodeID] { summary.state == "forming" ? [] : silentNodes }

    /// The nodes that this node reaches neither directly nor through another node.
    fileprivate var silentNodes: [NodeID] {
        summary.peers.filter { !$0.isAnswering && $0.relay == NodeID(0) }.map(\.node)
    }
}
