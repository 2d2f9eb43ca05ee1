import TenonCore

/// The way of leadership out of a lost home city and back, as observed in one round.
struct WayHome {
    /// The home city of each loaded tablet that has a home.
    let homes: [TabletID: String]
    /// The city of each node.
    let places: [NodeID: String]
    /// The observed leaders of each tablet.
    let claims: [TabletID: [LeaderWatch.Claim]]
    /// The nodes that were lost together.
    let struck: Set<NodeID>
    let lostAt: Instant
    /// The time at which the lost nodes were started again; nil if they were not.
    let backAt: Instant?
    /// The time at which all tablets were led from their homes again; nil if this did not happen.
    var homeAt: Instant?

    /// The longest time in which nodes may start, catch up and take back their tablets. If a node
    /// is not ready, the directory tries again after 2, 4 and 8 s.
    static let homeSecondsMax = 30.0

    /// The time from the restart of the lost nodes until all tablets were led from their homes.
    var seconds: Double? {
        guard let backAt, let homeAt else { return nil }
        return homeAt.since(backAt).seconds
    }

    /// Returns the same way with a return that is shorter by the pauses of the machine.
    func without(_ pauses: MachinePauses) -> WayHome {
        guard let backAt, let homeAt else { return self }
        var way = self
        way.homeAt = backAt + pauses.unpaused(backAt..<homeAt).length
        return way
    }

    /// The violations on the way back.
    var complaints: [String] {
        guard backAt != nil else { return [] }
        guard let seconds else { return ["tablets are not led from their homes again"] }
        guard seconds > WayHome.homeSecondsMax else { return [] }
        return ["led from home again after \(seconds) s; the bound is \(WayHome.homeSecondsMax) s"]
    }

    /// A violation for each tablet of the lost home that no other node was seen to lead during the
    /// loss. The return of such a tablet proves nothing.
    var complaintsAboutFailover: [String] {
        guard let backAt else { return ["the lost nodes were not started again"] }
        let cities = Set(struck.compactMap { places[$0] })
        let own = homes.filter { cities.contains($0.value) }.keys.sorted()
        guard !own.isEmpty else { return ["the lost nodes were nobody's home"] }
        return own.compactMap { tablet in
            let wasElsewhere = (claims[tablet] ?? []).contains { claim in
                claim.at >= lostAt && claim.at < backAt && !struck.contains(claim.node)
            }
            return wasElsewhere ? nil : "tablet \(tablet) was not led from elsewhere meanwhile"
        }
    }
}
