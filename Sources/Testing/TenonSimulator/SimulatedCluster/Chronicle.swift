internal import TenonCore
internal import TenonNode
internal import TenonNodeLoop
internal import TenonWire

/// Records the borders and the features that a cluster has really had, whatever its setting is.
struct Chronicle {
    /// The lower bounds of all present and former tablets of the default keyspace.
    private(set) var borders: Set<Bytes> = []
    /// The forced orders and the manual moves that operators have sent.
    private(set) var orders: [DirectoryOrder] = []
    /// The tablets that the directory has deleted before it recorded their voters (Rule R7).
    private(set) var unstarted: Set<TabletID> = []
    /// The tablets whose voters are not recorded yet.
    private var starting: [TabletID] = []
    private var seen: Set<Feature> = []
    private var version = Timestamp.zero
    private var founders: [NodeID]?

    private static let marks: [(mark: Mark, feature: Feature)] = [
        (.acknowledgementLifted, .lifts),
        (.tabletsRanSideBySide, .threads), (.tabletMerged, .merges), (.splitByLoad, .load),
        (.quotaRefused, .quotas), (.valueExpired, .lifetimes), (.staleReadServed, .staleReads),
        (.deadVoterReplaced, .repairs), (.heartbeatsShared, .sharedHeartbeats),
        (.pageLoaded, .pages), (.deadSpanSkipped, .deadSpans), (.archivedEntriesSent, .archive),
        (.appendCompleted, .appends),
    ]

    /// Takes a node's directory after each turn, so that no border is missed.
    mutating func noteTurn(of node: Node) {
        guard node.cluster.directory.version > version else { return }
        let directory = node.cluster.directory
        version = directory.version
        borders.formUnion(directory.tablets.filter { $0.keyspace == .default }.map(\.lower))
        unstarted.formUnion(starting.filter { id in !directory.tablets.contains { $0.id == id } })
        starting = directory.tablets.filter(\.voters.isEmpty).map(\.id)
        let members = directory.nodes.map(\.id).sorted()
        founders = founders ?? members
        if directory.nodes.contains(where: \.yieldsMajority) { seen.insert(.switchOvers) }
        if directory.nodes.contains(where: { $0.state == .draining }) { seen.insert(.drains) }
        for node in directory.repair.nodes {
            if node.troubles.contains(.stalled) { seen.insert(.stalledNodes) }
            if node.troubles.contains(.slow) { seen.insert(.slowNodes) }
        }
        if members != founders { seen.insert(.nodeChanges) }
        guard directory.keyspace(.default)?.policy.survive == .city else { return }
        let cities = directory.nodes.compactMap {
            (try? Locality(parsing: $0.locality))?.name(at: "city")
        }
        let sizes = cities.map { city in cities.count { $0 == city } }
        if sizes.min() != sizes.max() { seen.insert(.unevenCities) }
    }

    /// Takes an answer that a client has received.
    mutating func note(_ answer: Answer) {
        switch answer {
        case .page(let items, _, _) where !items.isEmpty: seen.insert(.scans)
        case .changes(let batch) where !batch.changes.isEmpty: seen.insert(.watches)
        case .outcome(.voted, _): seen.insert(.transactions)
        default: break
        }
    }

    /// Takes an order that an operator sends.
    mutating func note(_ order: DirectoryOrder) {
        switch order {
        case .forced, .moveReplica: orders.append(order)
        default: break
        }
    }

    /// Notes an answer that has come through a tunnel.
    mutating func noteTunnel() { seen.insert(.tunnels) }

    /// Notes that several calls have got their answers in one frame.
    mutating func noteBatch() { seen.insert(.batches) }

    /// Returns the features of a run that has ended with these marks, hosts and rooms.
    func features(marks: [Mark], hosts: [SimulatedHost], rooms: [KeyRoom]) -> [Feature] {
        var all = seen.union(Chronicle.marks.filter { marks.contains($0.mark) }.map(\.feature))
        // The directory marks a split by load when it plans the split.
        if !marks.contains(.tabletSplit) { all.remove(.load) }
        let stored = hosts.compactMap { $0.node?.encryptionStatus }
        if stored.contains(where: { $0.currentBytes + $0.outdatedBytes > 0 }) {
            all.insert(.encryption)
        }
        for room in rooms where borders.contains(where: { $0 > room.key(0) && $0 < room.end }) {
            all.insert(.innerCuts)
        }
        return Feature.allCases.filter(all.contains)
    }
}
