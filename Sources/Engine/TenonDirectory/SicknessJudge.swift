package import TenonCore
package import TenonWire

/// Finds the nodes that answer, but are stalled or much slower than their peers (Rule R8).
///
/// Every node judges all nodes, itself included, by the same ``Vitals``. A node is sick only if
/// most of the other nodes are well, so an overload of all nodes condemns none.
///
///     judge.take(vitals, from: node, now: now)
///     judge.look(at: directory, now: now, boot: …)
///     if judge.isSick(node) { … }
package struct SicknessJudge: Sendable {
    private struct Track: Sendable {
        var boot: BootNumber?
        var vitals = Vitals()
        var reportEnd = Instant.zero
        /// The time until which a long wait for the log counts against the node as a peer. Disks
        /// that continue together report this at different times.
        var logDoubtEnd = Instant.zero
        var isStalled = false
        var isSlow = false
        /// The start and the end of the last verdict `slow`; nil before the first one.
        var slowSpan: (start: Instant, end: Instant)?
        /// The time for which the verdict `slow` outlasts its evidence.
        var hold = SicknessJudge.holdMin
        /// The time until which load explains the slowness of the node.
        var busyUntil = Instant.zero

        var isThrottled: Bool {
            vitals.lastingPercent >= (isSlow ? lastingPercentKept : lastingPercentMin)
        }
        var isFreezing: Bool { vitals.freezes >= freezesMin }
    }

    /// The time for which a report counts.
    private static let reportLife = Vitals.period * 3
    /// The wait for a single write from which a log is stalled.
    private static let stallMin = TimeSpan.seconds(5)
    /// The lasting loss of time that makes a node slow, and the loss that keeps it so, in percent.
    private static let lastingPercentMin = 30
    private static let lastingPercentKept = 15
    /// The number of recent freezes that make a node slow.
    private static let freezesMin = 3
    /// A peer is well if the figure of the suspect is this many times as high as its own.
    private static let contrast = 4
    /// The bounds of ``Track/hold``, which doubles with each relapse.
    private static let holdMin = TimeSpan.seconds(10)
    private static let holdMax = TimeSpan.seconds(600)
    /// The time after the end of a verdict in which a new verdict is a relapse.
    private static let relapseSpan = TimeSpan.seconds(60)
    /// The time after a verdict in which its leaderships move, and can make their new node slow.
    private static let wanderingSpan = TimeSpan.seconds(15)

    private var tracks: [NodeID: Track] = [:]

    package init() {}

    // MARK: Events

    /// Takes the report of a node.
    package mutating func take(_ vitals: Vitals, from node: NodeID, now: Instant) {
        guard !isPlanted(.sickNodePassesForHealthy) else { return }
        tracks[node]?.vitals = vitals
        tracks[node]?.reportEnd = now + Self.reportLife
        if vitals.logWait >= Vitals.logWaitMin { tracks[node]?.logDoubtEnd = now + Self.stallMin }
    }

    /// Renews the verdicts.
    ///
    /// - Parameter boot: returns the boot of a node whose reports would arrive, and nil for others.
    package mutating func look(
        at directory: Directory, now: Instant, boot: (NodeID) -> BootNumber?
    ) {
        if tracks.count > directory.nodes.count {
            tracks = tracks.filter { directory.node($0.key) != nil }
        }
        // A witness has little work, so its health says nothing about an overload.
        var peers: [NodeID] = []
        for node in directory.nodes {
            var track = tracks[node.id] ?? Track()
            let current = boot(node.id)
            if let current, let last = track.boot, current != last { track = Track() }
            track.boot = current ?? track.boot
            if now >= track.reportEnd { track.vitals = Vitals() }
            if !node.isWitness, current != nil || now < track.reportEnd { peers.append(node.id) }
            tracks[node.id] = track
        }
        for node in directory.nodes {
            judgeLog(of: node.id, among: peers, now: now)
            excuseIfLoadWandered(to: node.id, among: peers, now: now)
            judgeSpeed(of: node.id, among: peers, now: now)
        }
    }

    private mutating func judgeLog(of node: NodeID, among peers: [NodeID], now: Instant) {
        guard let track = tracks[node], track.vitals.logWait >= Vitals.logWaitMin else {
            tracks[node]?.isStalled = false
            return
        }
        guard track.vitals.logWait >= Self.stallMin,
            areMost(of: peers, beside: node, { now >= $0.logDoubtEnd })
        else { return }
        tracks[node]?.isStalled = true
    }

    /// Excuses two nodes if one has become slow as soon as a hand-over has cured the other. A hot
    /// tablet would otherwise drive its leadership from node to node.
    private mutating func excuseIfLoadWandered(to node: NodeID, among peers: [NodeID], now: Instant)
    {
        guard let track = tracks[node], track.isThrottled, !track.isSlow, now >= track.busyUntil,
            !isPlanted(.hotLeadershipCircles)
        else { return }
        let cured = peers.filter { peer in
            guard peer != node, let other = tracks[peer], let span = other.slowSpan else {
                return false
            }
            return now < span.start + Self.wanderingSpan && !other.isThrottled && !other.isFreezing
        }
        guard !cured.isEmpty else { return }
        for busy in cured + [node] { tracks[busy]?.busyUntil = now + Self.holdMax }
    }

    private mutating func judgeSpeed(of node: NodeID, among peers: [NodeID], now: Instant) {
        guard var track = tracks[node] else { return }
        let own = track.vitals
        let isThrottled =
            track.isThrottled && now >= track.busyUntil
            && areMost(of: peers, beside: node) {
                !$0.isSlow && $0.vitals.lostPercent * Self.contrast <= own.lastingPercent
            }
        let isFreezing =
            track.isFreezing
            && areMost(of: peers, beside: node) {
                !$0.isSlow && $0.vitals.freezes * Self.contrast <= own.freezes
            }
        // After an overload, the last reports of the nodes expire one by one.
        let isRecent = now + Self.reportLife / 2 < track.reportEnd
        if isRecent, isThrottled || isFreezing {
            var start = track.slowSpan?.start ?? now
            if !track.isSlow {
                let isRelapse = track.slowSpan.map { now < $0.end + Self.relapseSpan } ?? false
                track.hold = isRelapse ? min(track.hold * 2, Self.holdMax) : Self.holdMin
                start = now
            }
            track.slowSpan = (start, now + track.hold)
        }
        track.isSlow = track.slowSpan.map { now < $0.end } ?? false
        tracks[node] = track
    }

    /// Whether more than half of the `peers` other than `node` are well.
    private func areMost(of peers: [NodeID], beside node: NodeID, _ isWell: (Track) -> Bool) -> Bool
    {
        if isPlanted(.overloadCondemnsNodes) { return true }
        let others = peers.filter { $0 != node }.compactMap { tracks[$0] }
        return others.count(where: isWell) * 2 > others.count
    }

    // MARK: Answers

    /// Returns the verdicts `stalled` and `slow` about a node, as of the last look.
    package func troubles(of node: NodeID) -> RepairRecord.Troubles {
        guard let track = tracks[node] else { return [] }
        let stalled: RepairRecord.Troubles = track.isStalled ? .stalled : []
        return track.isSlow ? stalled.union(.slow) : stalled
    }

    /// Whether a node is stalled or slow.
    package func isSick(_ node: NodeID) -> Bool { !troubles(of: node).isEmpty }

    /// Whether the log of a stalled node has made no progress for `span`.
    func isStalled(_ node: NodeID, for span: TimeSpan) -> Bool {
        tracks[node].map { $0.isStalled && $0.vitals.logWait >= span } ?? false
    }
}
