import TenonCore
import TenonText

/// The result of the drill `hot-range`, as the JSON of `--report`.
package struct HotRangeReport: Encodable, Sendable {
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

    var drill = DrillPlan.hotRange.name
    var injection = Injection.hotRange
    package var negativeControl: String?
    var commit = BuildCommit.current
    var seed: UInt64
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
    package var failures: [String] = []
    package var passed = false
    package var verdict = DrillVerdict.failed

    /// Judges a run.
    init(seed: UInt64, _ seconds: [Second], _ tally: HotRangeLoad.Tally, pauses: MachinePauses) {
        self.seed = seed
        self.seconds = seconds
        (acknowledged, errors, lost, stale) = (
            tally.acknowledged, tally.errors, tally.lost, tally.stale
        )
        let means = seconds.indices.map {
            Self.means(of: seconds[...$0].suffix(Self.windowSeconds))
        }
        let evenCount = means.reversed().prefix(while: Self.isEven).count
        evenAfterSeconds = evenCount > 0 ? seconds.count - evenCount + 1 : nil
        finalRates = means.last ?? []
        returns = Self.returns(in: seconds.dropFirst(Self.evenWithinSeconds - 1))
        longestPutSeconds = (tally.longestPuts.map(\.length).max() ?? .zero).seconds
        judge(tally, pauses: pauses)
    }

    private mutating func judge(_ tally: HotRangeLoad.Tally, pauses: MachinePauses) {
        let hadElection = pauses.all.contains(where: \.canCauseElection)
        let arePutsExcused = tally.longestPuts.allSatisfy {
            pauses.latency(from: $0.lowerBound, to: $0.upperBound).seconds < Self.putSecondsMax
        }
        let isLate = evenAfterSeconds.map { $0 > Self.evenWithinSeconds } ?? true
        // An election can disturb the balance, but does not explain that no tablet was split.
        let wasSplit = seconds.contains { $0.leaders.count > seconds[0].leaders.count }
        let checks: [(fails: Bool, isExcused: Bool, text: String)] = [
            (lost > 0, false, "\(lost) acknowledged writes lost"),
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
        let failed = checks.filter(\.fails)
        (failures, passed) = (failed.map(\.text), failed.isEmpty)
        verdict = passed ? .passed : failed.allSatisfy(\.isExcused) ? .inconclusive : .failed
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

    /// The report for the terminal.
    package var text: String {
        let evenness = evenAfterSeconds.map { "even after \($0) s" } ?? "not even"
        let result = passed ? "lost 0 of \(acknowledged)" : failures.joined(separator: "; ")
        return """
            requests/s of the nodes: \(finalRates) (\(evenness))
            tablets: \(seconds.last?.leaders.count ?? 0), longest put: \(longestPutSeconds) s
            \(verdict.rawValue.uppercased()): \(result)
            """
    }
}
