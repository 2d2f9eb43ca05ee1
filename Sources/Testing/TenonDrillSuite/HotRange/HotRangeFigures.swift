import TenonCore

/// The figures of the drill `hot-range`, for the JSON of `--report`.
struct HotRangeFigures: Encodable, Sendable {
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
    var errors: Int

    /// Judges a run.
    static func report(
        _ seconds: [Second], _ recording: Recording, lost: Int, pauses: MachinePauses
    ) -> DrillReport {
        let puts = recording.acknowledgedPeriods
        let means = seconds.indices.map {
            Self.means(of: seconds[...$0].suffix(Self.windowSeconds))
        }
        let evenCount = means.reversed().prefix(while: Self.isEven).count
        let figures = HotRangeFigures(
            seconds: seconds, evenAfterSeconds: evenCount > 0 ? seconds.count - evenCount + 1 : nil,
            finalRates: means.last ?? [],
            returns: returns(in: seconds.dropFirst(evenWithinSeconds - 1)),
            longestPutSeconds: (puts.map(\.length).max() ?? .zero).seconds,
            errors: recording.errors)
        var report = DrillReport(figures)
        report.check(lost: lost, of: puts.count)
        report.checkReads(in: recording.operations)
        figures.checkBounds(in: &report, puts: puts, pauses: pauses)
        return report
    }

    private func checkBounds(
        in report: inout DrillReport, puts: [Range<Instant>], pauses: MachinePauses
    ) {
        let hadElection = pauses.all.contains(where: \.canCauseElection)
        report.check(
            "No request fails", errors == 0, else: "\(errors) requests failed",
            isExcused: hadElection)
        // An election can disturb the balance, but does not explain that no tablet was split.
        let wasSplit = seconds.contains { $0.leaders.count > seconds[0].leaders.count }
        report.check(
            "The load becomes even", evenAfterSeconds ?? .max <= Self.evenWithinSeconds,
            else: "the load was uneven after \(Self.evenWithinSeconds) s",
            isExcused: hadElection && wasSplit)
        report.check(
            "No leader returns", returns == 0, else: "\(returns) leaders moved back and forth",
            isExcused: hadElection)
        report.check(
            "Puts are in time", longestPutSeconds < Self.putSecondsMax,
            else: "a put took \(longestPutSeconds) s",
            isExcused: puts.allSatisfy {
                pauses.latency(from: $0.lowerBound, to: $0.upperBound).seconds < Self.putSecondsMax
            })
        report.state("Even load", evenAfterSeconds.map { "after \($0) s" } ?? "not reached")
        report.state("Load of the nodes", finalRates.map { "\($0)/s" }.joined(separator: ", "))
        report.state("Tablets", "\(seconds.last?.leaders.count ?? 0)")
        report.state("Longest put", DrillReport.text(seconds: longestPutSeconds))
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
