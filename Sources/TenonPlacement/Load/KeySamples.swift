package import TenonCore

/// The keys of some recent requests of a tablet, which show where a split would divide its load.
package struct KeySamples: Sendable {
    /// The number of requests that a leader samples per second.
    package static let perSecond = 128
    /// The number of samples that stay: those of four seconds.
    private static let countMax = 4 * perSecond
    /// The number of samples below which no cut is reliable.
    private static let countMin = perSecond
    /// The largest share of requests with keys on both sides of a cut, in percent. After the split,
    /// each such transaction costs about four times as much.
    private static let crossingPercentMax = 4

    /// The lowest and the highest key of each request, oldest request first.
    private var spans: [ClosedRange<Bytes>] = []

    package init() {}

    /// Adds the lowest and the highest key of a request.
    package mutating func add(_ span: ClosedRange<Bytes>) {
        if spans.count == KeySamples.countMax { spans.removeFirst(KeySamples.perSecond) }
        spans.append(span)
    }

    /// Returns the keys at which a split would help, in their order.
    ///
    /// There is no cut through a single hot key, between keys that transactions use together, or
    /// behind an append point that has moved on.
    ///
    /// - Complexity: O(samples · log samples).
    package func cuts() -> [LoadReport.Cut] {
        let count = spans.count
        guard count >= KeySamples.countMin else { return [] }
        let order = spans.indices.sorted { spans[$0].lowerBound < spans[$1].lowerBound }
        let ends = spans.map(\.upperBound).sorted()
        let step = count / LoadReport.cutsMax + 1
        var cuts: [LoadReport.Cut] = []
        var (ended, newerBelow, lastCut) = (0, 0, 0)
        for below in 1...count - step {
            if order[below - 1] >= count / 2 { newerBelow += 1 }
            let (previous, key) = (
                spans[order[below - 1]].lowerBound, spans[order[below]].lowerBound
            )
            while ends[ended] < key { ended += 1 }
            guard below >= lastCut + step, previous < key, ended > 0,
                (below - ended) * 100 <= count * KeySamples.crossingPercentMax,
                KeySamples.isSteady(below, newer: newerBelow),
                KeySamples.isSteady(count - below, newer: count - count / 2 - newerBelow)
            else { continue }
            let border = KeySamples.shortestPrefix(of: key, above: max(previous, ends[ended - 1]))
            cuts.append(
                LoadReport.Cut(key: border, percentBelow: (below * 100 + count / 2) / count))
            lastCut = below
        }
        return cuts
    }

    /// Whether the requests on one side of a cut come from both the older and the newer half of the
    /// samples.
    private static func isSteady(_ count: Int, newer: Int) -> Bool {
        min(newer, count - newer) * 4 >= count
    }

    /// A short border keeps keys with a common prefix together, and the directory small.
    private static func shortestPrefix(of key: Bytes, above lower: Bytes) -> Bytes {
        var common = 0
        while common < lower.count, lower[common] == key[common] { common += 1 }
        return key[0..<common + 1].compacted()
    }
}
