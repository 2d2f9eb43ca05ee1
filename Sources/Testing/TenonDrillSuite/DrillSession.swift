import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// A cluster under load: the clients, the proxies that lose answers, and the load.
struct DrillSession: Sendable {
    /// The current cluster. Some drills add or remove nodes.
    var cluster: LocalCluster { members.cluster }
    let members: DrillMembers
    let load: DrillLoad
    let probe: ClusterProbe
    let proxies: [ClientProxy]
    /// The loaded keyspace with its tablets and homes.
    let homes: DrillHomes
    /// The bank workloads that run beside the load; nil if there are none.
    let business: BusinessSuite?

    /// The loaded tablets.
    var tablets: [TabletID] { homes.tablets }

    /// The city of each node, as far as the localities contain cities.
    var cities: [NodeID: String] {
        var cities: [NodeID: String] = [:]
        for node in cluster.layout.nodes { cities[number(of: node)] = node.domain(at: .city) }
        return cities
    }

    var keyspace: Keyspace { load.clients[0].keyspace(homes.keyspace) }

    /// Loads the cluster until ``stopLoad()``, and returns after the last answer.
    func run(round: Int, pace: DrillLoad.Pace) async {
        async let working: Void? = business?.run(round: round)
        await load.run(round: round, pace: pace)
        _ = await working
    }

    func stopLoad() {
        load.stop()
        business?.stop()
    }

    /// The counters' client loses one answer in this many, together with the connection.
    static let dropsOneAnswerIn = 400

    /// Runs `body` with a session. Closes all clients and proxies afterwards.
    ///
    /// - Parameters:
    ///   - survive: the loss that the drill's own keyspace must survive; nil to load the keyspace
    ///     `default`.
    ///   - acknowledgement: the sites in which a write must be durable before its acknowledgement.
    ///   - scenarios: bank workloads that run beside the drill's load.
    ///   - cleansUp: whether the cluster continues after the drill, so that the drill deletes its
    ///     keys.
    ///   - warn: receives problems that do not fail the drill.
    static func with<Result>(
        _ cluster: LocalCluster, seed: UInt64, valueBytes: Int, survive: FailureLevel? = nil,
        acknowledgement: AcknowledgementRule? = nil, scenarios: [BusinessScenario] = [],
        cleansUp: Bool = false, warn: (String) -> Void,
        _ body: (DrillSession) async throws -> Result
    ) async throws -> Result {
        let proxies = try ClientProxy.starting(
            to: cluster, dropsOneIn: dropsOneAnswerIn, seed: seed)
        defer { for proxy in proxies { proxy.stop() } }
        var configuration = DrillLoad.Configuration(seed: seed)
        configuration.valueBytes = valueBytes
        let clients = try makeClients(configuration.workers, of: cluster)
        let lossy = try makeClients(1, of: cluster, through: proxies.map(\.address))
        let own = try makeClients(scenarios.isEmpty ? 0 : 1, of: cluster)
        let all = clients + lossy + own
        do {
            let run = String(seed, radix: 36)
            let cities = survive == nil ? [] : cluster.layout.cities
            let homes: DrillHomes
            if let survive {
                homes = try await .make(
                    for: run, survive: survive, acknowledgement: acknowledgement,
                    in: cluster.layout, clients[0])
            } else {
                homes = try await .ofDefault(clients[0])
            }
            configuration.keyspace = homes.keyspace
            let load = DrillLoad(
                configuration: configuration, keys: DrillKeys(run: run, starts: homes.starts),
                clients: clients, lossyClient: lossy[0])
            let business = own.first.map { client in
                BusinessSuite(
                    scenarios, on: client.keyspace(homes.keyspace), run: run,
                    prefixes: cities.isEmpty ? [""] : cities.map(DrillKeys.home),
                    starts: homes.starts, seed: seed)
            }
            try await business?.prepare()
            let members = DrillMembers(cluster)
            let probe = ClusterProbe(client: clients[0]) { members.cluster.numbers }
            let result = try await body(
                DrillSession(
                    members: members, load: load, probe: probe, proxies: proxies, homes: homes,
                    business: business))
            if cleansUp {
                do {
                    try await homes.removeLoad(of: run, clients[0])
                } catch {
                    warn("the keys of the drill are still in the cluster: \(error)")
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
        var parsed: [Endpoint] = []
        for endpoint in proxies ?? cluster.endpoints { parsed.append(try Endpoint(endpoint)) }
        var clients: [TenonClient] = []
        for _ in 0..<count {
            clients.append(
                try TenonClient(endpoints: parsed, configuration: cluster.clientConfiguration))
        }
        return clients
    }
}

/// The cluster of a drill. Some drills add or remove nodes.
final class DrillMembers: Sendable {
    private let current: Locked<LocalCluster>

    init(_ cluster: LocalCluster) { current = Locked(cluster) }

    var cluster: LocalCluster { current.withLock { $0 } }

    /// Replaces the cluster after a change of its nodes.
    func change(to cluster: LocalCluster) { current.withLock { $0 = cluster } }
}
