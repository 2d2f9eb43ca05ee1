import TenonCore
import TenonWire

/// Adds up the parts of each subject: the samples of a node, or the hotspots of all nodes.
struct HotspotSums {
    private struct Sum {
        var hotspot: Hotspot
        var parts = 0
        var sources: [RequestSource: UInt64] = [:]
    }

    private var sums: [Hotspot.Subject: Sum] = [:]

    mutating func add(_ part: Hotspot) {
        var sum = sums.removeValue(forKey: part.subject) ?? Sum(hotspot: Hotspot(part.subject))
        sum.parts += 1
        sum.hotspot.count += part.count
        sum.hotspot.writes += part.writes
        sum.hotspot.requestBytes += part.requestBytes
        if let keys = part.keys {
            let known = sum.hotspot.keys ?? keys
            let lowest = min(known.lowerBound, keys.lowerBound)
            sum.hotspot.keys = lowest...max(known.upperBound, keys.upperBound)
        }
        sum.sources[part.source, default: 0] += part.countOfSource
        if let count = sum.sources[part.source], count > sum.hotspot.countOfSource {
            (sum.hotspot.source, sum.hotspot.countOfSource) = (part.source, count)
        }
        sums[part.subject] = sum
    }

    /// Returns the hotspots of a kind with the highest counts, the highest first.
    ///
    /// - Parameter partsMin: the fewest parts that a hotspot needs.
    func largest(_ count: Int, of kind: Hotspot.Kind, partsMin: Int = 1) -> [Hotspot] {
        // Equal counts keep their order between two looks.
        func order(_ subject: Hotspot.Subject) -> (String, KeyspaceID, TabletID, UInt64) {
            (subject.principal, subject.keyspace, subject.tablet, subject.keyDigest)
        }
        let fitting = sums.values.filter { $0.hotspot.subject.kind == kind && $0.parts >= partsMin }
        let all = fitting.map(\.hotspot).sorted {
            $0.count == $1.count ? order($0.subject) < order($1.subject) : $0.count > $1.count
        }
        return Array(all.prefix(count))
    }
}
