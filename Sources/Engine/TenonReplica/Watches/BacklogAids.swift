import TenonCore
import TenonKV

/// The maps and spools with which watches continue their backlogs in their next requests
/// (Rule S11).
struct BacklogAids {
    /// The number of maps of a replica, and of its spools. Further backlogs get one when another
    /// has ended.
    private static let countMax = 8
    /// The time for which a map or a spool waits for the next request.
    private static let idleMax = TimeSpan.seconds(30)

    /// The maps, in the order of their deadlines.
    private var maps: [(map: ChangeMap, until: Instant)] = []
    /// The spools, in the order of their deadlines.
    private var spools: [(spool: ChangeSpool, until: Instant)] = []

    /// The memory of all maps and spools.
    var bytes: Int {
        maps.reduce(0) { $0 + $1.map.bytes } + spools.reduce(0) { $0 + $1.spool.bytes }
    }

    /// The time at which the next map or spool ends; `distantFuture` if there is none.
    var deadline: Instant {
        min(maps.first?.until ?? .distantFuture, spools.first?.until ?? .distantFuture)
    }

    /// Returns the aids for a scan.
    ///
    /// - Parameter diskBytesMax: the space for all spools of the replica.
    func aids(for interval: KeyInterval, after version: Timestamp, diskBytesMax: Int)
        -> BacklogScan.Aids
    {
        var aids = BacklogScan.Aids()
        if let kept = maps.first(where: { $0.map.covers(interval, after: version) }) {
            aids.guide = .follows(kept.map)
        } else if maps.count < Self.countMax {
            aids.guide = .drawsMap
        }
        aids.spool = spools.first { $0.spool.covers(interval, after: version) }?.spool
        if spools.count < Self.countMax {
            aids.spoolBytesMax = max(0, spools.reduce(diskBytesMax) { $0 - $1.spool.changeBytes })
        }
        return aids
    }

    /// Replaces the aids of a finished scan by those that help the request after `batch`.
    mutating func keep(from scan: BacklogScan, after batch: ChangeBatch, now: Instant) {
        let (interval, start) = (scan.interval, scan.after)
        if let used = maps.firstIndex(where: { $0.map.covers(interval, after: start) }) {
            maps.remove(at: used)
        }
        if let used = spools.firstIndex(where: { $0.spool.covers(interval, after: start) }) {
            spools.remove(at: used)
        }
        if let map = scan.map, map.covers(interval, after: batch.through) {
            maps.append((map, now + Self.idleMax))
        }
        if let spool = scan.spool, spool.covers(interval, after: batch.through) {
            spools.append((spool, now + Self.idleMax))
        }
    }

    /// Removes the aids that no request has used in time. On a full disk, removes all spools.
    mutating func removeIdle(isDiskShort: Bool, now: Instant) {
        maps.removeAll { $0.until <= now }
        spools.removeAll { $0.until <= now || isDiskShort }
    }
}
