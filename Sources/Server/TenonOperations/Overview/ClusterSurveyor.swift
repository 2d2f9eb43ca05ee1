package import TenonClient
package import TenonCore
package import TenonText
package import TenonWire

/// Asks all nodes for the data of the console, at most once per second. Concurrent callers share
/// the result.
package actor ClusterSurveyor {
    /// The place from which the cluster is seen.
    package enum Vantage: Sendable {
        /// A node, which has its own directory, and the cluster's time.
        case node(@Sendable () async -> (NodeReading, WallTime))
        /// Another machine. It takes the view of the named node, or else of the readiest one.
        case client(preferring: String?)
    }

    /// The longest wait for a node. A page must show a silent node within 3 s.
    private static let timeout = Duration.milliseconds(900)
    /// The longest additional wait for a far node that answers heartbeats.
    private static let travelMax = Duration.milliseconds(1_200)
    /// The additional wait of another machine, which knows no round trips.
    private static let clientTravel = Duration.milliseconds(500)

    private let client: TenonClient
    private let vantage: Vantage
    private let surveys = SharedAnswer<ClusterSurvey>()
    private let loads = SharedAnswer<LoadOverview>()
    private let days = SharedAnswer<[HistoryPoint]>()
    private var sightings: [NodeID: ClusterSurvey.Sighting] = [:]
    /// The last answer of each node, so that the past of a lost node stays in the sum.
    private var minutes: [NodeID: [HistoryPoint]] = [:]

    package init(_ client: TenonClient, from vantage: Vantage) {
        self.client = client
        self.vantage = vantage
    }

    /// Returns the state of all nodes.
    package func survey() async throws(TenonError) -> ClusterSurvey {
        try await surveys.value { () async throws(TenonError) in try await self.ask() }
    }

    /// Returns the causes of the load, with the keys that the surveyor's own client may read.
    package func load() async throws(TenonError) -> JSON {
        try await loads.value { [client] () async throws(TenonError) in
            try await LoadOverview(asking: client, after: self.survey())
        }.json
    }

    /// Returns the history of the cluster for each minute of the last day.
    package func day() async throws(TenonError) -> JSON {
        try await days.value { () async throws(TenonError) in try await self.askForMinutes() }.json
    }

    private func askForMinutes() async throws(TenonError) -> [HistoryPoint] {
        let survey = try await survey()
        try survey.directory.requireSafeDefaults(for: "the history of a day")
        let nodes = survey.answeringNodes
        let answers = await client.askEach(nodes) { [client] node throws(TenonError) in
            try await client.minutes(of: node.id)
        }
        minutes = minutes.filter { survey.directory.node($0.key) != nil }
        for case (let node, .success(let points)) in zip(nodes, answers) {
            // A node that has restarted has forgotten its earlier minutes.
            let earlier = (minutes[node.id] ?? []).filter { $0.time < points.first?.time ?? .never }
            minutes[node.id] = (earlier + points).suffix(HistoryPoint.minutesMax)
        }
        let end = nodes.compactMap { minutes[$0.id]?.last?.time }.min() ?? survey.time
        return HistoryPoint.sum(
            of: Array(minutes.values), step: 60_000, count: HistoryPoint.minutesMax, until: end)
    }

    private func ask() async throws(TenonError) -> ClusterSurvey {
        switch vantage {
        case .node(let read):
            let (reading, time) = await read()
            let peers = reading.summary.peers.filter(\.isAnswering)
            let reports = await reports(of: reading.directory.nodes) { node in
                let roundTrip = peers.first { $0.node == node }?.roundTripMicroseconds ?? 0
                // A new connection and its first answer need four round trips.
                return min(Duration.microseconds(roundTrip) * 4, Self.travelMax)
            }
            return survey(of: reading.directory, reports, by: reading.summary, at: time)
        case .client(let preferred): return try await ask(preferring: preferred)
        }
    }

    private func ask(preferring name: String?) async throws(TenonError) -> ClusterSurvey {
        var directory = try await client.describe()
        let reports = await reports(of: directory.nodes) { _ in Self.clientTravel }
        try reports.requireAnyRight()
        let statuses = reports.compactMap { try? $0.get().status }
        guard
            let own = statuses.first(where: { $0.name == name })
                ?? statuses.min(by: { $0.unreadyReasons.count < $1.unreadyReasons.count })
        else { throw TenonError(.unavailable, .notApplied, "no node reports its status") }
        if directory.isClipped { directory.complete(with: try await client.layout(of: own.node)) }
        let time = own.clock.time.milliseconds > 0 ? own.clock.time : .now
        return survey(of: directory, reports, by: own, at: time)
    }

    private func reports(
        of nodes: [Directory.Node], travel: @escaping @Sendable (NodeID) -> Duration
    ) async -> [Result<NodeReport, TenonError>] {
        await client.askEach(nodes) { [client] node throws(TenonError) in
            try await client.report(of: node.id, timeout: Self.timeout + travel(node.id))
        }
    }

    private func survey(
        of directory: Directory, _ reports: [Result<NodeReport, TenonError>], by own: NodeStatus,
        at time: WallTime
    ) -> ClusterSurvey {
        sightings = sightings.filter { directory.node($0.key) != nil }
        let nodes = zip(directory.nodes, reports).map { node, result in
            switch result {
            case .success(let report):
                sightings[node.id] = ClusterSurvey.Sighting(report: report, time: time)
                return StatusReport.Node(node: node, status: report.status, problem: "")
            case .failure(let error):
                return StatusReport.Node(node: node, status: nil, problem: error.message)
            }
        }
        return ClusterSurvey(
            own: own, directory: directory, nodes: nodes, sightings: sightings, at: time)
    }
}

/// The last answer to a question, which holds for a second from the question on.
private actor SharedAnswer<Value: Sendable> {
    private var last:
        (startedAt: ContinuousClock.Instant, task: Task<Result<Value, TenonError>, Never>)?
    private var isAsking = false

    func value(_ ask: @escaping @Sendable () async throws(TenonError) -> Value)
        async throws(TenonError) -> Value
    {
        if let last, isAsking || .now - last.startedAt < .seconds(1) {
            return try await last.task.value.get()
        }
        isAsking = true
        let task = Task { () -> Result<Value, TenonError> in
            defer { isAsking = false }
            do throws(TenonError) { return .success(try await ask()) } catch {
                return .failure(error)
            }
        }
        last = (.now, task)
        return try await task.value.get()
    }
}
