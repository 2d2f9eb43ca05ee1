import TenonCore
import TenonWire

/// Judges a participant of a transaction that neither the directory nor a survivor has.
///
/// Usually, the tablet was merged, and its receiver has all its writes (Rule M6). But it can also
/// come from a split that only the lost nodes knew. Its keys belong to an unknown tablet of the
/// same keyspace, so all tablets of this keyspace count.
struct VanishedTablets {
    private let known: Set<TabletID>
    private let names: KeyspaceNames
    /// The version up to which a keyspace keeps the writes of such tablets; nil for all versions.
    private var keptThrough: [KeyspaceID: Timestamp] = [:]

    /// - Parameter lackingMerges: the tablets that the plan sets back before a merge.
    init(
        besides tablets: [TabletID], _ plan: RecoveryPlan, _ reports: [SurvivorReport],
        _ directory: Directory, lackingMerges: [TabletID]
    ) {
        known = Set(tablets)
        names = KeyspaceNames(reports)
        // A split before a commit is in every later directory, and in every later copy.
        let listed = directory.version.earlier(by: RecoveryPlan.clockMargin)
        let recovered = Dictionary(
            plan.tablets.map { ($0.tablet, $0.lossStart) }, uniquingKeysWith: min)
        let emptied = Set(plan.abandoned + lackingMerges)
        for id in tablets {
            guard let keyspace = names.keyspace(of: id),
                let through = emptied.contains(id)
                    ? Timestamp.zero : recovered[id].map({ max($0, listed) })
            else { continue }
            keptThrough[keyspace] = min(keptThrough[keyspace] ?? .newest, through)
        }
    }

    /// Whether the participant `id` has vanished, and its part of `commit` survives.
    func keeps(_ commit: SurvivorTransactions.Commit, in id: TabletID) -> Bool {
        guard let keyspace = commit.tablets.compactMap(names.keyspace).first else { return false }
        return keeps(commit.version, in: id, of: keyspace)
    }

    /// Whether the tablet `id` has vanished, and its writes up to `version` survive.
    func keeps(_ version: Timestamp, in id: TabletID, of keyspace: KeyspaceID) -> Bool {
        !known.contains(id) && !isPlanted(.mergedTabletCountsAsLost)
            && version <= keptThrough[keyspace] ?? .newest
    }
}
