internal import TenonCore
internal import TenonNode
internal import TenonStore
internal import TenonWire

/// The true state of the machines during the last seconds, which no node can misreport.
struct MachineFacts {
    private struct Sample {
        /// The free bytes of each small disk whose machine is sound.
        var freeBytes: [NodeID: Int] = [:]
        /// The bytes in the tables of each tablet's smallest voter.
        var tabletBytes: [TabletID: Int] = [:]
    }

    /// The time between two calls of ``look(at:_:)``.
    static let interval = TimeSpan.milliseconds(250)
    /// The samples of the time within which an idle node measures its disk and tells its peers.
    private static let samplesMax = 26
    /// The time within which the nodes notice that a fault has ended.
    private static let recovery = TimeSpan.seconds(3)

    private var samples: [Sample] = []
    /// The last time at which a fault has struck each machine.
    private var struckAt: [NodeID: Instant] = [:]
    /// The last time at which the frames of each machine were delayed.
    private var delayedAt: [NodeID: Instant] = [:]

    /// Notes the present faults, disks and replicas.
    mutating func look(at cluster: SimulatedCluster, _ directory: Directory) {
        var sample = Sample()
        for host in cluster.hosts {
            let isDelayed = cluster.disturbances.contains {
                ($0.disturbance.receiver ?? $0.disturbance.node ?? host.id) == host.id
            }
            if isDelayed { delayedAt[host.id] = cluster.now }
            let isCut = cluster.cuts.contains { $0.from == host.id || $0.to == host.id }
            if isDelayed || isCut || !host.isRunning { struckAt[host.id] = cluster.now }
            if host.disk.capacityBytes != nil, isSound(host, now: cluster.now) {
                sample.freeBytes[host.nodeID] = host.disk.freeCapacity
            }
        }
        for tablet in directory.tablets {
            sample.tabletBytes[tablet.id] = tablet.voters.compactMap {
                cluster.tableBytes(of: tablet.id, on: $0.node)
            }.min()
        }
        samples = samples.suffix(Self.samplesMax - 1) + [sample]
    }

    /// Whether no fault of the process, of a link or of the disk's speed has struck for a while.
    func isSound(_ host: SimulatedHost, now: Instant) -> Bool {
        host.isRunning && !wasSlow(host, within: Self.recovery, now: now)
            && struckAt[host.id].map { now >= $0 + Self.recovery } ?? true
    }

    /// Returns the nodes that must seem well to `viewer`: both are sound, and so are their links.
    func soundNodes(seenFrom viewer: SimulatedHost, in cluster: SimulatedCluster) -> [NodeID] {
        guard isSound(viewer, now: cluster.now) else { return [] }
        let broken = cluster.links.filter {
            ($0.from === viewer || $0.to === viewer) && $0.stream == .consensus
                && ($0.state != .up || cluster.now < $0.upSince + Self.interval * 4)
        }.map { $0.from === viewer ? $0.to.id : $0.from.id }
        return cluster.hosts.filter { isSound($0, now: cluster.now) && !broken.contains($0.id) }
            .map(\.nodeID)
    }

    /// Whether most of `members` are on sound machines with ample space.
    func canWrite(_ members: [Member], in cluster: SimulatedCluster) -> Bool {
        let able = members.compactMap { cluster.host(of: $0.node) }.count {
            isSound($0, now: cluster.now) && $0.disk.capacityBytes == nil
        }
        return 2 * able > members.count
    }

    /// Whether the machine's process or disk has stood still, or its frames were delayed.
    func wasSlow(_ host: SimulatedHost, within span: TimeSpan, now: Instant) -> Bool {
        let last = max(host.frozenAt, host.diskStallsUntil, delayedAt[host.id] ?? .zero)
        return host.isPaused || last > .zero && now < last + span
    }

    /// Returns the most free bytes that the node can have reported; nil if there is no such bound.
    func freeBytesMax(on host: SimulatedHost) -> Int? {
        let known = samples.compactMap { $0.freeBytes[host.nodeID] }
        // The node can have reported space that became free after the last sample.
        return known.count == Self.samplesMax ? (known + [host.disk.freeCapacity]).max() : nil
    }

    /// Returns the fewest bytes that a replica of the tablet has had of late.
    func bytesMin(of tablet: TabletID) -> Int {
        samples.map { $0.tabletBytes[tablet] ?? 0 }.min() ?? 0
    }
}

extension SimulatedCluster {
    /// Returns the machine of a node.
    func host(of node: NodeID) -> SimulatedHost? { hosts.first { $0.nodeID == node } }

    /// Returns the bytes in the tables of a replica; nil if the node is down or lacks the replica.
    func tableBytes(of tablet: TabletID, on id: NodeID) -> Int? {
        guard let node = host(of: id)?.node,
            let place = (0..<node.probeCount).first(where: { node.probeID($0) == tablet })
        else { return nil }
        return node.probeStore(place).status.diskBytes
    }
}
