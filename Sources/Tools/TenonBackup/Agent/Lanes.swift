import TenonCore
import TenonWire

/// Divides the work of a round into *lanes*: neighbouring tablets, or pieces of a large tablet,
/// that one task copies.
enum Lanes {
    /// Neighbouring keys of one keyspace.
    typealias Range = (keyspace: KeyspaceID, keys: KeyInterval)

    /// The number of lanes with values that run at the same time. Each of them adds a part to each
    /// round, and needs up to about 50 MiB of memory.
    static let width = 4

    /// Cuts lists of tablets into about `count` lanes of equal length. The first lane of each list
    /// comes before all others, so that an earlier round's lanes continue where they have ended.
    static func divide(_ lists: [[TabletDescriptor]], into count: Int) -> [[TabletDescriptor]] {
        let total = lists.reduce(0) { $0 + $1.count }
        let cut = lists.filter { !$0.isEmpty }.map { list in
            let pieces = min(list.count, max(1, (list.count * count + total / 2) / total))
            return (0..<pieces).map {
                Array(list[list.count * $0 / pieces..<list.count * ($0 + 1) / pieces])
            }
        }
        return cut.map { $0[0] } + cut.flatMap { $0.dropFirst() }
    }

    /// Cuts ranges at `starts`. The ranges that begin there come first, in the order of `starts`.
    static func cut(_ ranges: [Range], at starts: [(keyspace: KeyspaceID, key: Bytes)]) -> [Range] {
        var ranges = ranges
        for start in starts.reversed() {
            guard
                let place = ranges.firstIndex(where: {
                    $0.keyspace == start.keyspace && $0.keys.contains(start.key)
                })
            else { continue }
            let keys = KeyInterval(lower: start.key, upper: ranges[place].keys.upper)
            ranges[place].keys.upper = start.key
            ranges.insert((start.keyspace, keys), at: 0)
        }
        return ranges.filter { !$0.keys.isEmpty }
    }
}
