import TenonCore
import TenonKV
import TenonWire

/// Makes the transactions over tablets whole in a plan, and names those for which it cannot prove
/// this (Rule C10). ``KeyspaceMending`` treats the commits that a survivor lists, and the bounds of
/// `ForgottenCommits` stand for all others.
struct TransactionReview {
    let reports: [SurvivorReport]
    /// The newest copy of the directory that a survivor saved.
    let directory: Directory
    /// All tablets that the directory or a report names, sorted by number.
    let tablets: [TabletID]
    /// The tablets that have kept their majority.
    let standing: Set<TabletID>
    /// The tablets whose receivers have all their writes.
    let merged: Set<TabletID>
    /// The recovered tablets whose copy lacks a merge.
    let setBack: [TabletID]

    /// Adds cuts, commits, torn transactions and unchecked tablets to `plan`.
    ///
    /// - Parameter accepted: the names of the keyspaces that keep all entries, even if torn.
    func mend(_ plan: inout RecoveryPlan, accepting accepted: Set<String>) {
        let names = KeyspaceNames(reports)
        let vanished = VanishedTablets(
            besides: tablets, plan, reports, directory, lackingMerges: setBack)
        let members = Dictionary(grouping: tablets, by: names.keyspace)
        let losing = plan.tablets.map(\.tablet) + plan.abandoned + plan.newTablets
        for keyspace in Set(losing.compactMap(names.keyspace)).sorted()
        where keyspace != .directory && keyspace != .audit {
            let ids = members[keyspace] ?? []
            var mending = mending(of: ids, in: plan, vanished)
            if !accepted.contains(names.name(of: keyspace)) { mending.cutTornTransactions() }
            let mended = Dictionary(mending.tablets.map { ($0.tablet, $0) }) { one, _ in one }
            plan.tablets = plan.tablets.map { mended[$0.tablet] ?? $0 }
            plan.torn += mending.torn
            plan.unchecked += unchecked(of: ids, in: plan) { partner in
                vanished.keeps(partner.version, in: partner.tablet, of: keyspace)
            }
        }
        plan.torn.sort { $0.version < $1.version }
        plan.unchecked.sort()
    }

    private func losesNothing(_ id: TabletID) -> Bool {
        standing.contains(id) || merged.contains(id) && !isPlanted(.mergedTabletCountsAsLost)
    }

    private func mending(of ids: [TabletID], in plan: RecoveryPlan, _ vanished: VanishedTablets)
        -> KeyspaceMending
    {
        var logs: [TabletID: ChosenLog] = [:]
        for tablet in plan.tablets where ids.contains(tablet.tablet) {
            let id = tablet.tablet
            logs[id] = ChosenLog(
                tablet, among: reports.copies(of: id), isComplete: plan.complete.contains(id),
                isSetBack: setBack.contains(id))
        }
        let copies = ids.flatMap { reports.copies(of: $0).map(\.copy) }
        return KeyspaceMending(copies: copies, logs: logs) { commit, id in
            if losesNothing(id) || vanished.keeps(commit, in: id) { return .kept }
            return plan.newTablets.contains(id) ? .lost : .unknown
        }
    }

    /// Returns the tablets of a keyspace that may have forgotten a transaction that another loses.
    ///
    /// - Parameter hasVanished: whether a partner has vanished, and its parts survive.
    private func unchecked(
        of ids: [TabletID], in plan: RecoveryPlan, hasVanished: (ForgottenCommits.Partner) -> Bool
    ) -> [TabletID] {
        let present = ids.filter { !merged.contains($0) && !plan.abandoned.contains($0) }
        // Keys without data can have been in one tablet with any other key.
        if ids.contains(where: { plan.abandoned.contains($0) || setBack.contains($0) }) {
            return present
        }
        var keptThrough: [TabletID: Timestamp] = [:]
        for id in plan.newTablets where ids.contains(id) { keptThrough[id] = .zero }
        for tablet in plan.tablets where ids.contains(tablet.tablet) {
            let isComplete = plan.complete.contains(tablet.tablet)
            keptThrough[tablet.tablet] = isComplete ? .newest : tablet.lossStart
        }
        return present.filter { id in
            let least = present.filter { $0 != id }.compactMap { keptThrough[$0] }.min() ?? .newest
            // A new tablet begins with the state of its parent.
            guard !plan.newTablets.contains(id) else { return false }
            // A node without a report can have newer commits of a tablet that keeps its majority.
            guard plan.missing.isEmpty || !standing.contains(id),
                let forgotten = reports.copies(of: id).newest?.copy.forgottenCommits
            else { return least < .newest }
            return forgotten.floor > least
                || forgotten.partners.contains { partner in
                    keptThrough[partner.tablet].map { $0 < partner.version }
                        ?? !(losesNothing(partner.tablet) || hasVanished(partner))
                }
        }
    }
}
