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
        /// The names of the leaders after each change, in order.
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
        let repair = min(end, time(fault.upperBound))
        var gaps: [TabletID: [Range<Double>]] = [:]
        for tablet in homes.keys {
            let times = ([start, end] + (writes[tablet] ?? [])).sorted()
            gaps[tablet] = zip(times, times.dropFirst()).map { $0..<$1 }
        }
        // The page states the longest gap since the fault, so the drawing always has it.
        let longest = gaps.values.joined().filter { $0.upperBound > 0 }
            .max { ($0.seconds, $1.lowerBound) < ($1.seconds, $0.lowerBound) }
        rows = Set(homes.values).sorted().map { city in
            let tablets = homes.filter { $0.value == city }.keys.sorted()
            let pauses = tablets.flatMap { Self.pauses(among: gaps[$0] ?? [], with: longest) }
            let seen = tablets.flatMap { tablet in
                (claims[tablet] ?? []).filter { $0.at < span.upperBound }.map {
                    (max(start, time($0.at)), tablet, names[$0.node] ?? "node \($0.node)")
                }
            }
            return Row(
                city: city, pauses: pauses.sorted { $0.seconds > $1.seconds },
                leaders: Self.leaders(seen))
        }
        (self.span, repairedAt) = (start..<end, repair)
    }

    private static func pauses(among gaps: [Range<Double>], with longest: Range<Double>?)
        -> [Range<Double>]
    {
        let usual = pauseFactor * gaps.map(\.seconds).sorted()[gaps.count / 2]
        let least = min(max(usual, shortestPause.lowerBound), shortestPause.upperBound)
        return gaps.filter { $0.seconds >= least || $0 == longest }
    }

    /// Returns each change of the set of nodes that lead a row's tablets.
    private static func leaders(_ claims: [(at: Double, tablet: TabletID, node: String)])
        -> [(at: Double, node: String)]
    {
        var current: [TabletID: String] = [:]
        var changes: [(at: Double, node: String)] = []
        for claim in claims.sorted(by: { $0.at < $1.at }) {
            current[claim.tablet] = claim.node
            let names = Set(current.values).sorted().joined(separator: ", ")
            if names != changes.last?.node { changes.append((claim.at, names)) }
        }
        return changes
    }
}

extension Range<Double> {
    /// The length of a period of a ``TimeLine``.
    var seconds: Double { upperBound - lowerBound }
}
