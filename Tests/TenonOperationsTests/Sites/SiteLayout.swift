import TenonCore
import TenonDirectory
import TenonWire

/// Nodes in the cities `a`, `b`, …, whose datacenters are `1`, `2`, ….
struct SiteLayout: Hashable, Sendable, CustomStringConvertible {
    /// The number of nodes in each datacenter of each city.
    let cities: [[Int]]
    /// Whether the last node is a witness.
    var hasWitness = false
    /// The number of nodes on each of the hosts `h1`, `h2`, …; empty if nodes name no hosts.
    var hosts: [Int] = []

    init(_ cities: [[Int]], hasWitness: Bool = false) {
        (self.cities, self.hasWitness) = (cities, hasWitness)
    }

    /// Returns all layouts with up to four cities, without those that differ only in names.
    static func all(nodesMax: Int) -> [SiteLayout] {
        func partitions(_ count: Int, atMost most: Int) -> [[Int]] {
            guard count > 0 else { return [[]] }
            return (1...min(count, most)).flatMap { first in
                partitions(count - first, atMost: first).map { [first] + $0 }
            }
        }
        func extend(_ cities: [[Int]], by kinds: ArraySlice<[Int]>) -> [SiteLayout] {
            guard cities.count <= 4, cities.joined().reduce(0, +) <= nodesMax else { return [] }
            return [SiteLayout(cities)]
                + kinds.indices.flatMap { extend(cities + [kinds[$0]], by: kinds[$0...]) }
        }
        let kinds = (1...nodesMax).reversed().flatMap { partitions($0, atMost: $0) }
        return Array(extend([], by: kinds[...]).dropFirst())
    }

    var description: String { "\(cities)\(hasWitness ? " with a witness" : "")" }

    var localities: [String] {
        let names = hosts.enumerated().flatMap { Array(repeating: ",host=h\($0 + 1)", count: $1) }
        return hosts.isEmpty ? sites : zip(sites, names).map(+)
    }

    private var sites: [String] {
        zip("abcd", cities).flatMap { city, sizes in
            sizes.enumerated().flatMap { Array(repeating: "city=\(city),dc=\($0 + 1)", count: $1) }
        }
    }

    var nodes: [Directory.Node] {
        let all = localities
        return all.enumerated().map {
            Directory.Node(
                id: NodeID(UInt32($0 + 1)), name: "n\($0 + 1)", address: "host:\($0)", locality: $1,
                isWitness: hasWitness && $0 == all.count - 1)
        }
    }

    /// The largest loss that any voters survive. A majority must remain, which takes three sites.
    var highestLevel: FailureLevel {
        cities.count >= 3 ? .city : cities.joined().count >= 3 ? .dc : .node
    }

    /// Returns the directory of a new cluster after the planner's moves.
    func founded() -> Directory {
        var directory = InitialDirectory.content(nodes.filter { !$0.isWitness }, count: 1)
        directory.nodes = nodes
        directory.logic = ClusterLogic(.newest)
        return directory.forecast()
    }
}

extension KeyspaceSettings {
    /// Returns these settings with a home for all keys.
    func led(in site: String) -> Self {
        var settings = self
        settings.homes = [.init(prefix: "", city: site)]
        return settings
    }

    func only(in cities: String...) -> Self {
        var settings = self
        settings.options.onlyIn = cities
        return settings
    }
}

extension Directory {
    /// Returns the directory after a change of the keyspace `default`, and after all moves.
    func altered(_ settings: KeyspaceSettings) throws -> Directory {
        try rehearsing(.alterKeyspace(name: "default", settings)).forecast()
    }

    func ids(in site: String) -> Set<NodeID> {
        Set(nodes(in: site).map(\.id))
    }
}
