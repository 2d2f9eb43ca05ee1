package import TenonCore
package import TenonPlacement
package import TenonWire

/// Finds dead and sick nodes, crash loops and full disks (Rules R2 to R4, R8).
///
/// Every node runs a detector, so a new leader of the directory does not begin to count anew. The
/// detector uses no wall clock.
///
///     if now >= detector.nextLook { detector.look(at: directory, …) }
///     controller.take(detector.findings(in: directory, now: now), at: time)
package struct FailureDetector: Sendable {
    /// The state of a node.
    package struct Finding: Hashable, Sendable {
        package var troubles: RepairRecord.Troubles = []
        package var isHeard = true
        /// Whether the node's log has been stalled for the delay of a repair.
        package var isStalledTooLong = false
        package var disk: DiskReport?
        /// Whether the node has been silent for so long that it will have to catch up (Rule R9).
        package var isFallingBehind = false
    }

    private struct Track: Sendable {
        /// The last boot that answered; nil before the first answer.
        var boot: BootNumber?
        var isHeard = false
        var silence = TimeSpan.zero
        /// The part of the silence that a drain or the loss of the whole city explains.
        var excused = TimeSpan.zero
        /// The last look at which a drain or the loss of the whole city held a repair back.
        var excusedAt: Instant?
        /// The time for which the last boot has answered.
        var uptime = TimeSpan.zero
        /// The number of boots in a row that ended before ``FailureDetector/stableUptime``.
        var shortBoots = 0
        var disk: DiskReport?
        var diskReportedAt = Instant.zero
        var nearlyFullSince: Instant?
        var lowSpaceUntil = Instant.zero
    }

    private static let interval = TimeSpan.milliseconds(250)
    /// The longest time that one look counts. After a longer time, this node itself was stalled.
    private static let stepMax = TimeSpan.seconds(1)
    /// The silence from which the directory lists a node. A restart then costs no write.
    private static let absenceMin = TimeSpan.seconds(10)
    /// The uptime that ends a crash loop.
    package static let stableUptime = TimeSpan.seconds(60)
    /// The number of short boots that make a crash loop.
    private static let crashLoopBoots = 3
    /// The time for which a report of a disk counts.
    private static let reportLife = TimeSpan.seconds(2)
    /// The time in which a flush or a purge may free a nearly full disk, before replicas leave.
    private static let diskPatience = TimeSpan.seconds(5)
    /// The time for which low space still counts, so that replicas do not move back and forth.
    private static let lowSpaceMemory = TimeSpan.seconds(10)

    /// The earliest time of the next ``look(at:hearsLeader:now:boot:)``.
    package private(set) var nextLook = Instant.zero
    /// The verdicts about nodes that answer.
    package var sickness = SicknessJudge()
    private var lastLook: Instant?
    private var tracks: [NodeID: Track] = [:]

    package init() {}

    /// Takes the report of a node with little space.
    package mutating func take(_ disk: DiskReport, from node: NodeID, now: Instant) {
        guard var track = tracks[node], !isPlanted(.placementIgnoresSpace) else { return }
        (track.disk, track.diskReportedAt) = (disk, now)
        track.nearlyFullSince = disk.isNearlyFull ? track.nearlyFullSince ?? now : nil
        tracks[node] = track
    }

    /// Notes which nodes answer now.
    ///
    /// - Parameters:
    ///   - hearsLeader: whether this node reaches the directory's leader. Otherwise, this node may
    ///     be the one that is cut off, and silence does not count.
    ///   - boot: returns the boot of a node that answers, and nil for a silent node.
    package mutating func look(
        at directory: Directory, hearsLeader: Bool, now: Instant, boot: (NodeID) -> BootNumber?
    ) {
        let step = min(now.since(lastLook ?? now), Self.stepMax)
        (lastLook, nextLook) = (now, now + Self.interval)
        if tracks.count > directory.nodes.count {
            tracks = tracks.filter { directory.node($0.key) != nil }
        }
        var mostSpace = 0
        for node in directory.nodes {
            var track = tracks[node.id] ?? Track()
            let current = boot(node.id)
            track.isHeard = current != nil
            if let current {
                Self.note(current, for: step, in: &track)
            } else if hearsLeader {
                track.silence = track.silence + step
                // The nodes of a site start one by one, so each gets the whole delay again.
                if Self.isExcused(node.id, directory.repair) { track.excused = track.silence }
            }
            if Self.isExcused(node.id, directory.repair) { track.excusedAt = now }
            // Restarts during maintenance are no crashes.
            if node.state != .serving || directory.repair.pausedUntil != nil {
                track.shortBoots = 0
            }
            if now >= track.diskReportedAt + Self.reportLife {
                (track.disk, track.nearlyFullSince) = (nil, nil)
            }
            if track.isHeard, !node.isWitness {
                mostSpace = max(mostSpace, track.disk?.spareBytes ?? DiskReport.ampleBytes)
            }
            tracks[node.id] = track
        }
        for node in directory.nodes {
            guard let disk = tracks[node.id]?.disk,
                disk.isNearlyFull || disk.spareBytes < mostSpace / 2 && !node.isWitness
            else { continue }
            tracks[node.id]?.lowSpaceUntil = now + Self.lowSpaceMemory
        }
    }

    private static func isExcused(_ node: NodeID, _ record: RepairRecord) -> Bool {
        record.nodes.contains { $0.id == node && ($0.phase == .drained || $0.phase == .cityLost) }
    }

    private static func note(_ boot: BootNumber, for step: TimeSpan, in track: inout Track) {
        if let last = track.boot, last != boot {
            if track.uptime < stableUptime { track.shortBoots += 1 }
            track.uptime = .zero
        }
        track.boot = boot
        track.uptime = track.uptime + step
        if track.uptime >= stableUptime { track.shortBoots = 0 }
        // The short boots of a crash loop must not put the repair off for ever.
        if track.shortBoots < crashLoopBoots { (track.silence, track.excused) = (.zero, .zero) }
    }

    /// Returns the state of each node.
    package func findings(in directory: Directory, now: Instant) -> [NodeID: Finding] {
        let record = directory.repair
        let looping = crashLoops(in: directory)
        var findings: [NodeID: Finding] = [:]
        for node in directory.nodes {
            guard let track = tracks[node.id] else { continue }
            var troubles: RepairRecord.Troubles = looping.contains(node.id) ? .crashLoop : []
            if !track.isHeard {
                // This node may have started after the other one fell silent.
                let known = track.boot == nil ? record.troubles(of: node.id) : []
                troubles.formUnion(known.intersection([.absent, .dead]))
                if track.silence >= Self.absenceMin { troubles.insert(.absent) }
                if record.delay > .zero, track.silence >= record.delay {
                    troubles.insert(.absent)
                    if track.silence >= track.excused + record.delay { troubles.insert(.dead) }
                }
                if Self.isExcused(node.id, record) { troubles.remove(.dead) }
            }
            if now < track.lowSpaceUntil { troubles.insert(.lowSpace) }
            if track.disk?.isFull == true { troubles.insert(.full) }
            if let since = track.nearlyFullSince,
                now >= since + min(Self.diskPatience, record.delay)
            {
                troubles.insert(.nearlyFull)
            }
            // A silent node has its own words and its own delay.
            if !troubles.contains(.absent) { troubles.formUnion(sickness.troubles(of: node.id)) }
            let isStalledTooLong =
                sickness.isStalled(node.id, for: record.delay)
                && track.excusedAt.map { now >= $0 + record.delay } ?? true
            findings[node.id] = Finding(
                troubles: troubles, isHeard: track.isHeard, isStalledTooLong: isStalledTooLong,
                disk: track.disk,
                isFallingBehind: !track.isHeard && track.silence >= MoveHistory.backlogAbsenceMin)
        }
        return findings
    }

    /// Returns the nodes in a crash loop. If most nodes restart, no node is a better leader.
    private func crashLoops(in directory: Directory) -> [NodeID] {
        guard directory.repair.pausedUntil == nil, !isPlanted(.crashLoopLeads) else { return [] }
        let looping = directory.nodes.filter { node in
            guard let track = tracks[node.id], track.uptime < Self.stableUptime,
                node.state == .serving
            else { return false }
            return track.shortBoots >= Self.crashLoopBoots
                || directory.repair.troubles(of: node.id).contains(.crashLoop)
        }
        return looping.count * 2 < directory.nodes.count ? looping.map(\.id) : []
    }
}
