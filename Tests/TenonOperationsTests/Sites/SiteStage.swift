import TenonCore
import TenonDirectory
import TenonNodeSettings
import TenonSimulator
import TenonWire

@testable import TenonNode
@testable import TenonOperations

/// A simulated cluster with an audit log on a ``SiteLayout``.
final class SiteStage {
    /// A promise that the cluster has not kept.
    struct Broken: Error {
        let promise: String
        let detail: String
    }

    let cluster: SimulatedCluster
    private let layout: SiteLayout
    private var writes: UInt64 = 0
    private var auditRecords: UInt64 = 0

    init(_ layout: SiteLayout, roundTrip: TimeSpan = .zero) throws {
        self.layout = layout
        var options = ClusterOptions(seed: 1)
        options.spareCount = layout.hasWitness ? 1 : 0
        options.nodeCount = layout.nodes.count - options.spareCount
        cluster = SimulatedCluster(options)
        for (host, node) in zip(cluster.hosts, layout.nodes) {
            host.adjust = { ($0.locality, $0.auditSecret) = (node.locality, Secret("secret")) }
            host.isWitness = node.isWitness
        }
        cluster.distances.roundTrip = roundTrip
        cluster.distances.cities = ["a", "b", "c", "d"].map { city in
            (city == "a" ? [0] : [])
                + layout.nodes.filter { $0.sites[0] == city }.map { Int($0.id.rawValue) }
        }
        try check(cluster.form(), "the cluster forms")
        if layout.hasWitness {
            try check(cluster.join(layout.nodes.count) == nil, "the witness joins")
        }
        try wait("the directory knows the layout") {
            directory.nodes.map(\.locality) == layout.localities
                && directory.keyspace(.audit) != nil
        }
    }

    /// The newest directory, with the actual leaders.
    var directory: Directory {
        var directory =
            cluster.hosts.compactMap { $0.node?.describe() }.max { $0.version < $1.version }
            ?? Directory(nodes: [], keyspaces: [], tablets: [])
        for (place, tablet) in directory.tablets.enumerated() {
            directory.tablets[place].leader = NodeID(UInt32(cluster.leader(of: tablet.id) ?? 0))
        }
        return directory
    }

    func check(_ holds: Bool, _ promise: String, _ detail: @autoclosure () -> Any = "") throws {
        guard holds else { throw Broken(promise: promise, detail: "\(layout): \(detail())") }
    }

    func wait(_ promise: String, until holds: () -> Bool) throws {
        let isKept = cluster.run(within: .seconds(60), every: .milliseconds(250), until: holds)
        try check(
            isKept, promise, directory.tablets.map { ($0.id, $0.leader, $0.everyone.map(\.node)) })
    }

    /// Gives an order, again if the directory changes its leader meanwhile.
    func give(_ order: DirectoryOrder) throws {
        let refusal = cluster.direct(order).flatMap { _ in cluster.direct(order) }
        try check(refusal?.contains("already") ?? true, "the order is accepted", refusal ?? "")
        cluster.run(for: .milliseconds(200))
    }

    /// Waits until the planner has nothing to do, and all nodes know this.
    func settle() throws {
        var last: [TabletDescriptor] = []
        try wait("the tablets settle") {
            let now = directory
            defer { last = now.tablets }
            // Nodes list a new tablet only when it has voters.
            let isComplete = Set(now.tablets.map(\.keyspace)).count == now.keyspaces.count + 1
            return isComplete && now.tablets == last && now.forecast().tablets == last
        }
    }

    /// Gives an order for a site, and waits as the command does.
    @discardableResult
    func finish(_ action: SiteOrder.Action, _ site: String) throws -> SiteReport {
        let order = SiteOrder(action, site)
        try give(.site(order))
        try wait("the order ends") { SiteReport(order, in: directory).pending == nil }
        return SiteReport(order, in: directory)
    }

    /// Kills all nodes, and starts those that are not `lost`.
    func restart(without lost: Set<NodeID> = []) {
        for node in 1...cluster.hosts.count where cluster.host(node).isRunning {
            cluster.crash(node)
        }
        for host in cluster.hosts where !lost.contains(host.id) {
            cluster.start(Int(host.id.rawValue))
        }
    }

    /// Checks that a tablet takes a write, which also needs the cluster's clock.
    func write(to tablet: TabletDescriptor, without lost: Set<NodeID> = []) throws {
        writes += 1
        cluster.keyspaces[tablet.id] = tablet.keyspace
        let client = cluster.makePatientClient()
        let body: RequestBody
        switch tablet.keyspace {
        case .directory:
            let settings = KeyspaceSettings(retention: .seconds(100 + Int(writes)))
            body = .direct(.alterKeyspace(name: "default", settings))
        case .audit:
            let node = cluster.hosts.first(where: \.isRunning)?.nodeID ?? NodeID(0)
            client.credential = Credential(.node(node), serial: "01", issuedAt: cluster.wallTime)
            auditRecords += 1
            body = client.write(.transaction(AuditKeys.append("record", as: auditRecords)))
        default: body = client.write(.put(key: Bytes("k\(writes)"), value: "1", condition: .none))
        }
        var result: CallResult?
        client.start(body, tablet: tablet.id, within: .seconds(15)) { result = $0 }
        _ = cluster.run(within: .seconds(16), every: .milliseconds(10)) { result != nil }
        if case .answer? = result { return }
        try check(false, "the survivors write", (tablet.id, lost.sorted(), result))
    }
}
