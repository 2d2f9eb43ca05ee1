internal import TenonCore
internal import TenonWire

/// The versions at which a stale read sees only whole transactions (Rule S16).
///
/// A replica is *behind* if another one may have a commit with its keys above its version. Let *V*
/// be the lowest version of those replicas. If each tablet is read at its own version, but at most
/// at *V*, a commit up to *V* is in all its tablets, and a later one in none. This needs no leader.
///
/// If *V* is too old, all tablets are read at the highest version. A leader must then help each
/// replica that does not reach this version by itself.
struct StaleCut {
    /// The writes of this time may be left out to spare the leaders.
    private static let lossMax = TimeSpan.seconds(1)

    /// The version of each probe's keys.
    let versions: [Timestamp]
    let age: ReadAge

    /// - Parameters:
    ///   - probes: at least one.
    ///   - generations: of the probes' tablets, and of any others in the same directory.
    init(
        _ probes: [CutAnswer], generations: [TabletID: Generation], staleness: Staleness,
        needsOneVersion: Bool
    ) {
        let own = probes.map(\.point.version)
        let bound = needsOneVersion ? own.min() : Self.lowestVersionBehind(probes, generations)
        let lowered = own.map { min($0, bound ?? $0) }
        let highest = probes.reduce(Timestamp.zero) { max($0, $1.point.version, $1.floor) }
        let oldestAge = ReadAge.oldest(probes.map(\.point.age))
        if lowered == own, probes.allSatisfy(\.isSteady) {
            (versions, age) = (own, oldestAge)
        } else if staleness == .any, zip(probes, lowered).allSatisfy({ $0.floor <= $1 }),
            !Self.isWorthEntries(probes, from: bound ?? highest, to: highest)
        {
            // No replica knows the age of an older version.
            (versions, age) = (lowered, .unknown)
        } else {
            (versions, age) = (own.map { _ in highest }, oldestAge)
        }
    }

    private static func lowestVersionBehind(
        _ probes: [CutAnswer], _ generations: [TabletID: Generation]
    )
        -> Timestamp?
    {
        guard !isPlanted(.staleCutIgnoresPartners) else { return nil }
        var needed: [TabletID: Timestamp] = [:]
        var neededOfAll = probes.map(\.partners.unknownThrough).max() ?? .zero
        // The parts of one tablet share all its commits.
        for point in probes.map(\.point) {
            needed[point.tablet] = max(needed[point.tablet] ?? .zero, point.version)
        }
        for partner in probes.flatMap(\.partners.known) {
            if let known = generations[partner.tablet], known >= partner.generation {
                needed[partner.tablet] = max(needed[partner.tablet] ?? .zero, partner.version)
            } else {
                // After a split or a merge that the client has missed, it can have any keys.
                neededOfAll = max(neededOfAll, partner.version)
            }
        }
        return probes.map(\.point)
            .filter { $0.version < max(neededOfAll, needed[$0.tablet] ?? .zero) }
            .map(\.version).min()
    }

    /// Whether `bound` would hide many writes, and the replicas can reach `highest` at once.
    /// Otherwise, an idle tablet could hold the read back for the whole retention.
    private static func isWorthEntries(
        _ probes: [CutAnswer], from bound: Timestamp, to highest: Timestamp
    ) -> Bool {
        let recent = highest.earlier(by: lossMax)
        let lower = probes.filter { $0.point.version < highest }
        return bound < recent
            && lower.allSatisfy { $0.hasLeader && ($0.isSteady || $0.point.version >= recent) }
    }
}
