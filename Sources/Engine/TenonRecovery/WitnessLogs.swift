import TenonCore
import TenonRaft

/// Finds the witnesses whose logs continue a copy with data (Rule C10).
///
/// Such a log and the copy together are as good as a newer copy, so a tablet can continue from the
/// witness. The witness then wins the election, sends its entries, and hands over (Rule C7).
enum WitnessLogs {
    /// Returns the reports, in which each such witness also describes the copy that it continues.
    static func joined(_ reports: [SurvivorReport]) -> [SurvivorReport] {
        guard !isPlanted(.witnessEntriesCut) else { return reports }
        return reports.map { report in
            var joined = report
            joined.tablets = report.tablets.map { join($0, of: report, among: reports) ?? $0 }
            return joined
        }
    }

    private static func join(
        _ witness: SurvivorReport.Tablet, of own: SurvivorReport, among reports: [SurvivorReport]
    ) -> SurvivorReport.Tablet? {
        guard witness.isWitness, witness.verdict.isWhole,
            let held = reports.copies(of: witness.tablet).filter(\.copy.hasData).newest,
            held.copy.last < witness.last
        else { return nil }
        // A witness cannot send a snapshot, so its log must begin within the log of the copy.
        let common = witness.lastCommonIndex(with: held.copy)
        guard let term = witness.term(at: common), term == held.copy.term(at: common) else {
            return nil
        }
        var joined = witness
        joined.continued = held.copy.member(on: held.node)
        joined.splits += own.tablets.compactMap { split(creating: $0, witness, held.copy) }
        joined.transactions.add(held.copy.transactions, through: held.copy.committedVersion)
        return joined
    }

    /// Returns the split that has created `child`, if `witness` has applied it and `copy` has not.
    private static func split(
        creating child: SurvivorReport.Tablet, _ witness: SurvivorReport.Tablet,
        _ copy: SurvivorReport.Tablet
    ) -> TabletSplit? {
        guard child.keyspace == copy.keyspace, child.generation > copy.generation,
            copy.keys.contains(child.lower), !witness.keys.contains(child.lower),
            let members = child.membership
        else { return nil }
        return copy.splits.first { $0.newTablet == child.tablet }
            ?? TabletSplit(
                tablet: copy.tablet, generation: Generation(child.generation.rawValue - 1),
                configuration: witness.membership?.number ?? .first, at: child.lower,
                newTablet: child.tablet, members: members.incoming,
                acknowledgement: members.acknowledgement)
    }
}
