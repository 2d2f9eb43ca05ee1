import TenonCore

/// Some recent requests of a tablet. They show where a split would divide the load, and what new
/// and present borders cost.
package struct KeySamples: Sendable {
    /// The number of requests that a leader samples per second.
    package static let perSecond = 128
    /// The number of samples that stay: those of four seconds.
    private static let countMax = 4 * perSecond
    /// The number of samples below which no cut is reliable.
    private static let countMin = perSecond
    /// The largest share of requests with keys on both sides of a cut, in percent.
    private static let crossingPercentMax = 4

    /// Oldest request first.
    private var samples: [RequestSample] = []

    package init() {}

    /// Adds the newest sample.
    package mutating func add(_ sample: RequestSample) {
        if samples.count == KeySamples.countMax { samples.removeFirst(KeySamples.perSecond) }
        samples.append(sample)
    }

    /// Returns the tablets that share the most work with this tablet.
    package func partners() -> [LoadReport.Partner] {
        guard samples.count >= KeySamples.countMin else { return [] }
        var shared: [TabletID: Int] = [:]
        for sample in samples {
            if let partner = sample.partner { shared[partner, default: 0] += sample.work }
        }
        let whole = work
        return shared.sorted { ($1.value, $0.key) < ($0.value, $1.key) }
            .prefix(LoadReport.partnersMax)
            .map { LoadReport.Partner(tablet: $0.key, percent: $0.value * 100 / whole) }
            .filter { $0.percent > 0 }
    }

    private var work: Int { samples.reduce(0) { $0 + $1.work } }

    /// Returns the keys at which a split would help, in their order.
    ///
    /// There is no cut through a single hot key, between keys that transactions use together, or
    /// behind an append point that has moved on.
    ///
    /// - Complexity: O(samples · (log samples + cuts)).
    package func cuts() -> [LoadReport.Cut] {
        let wide = samples.filter { $0.reach.lowerBound < $0.reach.upperBound }
        // Most batches have keys all over the tablet, so each cut divides them.
        let dividing = samples.reduce(0) { $0 + $1.dividingWork }
        let whole = work
        return cleanCuts().map { clean in
            let extra = wide.reduce(dividing) { sum, sample in
                let reach = sample.reach
                let isCrossed = reach.lowerBound < clean.key && clean.key <= reach.upperBound
                return isCrossed ? sum + sample.crossingWork : sum
            }
            var cut = clean
            cut.extraPercent = extra * 100 / whole
            return cut
        }
    }

    private func cleanCuts() -> [LoadReport.Cut] {
        let spans = samples.map(\.span)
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
        ((neighbours.max() ?? 0) - (neighbours.min() ?? 0)) * 4 < samples.count
    }

    /// A short border keeps keys with a common prefix together, and the directory small.
    private static func shortestPrefix(of key: Bytes, above lower: Bytes) -> Bytes {
        var common = 0
        while common < lower.count, lower[common] == key[common] { common += 1 }
        return key[0..<common + 1]
    }
}
