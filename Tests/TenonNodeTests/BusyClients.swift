import TenonCore
import TenonDirectory
import TenonNode
import TenonNodeLoop
import TenonSimulator
import TenonWire

/// Clients that use the keys `hot/100` to `hot/999` without a pause, on nodes of a fixed capacity.
///
/// Each request costs its node one unit. Each put also costs each follower half a unit.
final class BusyClients {
    private let cluster: SimulatedCluster
    private let putPercent: UInt64
    private var clients: [SimulatedClient] = []
    private var random: SeededGenerator
    /// The answered requests, by the rank of the host that led their tablet.
    private var served: [Int]
    private(set) var failures = 0
    private(set) var longestWait = TimeSpan.zero

    init(_ count: Int, on cluster: SimulatedCluster, capacity: Int, putPercent: UInt64 = 10) {
        self.cluster = cluster
        self.putPercent = putPercent
        random = SeededGenerator(seed: cluster.options.seed)
        served = cluster.hosts.map { _ in 0 }
        for host in cluster.hosts { host.capacity = HostCapacity(requestsPerSecond: capacity) }
        add(count)
    }

    /// Starts further clients.
    func add(_ count: Int) {
        clients += (0..<count).map { _ in cluster.makePatientClient() }
        for place in clients.indices.suffix(count) { call(place) }
    }

    /// The tablets of the keyspace, as the first node knows them.
    var tablets: [TabletDescriptor] { directory?.tablets.filter { $0.keyspace == .default } ?? [] }

    private var directory: Directory? { cluster.host(1).node?.cluster.directory }

    /// Lets time pass. Returns the requests per second that each node has served meanwhile.
    @discardableResult
    func run(seconds: Int) -> [Int] {
        served = served.map { _ in 0 }
        cluster.run(for: .seconds(seconds))
        return served.map { $0 / seconds }
    }

    private func call(_ place: Int) {
        let (client, start) = (clients[place], cluster.now)
        let key = Bytes("hot/\(100 + random.below(900))")
        let isPut = random.happens(percent: putPercent)
        let body =
            isPut
            ? client.write(.put(key: key, value: "v", condition: .none)) : .get(key: key, at: nil)
        client.start(body, tablet: InitialDirectory.firstTablet, within: .seconds(10)) {
            [weak self] result in
            guard let self else { return }
            if case .answer = result { count(key, isPut: isPut) } else { failures += 1 }
            longestWait = max(longestWait, cluster.now.since(start))
            call(place)
        }
    }

    private func count(_ key: Bytes, isPut: Bool) {
        guard let tablet = directory?.tablet(of: .default, holding: key) else { return }
        for voter in tablet.voters {
            let host = cluster.host(Int(voter.node.rawValue))
            if host.node?.probeServingTerm(of: tablet.id) != nil {
                served[Int(voter.node.rawValue) - 1] += 1
            } else if isPut, let time = host.capacity?.requestTime {
                host.capacity?.occupy(for: time / 2, from: cluster.now)
            }
        }
    }
}
