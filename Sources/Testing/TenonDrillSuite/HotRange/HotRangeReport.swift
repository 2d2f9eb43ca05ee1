import TenonCore

/// The figures of the drill `hot-range`, for the JSON of `--report`.
struct HotRangeReport: Encodable, Sendable {
    /// The cluster at the end of a second of the load.
    struct Second: Encodable, Sendable {
        /// The requests per second of each node.
        var rates: [Int]
        /// The leading node of each tablet, by the tablet's number.
        var leaders: [String: String]
    }

    /// The seconds within which the load must be even.
    static let evenWithinSeconds = 30
    /// The seconds over which the rates are compared.
    private static let windowSeconds = 5
    /// The largest load of the busiest node, as a multiple of the idlest node's load.
    private static let ratioMax = 1.5
    /// The shortest election timeout, which no put may reach (Rule C1).
    private static let putSecondsMax = 0.5

    var seconds: [Second]
    /// The second from which the load stayed even; nil if the load was uneven at the end.
    var evenAfterSeconds: Int?
    /// The mean requests per second of each node in the last seconds.
    var finalRates: [Int]
    /// The leaderships that returned to a node after the load had to be even.
    var returns: Int
    var longestPutSeconds: Double
    var acknowledged: Int
    var errors: Int
    var lost: Int
    var stale: Int

    /// Judges a run.
    static func result(_ seconds: [Second], _ tally: HotRangeLoad.Tally, pauses: MachinePauses)
        -> DrillResult
    {
        let means = seconds.indices.map {
            Self.means(of: seconds[...$0].suffix(Self.windowSeconds))
        }
        let evenCount = means.reversed().prefix(while: Self.isEven).count
        return HotRangeReport(
            seconds: seconds, evenAfterSeconds: evenCount > 0 ? seconds.count - evenCount + 1 : nil,
            finalRates: means.last ?? [],
            returns: returns(in: seconds.dropFirst(evenWithinSeconds - 1)),
            longestPutSeconds: (tally.longestPuts.map(\.length).max() ?? .zero).seconds,
            acknowledged: tally.acknowledged, errors: tally.errors, lost: tally.lost,
            stale: tally.stale
        ).judged(tally, pauses: pauses)
    }

    private func judged(_ tally: HotRangeLoad.Tally, pauses: MachinePauses) -> DrillResult {
        let hadElection = pauses.all.contains(where: \.canCauseElection)
        let arePutsExcused = tally.longestPuts.allSatisfy {
            pauses.latency(from: $0.lowerBound, to: $0.upperBound).seconds < Self.putSecondsMax
        }
        let isLate = evenAfterSeconds.map { $0 > Self.evenWithinSeconds } ?? true
        // An election can disturb the balance, but does not explain that no tablet was split.
        let wasSplit = seconds.contains { $0.leaders.count > seconds[0].leaders.count }
        let checks: [DrillResult.Check] = [
            DrillResult.loss(of: lost),
            (stale > 0, false, "\(stale) stale reads"),
            (acknowledged == 0, false, "no write was acknowledged"),
            (errors > 0, hadElection, "\(errors) requests failed"),
            (
                isLate, hadElection && wasSplit,
                "the load was uneven after \(Self.evenWithinSeconds) s"
            ),
            (returns > 0, hadElection, "\(returns) leaders moved back and forth"),
            (
                longestPutSeconds >= Self.putSecondsMax, arePutsExcused,
                "a put took \(longestPutSeconds) s"
            ),
        ]
        let evenness = evenAfterSeconds.map { "after \($0) s" }
        let lines = """
            requests/s of the nodes: \(finalRates) (\(evenness.map { "even \($0)" } ?? "not even"))
            tablets: \(seconds.last?.leaders.count ?? 0), longest put: \(longestPutSeconds) s
            """
        var result = DrillResult(
            self, acknowledged: acknowledged, lost: lost, checks: checks, lines: lines)
        result.summary.stale = stale
        result.summary.facts = [
            .init("Even load", evenness ?? "not reached"),
            .init("Load of the nodes", finalRates.map { "\($0)/s" }.joined(separator: ", ")),
            .init("Longest put", DrillSummary.text(seconds: longestPutSeconds)),
        ]
        return result
    }

    private static func means(of window: ArraySlice<Second>) -> [Int] {
        (window.first?.rates ?? []).indices.map { node in
            window.reduce(0) { $0 + $1.rates[node] } / window.count
        }
    }

    private static func isEven(_ rates: [Int]) -> Bool {
        guard let least = rates.min(), let most = rates.max(), least > 0 else { return false }
        return Double(most) <= Double(least) * ratioMax
    }

    private static func returns(in seconds: ArraySlice<Second>) -> Int {
        var paths: [String: [String]] = [:]
        for (tablet, node) in seconds.flatMap(\.leaders) where paths[tablet]?.last != node {
            paths[tablet, default: []].append(node)
        }
        return paths.values.reduce(0) { $0 + $1.count - Set($1).count }
    }
}
