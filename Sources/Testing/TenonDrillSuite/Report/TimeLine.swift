import TenonChecker
import TenonCore

/// The course of a round: the pauses of writes and the leaders, for the keys of each city.
///
/// All times are seconds since the start of the fault.
struct TimeLine: Sendable {
    /// The tablets that one city led before the fault.
    struct Row: Sendable {
        var city: String
        /// The times in which a tablet acknowledged no write, longest first. They can overlap.
        var pauses: [Range<Double>]
        /// The first sight of each leader, in order.
        var leaders: [(at: Double, node: String)]
    }

    let rows: [Row]
    /// The time of the load.
    let span: Range<Double>
    /// The time at which the fault was repaired.
    let repairedAt: Double

    /// The bounds for the shortest pause, in seconds.
    private static let shortestPause = 0.25...2.0
    /// A gap is a pause if it is this many times as long as the median gap. So a slow load does not
    /// look like an outage.
    private static let pauseFactor = 20.0

    init(
        operations: [HistoryOperation], homes: [TabletID: String],
        claims: [TabletID: [LeaderWatch.Claim]], names: [NodeID: String], span: Range<Instant>,
        fault: Range<Instant>
    ) {
        func time(_ instant: Instant) -> Double {
            instant.since(fault.lowerBound).seconds - fault.lowerBound.since(instant).seconds
        }
        let (start, end) = (time(span.lowerBound), time(span.upperBound))
        var writes: [TabletID: [Double]] = [:]
        for write in operations where write.isWrite && write.result == .ok {
            guard let at = write.answeredAt, span.contains(at), let tablet = write.at?.tablet
            else { continue }
            writes[tablet, default: []].append(time(at))
        }
        rows = Set(homes.values).sorted().map { city in
            let tablets = homes.filter { $0.value == city }.keys.sorted()
            let pauses = tablets.flatMap { Self.pauses([start, end] + (writes[$0] ?? [])) }
            // The leaders of several tablets would hide each other.
            let seen = tablets.count == 1 ? claims[tablets[0]] ?? [] : []
            return Row(
                city: city, pauses: pauses.sorted { $0.seconds > $1.seconds },
                leaders: seen.filter { $0.at < span.upperBound }.sorted { $0.at < $1.at }.map {
                    (max(start, time($0.at)), names[$0.node] ?? "node \($0.node)")
                })
        }
        (self.span, repairedAt) = (start..<end, min(end, time(fault.upperBound)))
    }

    private static func pauses(_ times: [Double]) -> [Range<Double>] {
        let times = times.sorted()
        let gaps = zip(times, times.dropFirst()).map { $0..<$1 }
        let usual = pauseFactor * gaps.map(\.seconds).sorted()[gaps.count / 2]
        let least = min(max(usual, shortestPause.lowerBound), shortestPause.upperBound)
        return gaps.filter { $0.seconds >= least }
    }
}

extension Range<Double> {
    /// The length of a period of a ``TimeLine``.
    var seconds: Double { upperBound - lowerBound }
}
