import TenonCore

/// This node's part of a keyspace's rate, from the demands that the other nodes report (Rule Q2).
///
/// A node that wants less than an equal part gets its demand, and the other nodes share the rest.
/// Each node computes its part as if it wanted the whole rate. So a new leader serves at once.
struct RateShare {
    /// The time after which the demand of a silent node ends.
    private static let demandLife = TimeSpan.seconds(1)
    /// Rates count the requests in this time, so that a rate of 1/s can be divided.
    private static let unit = TimeSpan.seconds(1_000)
    /// The demand below which a node reports nothing.
    private static let demandMin: UInt64 = 20

    private let total: UInt64
    private var own: UInt64 = 0
    private var others: [(node: NodeID, rate: UInt64, heardAt: Instant)] = []

    init(requestsPerSecond: UInt64) { total = requestsPerSecond * 1_000 }

    /// This node's time between two requests.
    var interval: TimeSpan {
        var left = total
        var sharers = UInt64(others.count + 1)
        for demand in others.map(\.rate).sorted() where demand < left / sharers {
            left = left - demand
            sharers = sharers - 1
        }
        return TimeSpan(nanoseconds: Self.unit.nanoseconds * sharers / left)
    }

    /// Notes the report of another node.
    mutating func note(_ rate: UInt64, of node: NodeID, now: Instant) {
        others.removeAll { $0.node == node }
        if !isPlanted(.rateUndivided) { others.append((node, rate, now)) }
    }

    /// Returns the demand to report; nil if there is none.
    ///
    /// - Parameter requests: the requests in the last `span`; nil if the keyspace has wanted more.
    mutating func measure(_ requests: UInt64?, in span: TimeSpan, now: Instant) -> UInt64? {
        others.removeAll { now.since($0.heardAt) > Self.demandLife }
        let scale = Self.unit.nanoseconds / max(span, .milliseconds(1)).nanoseconds
        own = requests.map { min(total, (3 * own + $0 * scale) / 4) } ?? total
        return own < Self.demandMin ? nil : own
    }
}
