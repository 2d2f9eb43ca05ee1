import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire
import TenonOperations

/// The keyspace that a drill loads: `default`, or the drill's own keyspace with a home in each
/// city.
struct DrillHomes: Sendable {
    let keyspace: String
    /// The loaded tablets.
    let tablets: [TabletID]
    /// The lower bounds of these tablets, in the same order.
    let starts: [Bytes]
    /// The home city of each tablet; empty for the keyspace `default`.
    let cities: [TabletID: String]

    private static let waitSecondsMax = 60
    /// The time after which the drill itself transfers leadership home. Each drill begins with all
    /// leaders at home, but the nodes of a negative control may never return there.
    private static let ordersAfter = Duration.seconds(10)

    /// Returns the keyspace `default`.
    static func ofDefault(_ client: TenonClient) async throws(TenonError) -> DrillHomes {
        let tablets = try await client.describe().tablets.filter { $0.keyspace == .default }
        return DrillHomes(keyspace: "default", tablets: tablets, cities: [:])
    }

    /// Creates a keyspace in which each city is the home of its own prefix. Returns when all voters
    /// exist, and all leaders are at home.
    static func make(
        for run: String, of plan: DrillPlan, in cluster: ClusterLayout, _ client: TenonClient
    ) async throws -> DrillHomes {
        let name = "drill-\(run)"
        let homes = cluster.cities.map {
            PlacementPolicy.Home(prefix: Bytes(DrillKeys.home(of: $0)), city: $0)
        }
        try await client.direct(
            .createKeyspace(
                name: name,
                KeyspaceSettings(
                    replicas: plan.acknowledgement == nil ? nil : cluster.nodes.count,
                    survive: plan.survive, homes: homes, acknowledgement: plan.acknowledgement)))
        let begin = ContinuousClock.now
        let made = try await Polling.value(within: .seconds(waitSecondsMax)) { () -> Self? in
            let directory = try await client.describe()
            guard let made = DrillHomes(name, homes, in: directory) else { return nil }
            if made.areLedFromHome(directory), await made.haveAllReplicas(directory, client) {
                return made
            }
            if ContinuousClock.now > begin + ordersAfter { await made.sendHome(directory, client) }
            return nil
        }
        if let made { return made }
        throw ClusterError.notServing(
            seconds: waitSecondsMax, reason: "the tablets of \(name) are not led from their homes")
    }

    /// Deletes the keys of a run, or the drill's own keyspace.
    func removeLoad(of run: String, _ client: TenonClient) async throws {
        guard keyspace == "default" else {
            try await client.direct(.dropKeyspace(name: keyspace))
            return
        }
        for start in starts + [Bytes("00")] {
            try await client.keyspace(keyspace).deleteRange(
                prefix: DrillKeys.prefix(of: run, in: start))
        }
    }

    private init(keyspace: String, tablets: [TabletDescriptor], cities: [TabletID: String]) {
        self.keyspace = keyspace
        self.tablets = tablets.map(\.id)
        starts = tablets.map(\.lower)
        self.cities = cities
    }

    private init?(_ name: String, _ homes: [PlacementPolicy.Home], in directory: Directory) {
        guard let keyspace = directory.keyspace(named: name) else { return nil }
        var tablets: [TabletDescriptor] = []
        var cities: [TabletID: String] = [:]
        for home in homes {
            guard let tablet = directory.tablet(of: keyspace.id, holding: home.prefix),
                tablet.lower == home.prefix
            else { return nil }
            tablets.append(tablet)
            cities[tablet.id] = home.city
        }
        self.init(keyspace: name, tablets: tablets.sorted { $0.id < $1.id }, cities: cities)
    }

    /// Asks leaders outside their home to hand over to a voter at home. Ignores errors, because the
    /// caller repeats this call.
    private func sendHome(_ directory: Directory, _ client: TenonClient) async {
        for tablet in directory.tablets {
            guard let city = cities[tablet.id],
                city != directory.node(tablet.leader)?.cityName,
                let home = tablet.voters.first(where: { directory.node($0.node)?.cityName == city })
            else { continue }
            try? await client.transferLeadership(of: tablet.id, to: home.node)
        }
    }

    /// Whether every voter in the directory exists on its node. Otherwise, the drill would test
    /// fewer copies than Tenon promises.
    private func haveAllReplicas(
        _ directory: Directory, _ client: TenonClient
    ) async -> Bool {
        let nodes = directory.nodes.map(\.id)
        let statuses = await ClusterProbe(client: client, nodes: { nodes }).statuses()
        let missing = MissingReplicas(directory, statuses.compactMap { $0 })
        return tablets.allSatisfy { missing.voters(of: $0).isEmpty }
    }

    /// Whether every loaded tablet has all its voters and a leader in its home.
    func areLedFromHome(_ directory: Directory) -> Bool {
        tablets.allSatisfy { id in
            guard let tablet = directory.tablets.first(where: { $0.id == id }),
                tablet.target.isEmpty, !tablet.voters.isEmpty,
                let city = directory.node(tablet.leader)?.cityName
            else { return false }
            return city == cities[id]
        }
    }
}
