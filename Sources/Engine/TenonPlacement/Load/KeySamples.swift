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
        let ends = order.map { spans[$0].upperBound }.sorted()
        let step = count / LoadReport.cutsMax + 1
        // Of each `step` neighbours, the best cut has the fewest crossings, then the shortest key.
        var best = [(rank: (Int, Int), cut: LoadReport.Cut)?](
            repeating: nil, count: LoadReport.cutsMax)
        var ended = 0
        for below in step...count - step {
            let previous = spans[order[below - 1]].lowerBound
            let key = spans[order[below]].lowerBound
            while ends[ended] < key { ended += 1 }
            guard previous < key, ended >= step,
                (below - ended) * 100 <= count * KeySamples.crossingPercentMax,
                !isTrail(order[(below - 4)...below])
            else { continue }
            let border = KeySamples.shortestPrefix(of: key, above: max(previous, ends[ended - 1]))
            let rank = (below - ended, border.count)
            if let other = best[below / step], other.rank <= rank { continue }
            best[below / step] = (
                rank, LoadReport.Cut(key: border, percentBelow: below * 100 / count)
            )
        }
        // The planner chooses by share alone, so a cut must not stand beside a cleaner one.
        return best.indices.compactMap { place in
            let near = best[max(0, place - 2)...].prefix(5).compactMap { $0?.rank.0 }
            return best[place].flatMap { $0.rank.0 == near.min() ? $0.cut : nil }
        }
    }

    /// Whether samples with neighbouring keys also have similar ages. The load has then only passed
    /// these keys, as the append point of a journal does.
    private func isTrail(_ neighbours: ArraySlice<Int>) -> Bool {
        ((neighbours.max() ?? 0) - (neighbours.min() ?? 0)) * 4 < spans.count
    }

    /// A short border keeps keys with a common prefix together, and the directory small.
    private static func shortestPrefix(of key: Bytes, above lower: Bytes) -> Bytes {
        var common = 0
        while common < lower.count, lower[common] == key[common] { common += 1 }
        return key[0..<common + 1]
    }
}
