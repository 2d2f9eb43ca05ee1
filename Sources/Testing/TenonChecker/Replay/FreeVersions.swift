internal import TenonCore

/// Finds the versions that ``PlacementSearch`` can give to unknown writes.
///
/// Two keys are *linked* if an unknown write concerns both, or if a chain of such writes connects
/// them. The answers about linked keys divide the versions into intervals. Within an interval, only
/// the order of the unknown writes has an effect, not their exact versions. So the search needs few
/// versions of each interval.
struct FreeVersions {
    /// A version that the search has given to an unknown write.
    private struct Placed {
        var version: Timestamp
        /// The index of the operation in the history.
        var source: Int
    }

    /// The versions of all acknowledged writes, ascending.
    private let acknowledged: [Timestamp]
    /// The same versions by section, and the sections of each operation; see ``KeySections``.
    private let bySection: [Set<Timestamp>]
    private let spans: [Range<Int>]
    /// For each key, the group of all keys that are linked with this key.
    private let groups: [Int]
    /// For each group, the last version of each interval, ascending.
    private let ends: [[Timestamp]]
    /// For each group, the placed writes, ascending by version.
    private var placed: [[Placed]]

    /// If an interval has at most this number of free versions, the search tries all of them.
    /// Otherwise, the search tries one version, which leaves space for two writes on each side.
    private static let triedMax = 4
    /// If an interval has more free versions than this number, no write lacks space there.
    private static let crowdedMax = 16

    init(_ replay: TabletReplay, _ ways: [PlacementSearch.Way]) {
        acknowledged = replay.versions.joined().sorted()
        (bySection, spans) = (replay.versions, replay.spans)
        let groups = FreeVersions.groups(keyCount: replay.keys.count, links: ways.map(\.keys))
        var ends: [Set<Timestamp>] = Array(repeating: [], count: groups.count)
        for (key, timeline) in replay.timelines.enumerated() {
            ends[groups[key]].formUnion(timeline.writes.map(\.version.previous))
        }
        for check in replay.checks {
            for key in check.keys { ends[groups[key]].insert(check.high) }
        }
        var looks = replay.checks
        for way in ways {
            // Real time sets a lower bound for the version of the write.
            for key in way.keys.prefix(1) {
                ends[groups[key]].insert(replay.floors[way.source])
            }
            looks += replay.checks(of: way.footprint, way.source, low: .zero, high: .zero)
        }
        // If a condition or an answer names a version, this version is an interval of its own.
        for (key, version) in looks.flatMap(\.namedVersions)
        where !replay.versions[replay.sections.section(of: replay.keys[key])].contains(version) {
            ends[groups[key]].formUnion([version.previous, version])
        }
        self.groups = groups
        self.ends = ends.map { $0.sorted() }
        placed = Array(repeating: [], count: groups.count)
    }

    private static func groups(keyCount: Int, links: [[Int]]) -> [Int] {
        var parents = Array(0..<keyCount)
        func root(_ key: Int) -> Int {
            var key = key
            while parents[key] != key { key = parents[key] }
            return key
        }
        for keys in links {
            for key in keys { parents[root(key)] = root(keys[0]) }
        }
        return parents.map(root)
    }

    // MARK: placing

    /// Gives `version` to the unknown write `source`, which concerns `key`.
    mutating func take(_ version: Timestamp, for source: Int, of key: Int) {
        let place = placed[groups[key]].firstPlace { $0.version > version }
        placed[groups[key]].insert(Placed(version: version, source: source), at: place)
    }

    mutating func release(_ source: Int, of key: Int) {
        placed[groups[key]].removeAll { $0.source == source }
    }

    // MARK: asking

    /// Returns free versions above `low`, up to `high`, for an unknown write that concerns `key`. The
    /// highest version comes first. Each interval contributes at least one version, unless the
    /// interval is full. Placed writes divide an interval into smaller intervals.
    func candidates(above low: Timestamp, through high: Timestamp, of key: Int, for source: Int)
        -> [Timestamp]
    {
        guard low < high else { return [] }
        let ends = ends[groups[key]]
        var bounds = [low, high]
        bounds += ends[ends.firstPlace { $0 > low }..<ends.firstPlace { $0 >= high }]
        bounds += taken(above: low, through: high, of: key).map(\.version)
        bounds.sort(by: >)
        return zip(bounds, bounds.dropFirst()).flatMap { high, low in
            candidates(inIntervalAbove: low, through: high, of: key, for: source)
        }
    }

    /// Returns the placed writes above `low`, up to `high`, that can take the space of another write
    /// that concerns `key`.
    func occupants(above low: Timestamp, through high: Timestamp, of key: Int) -> [Int] {
        let ends = ends[groups[key]]
        return taken(above: low, through: high, of: key).filter { write in
            let place = ends.firstPlace { $0 >= write.version }
            guard place < ends.count else { return false }
            let start = place > 0 ? ends[place - 1] : .zero
            let end = ends[place]
            let acknowledgedCount =
                acknowledged.firstPlace { $0 > end } - acknowledged.firstPlace { $0 > start }
            let width = end.rawValue - start.rawValue
            return width <= UInt64(acknowledgedCount + FreeVersions.crowdedMax)
        }.map(\.source)
    }

    private func taken(
        above low: Timestamp, through high: Timestamp, of key: Int
    ) -> ArraySlice<Placed> {
        guard low < high else { return [] }
        let placed = placed[groups[key]]
        return placed[
            placed.firstPlace { $0.version > low }..<placed.firstPlace { $0.version > high }]
    }

    /// Returns all free versions of an interval if there are few, or one version near the middle.
    private func candidates(
        inIntervalAbove low: Timestamp, through high: Timestamp, of key: Int, for source: Int
    ) -> [Timestamp] {
        var free: [Timestamp] = []
        var version = high
        while version > low, free.count <= FreeVersions.triedMax {
            if isFree(version, of: key, for: source) { free.append(version) }
            version = version.previous
        }
        guard free.count > FreeVersions.triedMax else { return free }
        version = Timestamp(low.rawValue + (high.rawValue - low.rawValue + 1) / 2)
        while version > low {
            if isFree(version, of: key, for: source) { return [version] }
            version = version.previous
        }
        return free.suffix(1)
    }

    private func isFree(_ version: Timestamp, of key: Int, for source: Int) -> Bool {
        guard !bySection[spans[source]].contains(where: { $0.contains(version) }) else {
            return false
        }
        return !taken(above: version.previous, through: version, of: key).contains {
            spans[$0.source].overlaps(spans[source])
        }
    }
}
