import TenonClient
import TenonCore
import TenonText
import TenonWire

/// The state of the whole cluster at one moment, as one node sees it.
package final class ClusterSurvey: Sendable {
    /// The last report of a node.
    struct Sighting: Sendable {
        var report: NodeReport
        var time: WallTime
    }

    /// The node that has asked.
    let own: NodeStatus
    let time: WallTime
    /// The directory, with the leaders that the answering nodes report; 0 if none does.
    let directory: Directory
    let status: StatusReport
    let check: TopologyCheck
    let missing: MissingReplicas
    /// The last report of each node, which is old if the node does not answer.
    let sightings: [NodeID: Sighting]
    /// The parts that are computed at the first request. All principals get the same parts.
    let cache = Locked<(statusText: [UInt8]?, overview: Overview?)>((nil, nil))

    init(
        own: NodeStatus, directory: Directory, nodes: [StatusReport.Node],
        sightings: [NodeID: Sighting], at time: WallTime
    ) {
        let statuses = nodes.compactMap(\.status)
        let leaders = NodeStatus.leaders(in: statuses)
        var led = directory
        led.tablets = directory.tablets.filter { !$0.voters.isEmpty }
        for place in led.tablets.indices {
            led.tablets[place].leader = leaders[led.tablets[place].id] ?? NodeID(0)
        }
        (self.own, self.time, self.directory, self.sightings) = (own, time, led, sightings)
        status = StatusReport(nodes, in: led)
        missing = MissingReplicas(led, statuses)
        check = TopologyCheck(
            led, down: Set(nodes.filter { $0.status == nil }.map(\.node.id)), missing: missing)
    }

    /// The output of `tenon status --json`. With many tablets, the text has megabytes.
    package var statusText: [UInt8] {
        cache.withLock { cache in
            let text = cache.statusText ?? status.json.bytes
            cache.statusText = text
            return text
        }
    }

    func name(of node: NodeID) -> JSON { directory.node(node).map { .string($0.name) } ?? .null }
}

/// Asks all nodes for their reports, at most once per second. Concurrent callers share the result.
actor ClusterSurveyor {
    private static let interval = Duration.seconds(1)
    /// The longest wait for a node. A page must show a silent node within 3 s.
    private static let timeout = Duration.milliseconds(900)
    /// The longest additional wait for a far node that answers heartbeats.
    private static let travelMax = Duration.milliseconds(1_200)

    private let client: TenonClient
    private var last: (startedAt: ContinuousClock.Instant, task: Task<ClusterSurvey, Never>)?
    private var isAsking = false
    private var sightings: [NodeID: ClusterSurvey.Sighting] = [:]

    init(_ client: TenonClient) { self.client = client }

    /// Returns the last survey if it began less than a second ago, and otherwise makes a new one.
    func survey(reading read: @escaping @Sendable () async -> NodeReading, at time: WallTime) async
        -> ClusterSurvey
    {
        if let last, isAsking || .now - last.startedAt < Self.interval {
            return await last.task.value
        }
        isAsking = true
        let task = Task { await ask(await read(), at: time) }
        last = (.now, task)
        return await task.value
    }

    private func ask(_ reading: NodeReading, at time: WallTime) async -> ClusterSurvey {
        defer { isAsking = false }
        let members = reading.directory.nodes
        let peers = reading.summary.peers.filter(\.isAnswering)
        let reports = await client.askEach(members) { [client] node throws(TenonError) in
            let roundTrip = peers.first { $0.node == node.id }?.roundTripMicroseconds ?? 0
            // A new connection and its first answer need four round trips.
            let travel = min(Duration.microseconds(roundTrip) * 4, Self.travelMax)
            return try await client.report(of: node.id, timeout: Self.timeout + travel)
        }
        sightings = sightings.filter { reading.directory.node($0.key) != nil }
        let nodes = zip(members, reports).map { node, result in
            switch result {
            case .success(let report):
                sightings[node.id] = ClusterSurvey.Sighting(report: report, time: time)
                return StatusReport.Node(node: node, status: report.status, problem: "")
            case .failure(let error):
                return StatusReport.Node(node: node, status: nil, problem: error.message)
            }
        }
        return ClusterSurvey(
            own: reading.summary, directory: reading.directory, nodes: nodes, sightings: sightings,
            at: time)
    }
}
