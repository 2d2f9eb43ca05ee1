import TenonCore
import TenonKV

/// The maps with which watches continue their backlogs in their next requests (Rule S11).
struct BacklogMaps {
    /// The number of maps of a replica. Further backlogs get a map when another has ended.
    private static let countMax = 8
    /// The time for which a map waits for the next request.
    private static let idleMax = TimeSpan.seconds(30)

    /// The maps, in the order of their deadlines.
    private var kept: [(map: ChangeMap, until: Instant)] = []

    var bytes: Int { kept.reduce(0) { $0 + $1.map.bytes } }
    var deadline: Instant? { kept.first?.until }

    /// Returns the guide for a scan. The scan owns its map until ``keep(_:now:)``.
    mutating func takeGuide(for interval: KeyInterval, after version: Timestamp) -> ChangeScan.Guide
    {
        guard let index = kept.firstIndex(where: { $0.map.covers(interval, after: version) }) else {
            return kept.count < BacklogMaps.countMax ? .drawsMap : .noMap
        }
        return .follows(kept.remove(at: index).map)
    }

    mutating func keep(_ map: ChangeMap?, now: Instant) {
        if let map { kept.append((map, now + BacklogMaps.idleMax)) }
    }

    mutating func removeIdle(now: Instant) { kept.removeAll { $0.until <= now } }
}
