package import TenonCore

/// A committed transaction whose writes some tablets may lose in a recovery
/// (Docs/Design/Recovery.md).
package struct TornTransaction: Hashable, Sendable {
    /// The version of all writes of the transaction.
    package var version: Timestamp
    /// The participants that keep their writes.
    package var keeping: [TabletID]
    /// The participants that may lose their writes.
    package var losing: [TabletID]

    /// Returns the transactions that `plan` may tear, oldest first.
    ///
    /// A recovered tablet keeps a transaction if its chosen copy has the commit, or if the
    /// transaction is older than the tablet's window of lost writes.
    ///
    /// - Parameters:
    ///   - standing: the tablets that lose nothing: they, or their receivers, keep all writes.
    ///   - vanished: judges the participants that no survivor knows.
    static func all(
        in plan: RecoveryPlan, from reports: [SurvivorReport], standing: Set<TabletID>,
        vanished: VanishedTablets
    ) -> [TornTransaction] {
        var kept: [TabletID: (through: Timestamp, commits: Set<TransactionID>)] = [:]
        for tablet in plan.tablets {
            let copy = reports.first { $0.node == tablet.chosen.node }?.tablet(tablet.tablet)
            kept[tablet.tablet] = (
                tablet.lossStart, Set(copy?.transactions.commits.map(\.id) ?? [])
            )
        }
        let known = Set(reports.flatMap(\.tablets).flatMap(\.transactions.commits))
        return known.sorted { ($0.version, $0.id) < ($1.version, $1.id) }.compactMap { commit in
            let losing = commit.tablets.filter { id in
                kept[id].map { $0.through < commit.version && !$0.commits.contains(commit.id) }
                    ?? !(standing.contains(id) || vanished.keeps(commit, in: id))
            }
            guard !losing.isEmpty else { return nil }
            return TornTransaction(
                version: commit.version, keeping: commit.tablets.filter { !losing.contains($0) },
                losing: losing)
        }
    }
}

extension TornTransaction {
    /// Layout: version 8 · keeping · losing.
    func encode(to writer: inout ByteWriter) {
        writer.identifier(version)
        writer.tablets(keeping)
        writer.tablets(losing)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        version = try reader.identifier(Timestamp.self)
        keeping = try reader.tablets("participants")
        losing = try reader.tablets("participants")
    }
}
