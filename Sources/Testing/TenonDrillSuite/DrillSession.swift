import TenonClient
import TenonCore
import TenonLocalCluster

/// A cluster under load: the clients, the proxies that lose answers, and the load.
struct DrillSession: Sendable {
    /// The current cluster. Some drills add or remove nodes.
    var cluster: LocalCluster { members.withLock { $0 } }
    let members: Locked<LocalCluster>
    let load: StandardLoad
    let probe: ClusterProbe
    let proxies: [ClientProxy]
    /// The loaded keyspace with its tablets and homes.
    let homes: DrillHomes
    /// The bank workloads that run beside the load; nil if there are none.
    let business: BusinessSuite?
    /// The accounts whose sum a recovery must keep; nil if the drill has none.
    var transfers: TabletTransfers?

    /// The loaded tablets.
    var tablets: [TabletID] { homes.tablets }

    /// The city of each node, as far as the localities contain cities.
    var cities: [NodeID: String] {
        var cities: [NodeID: String] = [:]
        for node in cluster.layout.nodes { cities[number(of: node)] = node.domain(at: .city) }
        return cities
    }

    var keyspace: Keyspace { load.clients[0].keyspace }

    /// Replaces the cluster after a change of its nodes.
    func change(to cluster: LocalCluster) { members.withLock { $0 = cluster } }

    /// The counters' client loses one answer in this many, together with the connection.
    static let dropsOneAnswerIn = 400

    /// Runs `body` with a session. Closes all clients and proxies afterwards. On a cluster that
    /// outlives the drill, also deletes the keys of the load.
    static func with<Result>(
        _ cluster: LocalCluster, for runner: DrillRunner,
        _ body: (DrillSession) async throws -> Result
    ) async throws -> Result {
        let plan = runner.plan
        let seed = runner.seed
        let scenarios = runner.workloads
        let proxies = try ClientProxy.starting(
            to: cluster, dropsOneIn: dropsOneAnswerIn, seed: seed)
        defer { for proxy in proxies { proxy.stop() } }
        var configuration = StandardLoad.Configuration(seed: seed)
        configuration.valueBytes = plan.valueBytes
        let clients = try makeClients(configuration.workers, of: cluster)
        let lossy = try makeClients(1, of: cluster, through: proxies.map(\.address))
        let own = try makeClients(scenarios.isEmpty ? 0 : 1, of: cluster)
        let all = clients + lossy + own
        do {
            let run = String(seed, radix: 36)
            let cities = plan.topology == nil ? [] : cluster.layout.cities
            let homes: DrillHomes =
                plan.topology == nil
                ? try await .ofDefault(clients[0])
                : try await .make(for: run, of: plan, in: cluster.layout, clients[0])
            configuration.keyspace = homes.keyspace
            let load = StandardLoad(
                configuration: configuration, keys: DrillKeys(run: run, starts: homes.starts),
                clients: clients, lossyClient: lossy[0])
            let business = own.first.map { client in
                BusinessSuite(
                    scenarios, on: client.keyspace(homes.keyspace), run: run,
                    prefixes: cities.isEmpty ? [""] : cities.map(DrillKeys.home),
                    starts: homes.starts, seed: seed)
            }
            try await business?.prepare()
            let members = Locked(cluster)
            let probe = ClusterProbe(client: clients[0]) { members.withLock { $0.numbers } }
            var session = DrillSession(
                members: members, load: load, probe: probe, proxies: proxies, homes: homes,
                business: business)
            if plan.movesMoney {
                session.transfers = try await .init(run: run, nodes: cluster.numbers, clients[0])
            }
            let result = try await body(session)
            if runner.runningCluster != nil {
                do {
                    try await homes.removeLoad(of: run, clients[0])
                    try await session.transfers?.remove()
                } catch {
                    runner.warn("the keys of the drill are still in the cluster: \(error)")
                }
            }
            for client in all { await client.shutdown() }
            return result
        } catch {
            for client in all { await client.shutdown() }
            throw error
        }
    }

    private static func makeClients(
        _ count: Int, of cluster: LocalCluster, through proxies: [String]? = nil
    ) throws -> [TenonClient] {
        let endpoints = try (proxies ?? cluster.endpoints).map { try Endpoint($0) }
        return try (0..<count).map { _ in
            try TenonClient(endpoints: endpoints, configuration: cluster.clientConfiguration)
        }
    }
}
