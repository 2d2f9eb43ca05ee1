package import TenonCore

/// The measured round trips from one node to the nodes outside its city (Rule C1).
///
/// The fixed timers allow for a round trip of 50 ms. The rest of a round trip is its *lag*. A timer
/// that waits for answers adds the lag once for each round trip. No lease or promise uses the lag.
package struct RoundTrips: Sendable {
    /// The longest round trip that counts: 300 ms on each side of a relay.
    package static let spanMax = TimeSpan.milliseconds(600)
    /// The round trip that the fixed timers allow for.
    static let allowance = TimeSpan.milliseconds(50)
    /// The shortest round trip that counts. So the table is empty within a city.
    private static let spanMin = TimeSpan.milliseconds(5)

    private var entries: [(node: NodeID, span: TimeSpan)] = []
    /// The lag of the most distant node.
    package private(set) var longestLag = TimeSpan.zero

    package init() {}

    /// Returns the part of a round trip that the fixed timers do not allow for.
    package static func lag(of span: TimeSpan) -> TimeSpan {
        guard span > allowance, !isPlanted(.timersIgnoreDistance) else { return .zero }
        return TimeSpan(nanoseconds: min(span, spanMax).nanoseconds - allowance.nanoseconds)
    }

    /// Whether a round trip is as short as those within a city.
    package static func isNear(_ span: TimeSpan) -> Bool { span < spanMin }

    /// Whether all nodes are near.
    package var isEmpty: Bool { entries.isEmpty }

    /// The round trip to a node; zero if the node is near or unknown.
    package subscript(node: NodeID) -> TimeSpan { entries.first { $0.node == node }?.span ?? .zero }

    package func lag(to node: NodeID) -> TimeSpan { Self.lag(of: self[node]) }

    /// Returns the lag within which this node reaches a majority of `count` nodes.
    package func lag(toMajorityOf count: Int) -> TimeSpan {
        let spared = (count - 1) / 2
        guard entries.count > spared else { return .zero }
        return Self.lag(of: entries.map(\.span).sorted(by: >)[spared])
    }

    /// Adds a node that the table lacks.
    package mutating func add(_ span: TimeSpan, to node: NodeID) {
        guard !Self.isNear(span) else { return }
        entries.append((node, min(span, Self.spanMax)))
        longestLag = max(longestLag, Self.lag(of: span))
    }
}
