package import TenonCore

/// The delays between the cities of a ``SimulatedCluster``.
package struct Distances: Sendable {
    /// The longest round trip between two cities.
    package var roundTrip = TimeSpan.zero
    /// The time after which each pair of cities gets another route; zero for never.
    package var rerouting = TimeSpan.zero
    /// The nodes of each city, with 0 for the clients. Each other number is a city of its own.
    package var cities: [[Int]] = []

    /// Returns the time that a frame needs from city to city.
    func delay(on way: Way, at now: Instant, seed: UInt64) -> TimeSpan {
        guard roundTrip > .zero else { return .zero }
        let (from, to) = (city(of: way.from), city(of: way.to))
        guard from != to else { return .zero }
        guard rerouting > .zero else { return roundTrip / 2 }
        let pair = UInt64(min(from, to) << 40 | max(from, to) << 52)
        var draws = SeededGenerator(seed: seed ^ pair ^ (now.nanoseconds / rerouting.nanoseconds))
        return roundTrip / draws.pick([2, 2, 5, 20])
    }

    private func city(of node: NodeID) -> Int {
        let number = Int(node.rawValue)
        return cities.first { $0.contains(number) }?.first ?? number
    }
}

extension SimulatedCluster {
    /// Returns the time that distance adds to a frame.
    func distance(of way: Way) -> TimeSpan { distances.delay(on: way, at: now, seed: options.seed) }
}
