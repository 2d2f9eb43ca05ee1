internal import TenonCore
internal import TenonWire

/// The versions at which a stale read sees only whole transactions (Rule S16).
///
/// A replica is *behind* if another one has a commit with its tablet above its version. Let *V* be
/// the lowest version of those replicas. If each tablet is read at its own version, but at most at
/// *V*, a commit up to *V* is in all its tablets, and a later one in none. This needs no leader.
///
/// If *V* is too old, all tablets are read at the highest version. A leader must then help each
/// replica that does not reach this version by itself.
struct StaleCut {
    /// The version of each probe's keys.
    let versions: [Timestamp]
    let age: ReadAge

    /// - Parameter probes: at least one.
    init(_ probes: [CutAnswer], staleness: Staleness, needsOneVersion: Bool) {
        let own = probes.map(\.point.version)
        let bound = needsOneVersion ? own.min() : Self.lowestVersionBehind(probes)
        let lowered = own.map { min($0, bound ?? $0) }
        // No replica knows the age of an older version.
        let mayLower = staleness == .any && zip(probes, lowered).allSatisfy { $0.floor <= $1 }
        if lowered != own, mayLower {
            versions = lowered
            age = .unknown
        } else {
            versions = lowered == own ? own : own.map { _ in own.max() ?? .zero }
            age = ReadAge.oldest(probes.map(\.point.age))
        }
    }

    private static func lowestVersionBehind(_ probes: [CutAnswer]) -> Timestamp? {
        guard !isPlanted(.staleCutIgnoresPartners) else { return nil }
        var needed: [TabletID: Timestamp] = [:]
        for partner in probes.flatMap(\.partners.known) {
            needed[partner.tablet] = max(needed[partner.tablet] ?? .zero, partner.version)
        }
        let unknown = probes.map(\.partners.unknownThrough).max() ?? .zero
        return probes.map(\.point)
            .filter { $0.version < max(unknown, needed[$0.tablet] ?? .zero) }
            .map(\.version).min()
    }
}
