internal import TenonCore
internal import TenonSecurity
internal import TenonText

/// The simulated places of the nodes of a local cluster, and the distances between the places.
///
/// `tenon cluster start --topology FILE` reads this file. The folder `deploy/topologies` has
/// examples.
package struct TopologyFile: Codable, Hashable, Sendable {
    package struct Node: Codable, Hashable, Sendable {
        /// `n1`, `n2`, …, in the order of the list.
        package var name: String
        package var city: String
        /// The datacenter.
        package var dc: String
        /// Whether the node is a witness (Rule C7), which joins after the other nodes serve. Nil
        /// means no.
        package var witness: Bool?
        /// The host that the node shares with others; nil for a host of its own.
        package var host: String?

        package init(
            name: String, city: String, dc: String, witness: Bool? = nil, host: String? = nil
        ) {
            (self.name, self.city, self.dc, self.witness, self.host) = (
                name, city, dc, witness, host
            )
        }

        /// The value of `tenon serve --locality`.
        package var locality: String {
            "city=\(city),dc=\(dc)" + (host.map { ",host=\($0)" } ?? "")
        }
    }

    /// The simulated round trip between two cities.
    package struct RoundTrip: Codable, Hashable, Sendable {
        /// The names of the two cities.
        package var between: [String]
        package var milliseconds: UInt32
    }

    package var nodes: [Node]
    /// The round trip of each pair of cities.
    package var roundTrips: [RoundTrip]
    /// The round trip between two datacenters of the same city, in milliseconds; nil for 0.
    package var roundTripBetweenDatacenters: UInt32?

    /// The longest accepted round trip: a tenth of the shortest election timeout (Rule C1).
    static let millisecondsMax: UInt32 = 50
    /// The most nodes in a file that starts no cluster.
    private static let plannedNodesMax = 100
    /// The longest round trip in such a file. Nodes cannot compare their clocks over a longer one.
    private static let plannedMillisecondsMax: UInt32 = 500
    /// The longest round trip that Tenon supports.
    private static let supportedMillisecondsMax: UInt32 = 300

    /// - Parameters:
    ///   - isOnlyPlan: whether the file starts no local cluster. It may then have more nodes, any
    ///     names, and longer round trips.
    ///   - nodes: the nodes of a file that lists hosts, whose other fields are checked already.
    ///   - warn: gets each field that is ignored, and a round trip that is not supported.
    package static func read(
        from path: String, isOnlyPlan: Bool = false, nodes: [Node]? = nil,
        warn: (String) -> Void = { _ in }
    ) throws(ClusterError) -> TopologyFile {
        let bytes: Bytes
        do { bytes = try PrivateFile(path: path).read() } catch { throw .badSetting("\(error)") }
        let json: JSONField
        do {
            json = try JSONFile.parse(written: bytes.array)
        } catch {
            throw .badFile(path: path, reason: "not JSON: \(error)")
        }
        if !isOnlyPlan, (try? json.object(of: ["standby"]))?.known["standby"] != nil {
            throw .badFile(
                path: path,
                reason:
                    "\"standby\" is only for `tenon deploy`: for a pair on this machine, remove "
                    + "the section, and give --standby")
        }
        var reader = TopologyReader()
        let file = Result { () throws(JSONError) in try reader.topology(in: json, nodes: nodes) }
        for field in reader.ignored where nodes == nil { warn("\(path): \(field)") }
        switch file {
        case .failure(let error): throw .badFile(path: path, reason: "\(error)")
        case .success(let file):
            if let problem = file.problem(isOnlyPlan) {
                throw .badFile(path: path, reason: problem)
            }
            if file.longestRoundTrip > supportedMillisecondsMax {
                warn(
                    "\(path): a round trip takes \(file.longestRoundTrip) ms, but Tenon supports "
                        + "at most \(supportedMillisecondsMax) ms")
            }
            return file
        }
    }

    private var longestRoundTrip: UInt32 {
        roundTrips.map(\.milliseconds).reduce(roundTripBetweenDatacenters ?? 0, max)
    }

    var cities: [String] { Set(nodes.map(\.city)).sorted() }

    /// Returns the round trip between two nodes, in milliseconds.
    package func roundTrip(_ one: Node, _ other: Node) -> UInt32 {
        if one.city != other.city {
            return roundTrips.first { Set($0.between) == [one.city, other.city] }?.milliseconds ?? 0
        }
        return one.dc == other.dc ? 0 : roundTripBetweenDatacenters ?? 0
    }

    /// Returns the one-way delays from `node` to the other nodes, in the form of the option
    /// `--distances` of `tenon serve`. Each direction takes half of the round trip. If the round
    /// trip is odd, the node that is later in the list has the longer delay.
    func distances(of node: Node) -> String {
        nodes.enumerated().compactMap { place, other in
            let roundTrip = roundTrip(node, other)
            let isFirst = (nodes.firstIndex(of: node) ?? 0) < place
            let oneWay = isFirst ? roundTrip / 2 : roundTrip - roundTrip / 2
            return other == node || oneWay == 0 ? nil : "\(place + 1)=\(oneWay)"
        }.joined(separator: ",")
    }

    // MARK: Validation

    /// The first mistake and its correction; nil if the topology is valid.
    private func problem(_ isOnlyPlan: Bool) -> String? {
        problemOfNodes(isOnlyPlan)
            ?? problemOfRoundTrips(
                atMost: isOnlyPlan ? Self.plannedMillisecondsMax : Self.millisecondsMax)
    }

    private func problemOfNodes(_ isOnlyPlan: Bool) -> String? {
        let most = isOnlyPlan ? Self.plannedNodesMax : ClusterLayout.nodesMax
        guard (1...most).contains(nodes.count) else {
            return "it has \(nodes.count) nodes: give 1 to \(most)"
        }
        if let problem = problemOfWitnesses { return problem }
        for (place, node) in nodes.enumerated() {
            if nodes[..<place].contains(where: { $0.name == node.name }) {
                return "two nodes are called \(node.name): give each a name of its own"
            }
            guard isOnlyPlan || node.name == "n\(place + 1)" else {
                return "the node at place \(place + 1) is called \"\(node.name)\": call it "
                    + "n\(place + 1)"
            }
            for case (let label, let text?) in [
                ("city", node.city), ("dc", node.dc), ("host", node.host),
            ] {
                do throws(LocalityError) {
                    guard try Locality(parsing: "\(label)=\(text)").tiers.count == 1 else {
                        return "\(node.name) has no usable \(label): leave the comma out"
                    }
                } catch {
                    return "\(node.name) has no usable \(label): \(error.problem)"
                }
            }
        }
        return nil
    }

    /// A mistake with the witnesses; nil if there is none. The first node must have data, and the
    /// witnesses must be last.
    ///
    /// Founders get their numbers in the order of their names, and joining nodes get the next
    /// numbers. With witnesses at the end, the number of each node equals its position in the list.
    /// The result of ``distances(of:)`` depends on this.
    private var problemOfWitnesses: String? {
        let data = nodes.prefix { $0.witness != true }
        if data.isEmpty { return "it has witnesses only: a cluster is founded by nodes with data" }
        return nodes.dropFirst(data.count).allSatisfy { $0.witness == true }
            ? nil : "a witness stands before a node with data: put witnesses last"
    }

    private func problemOfRoundTrips(atMost most: UInt32) -> String? {
        for (place, trip) in roundTrips.enumerated() {
            let pair = trip.between.joined(separator: " and ")
            guard Set(trip.between).count == 2, trip.between.count == 2 else {
                return "a round trip is between two cities, not between \(pair)"
            }
            if let unknown = trip.between.first(where: { !cities.contains($0) }) {
                return "there is no city \(unknown); there are \(cities.joined(separator: ", "))"
            }
            let earlier = roundTrips[..<place].map { Set($0.between) }
            if earlier.contains(Set(trip.between)) { return "two round trips are between \(pair)" }
        }
        for (place, one) in cities.enumerated() {
            for other in cities[(place + 1)...]
            where !roundTrips.contains(where: { Set($0.between) == [one, other] }) {
                return "no round trip is given between \(one) and \(other)"
            }
        }
        return longestRoundTrip > most
            ? "a round trip of \(longestRoundTrip) ms: \(most) at the most" : nil
    }
}

extension TopologyFile {
    /// Creates the nodes `n1`, `n2`, … at these places, each given as `city/datacenter`. The city
    /// `witness` has witnesses. A round trip takes 15 ms between cities, and 1 ms within a city.
    package init(places: [String]) {
        let nodes = places.enumerated().map { place, text in
            let parts = text.split(separator: "/").map(String.init)
            let isWitness = parts[0] == "witness" ? true : nil
            return Node(name: "n\(place + 1)", city: parts[0], dc: parts[1], witness: isWitness)
        }
        self.init(nodes: nodes, roundTrips: [], roundTripBetweenDatacenters: 1)
        var seen: Set<String> = []
        let order = nodes.map(\.city).filter { seen.insert($0).inserted }
        for (place, one) in order.enumerated() {
            for other in order.dropFirst(place + 1) {
                roundTrips.append(RoundTrip(between: [one, other], milliseconds: 15))
            }
        }
    }
}
