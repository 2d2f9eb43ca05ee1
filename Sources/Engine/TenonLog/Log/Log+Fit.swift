internal import TenonCore

extension Log {
    /// The range of a replica's log after the records that were checked so far.
    private typealias Standing = RecordIndex.Extent

    /// Traps unless each record fits the log that the previous records leave. If a gap reached the
    /// disk, the next recovery would report damage, far from the cause.
    func checkFit(_ records: [LogRecord]) {
        var standings: [TabletID: Standing] = [:]
        if records.count > 1 { standings.reserveCapacity(records.count) }
        for record in records {
            switch record {
            case .entries(let tablet, let replica, let entries):
                guard let first = entries.first, let last = entries.last else {
                    preconditionFailure("a record of no entries for tablet \(tablet)")
                }
                var standing = standing(of: tablet, replica, standings)
                precondition(
                    first.index > standing.base && first.index <= standing.last.next,
                    "entries of tablet \(tablet) from \(first.index), "
                        + "log from \(standing.base) to \(standing.last)")
                // Most appends have a single record, and so need no table.
                if records.count == 1 { return }
                standing.last = last.index
                standings[tablet] = standing
            case .repaired(let tablet, let replica, let entries):
                guard let first = entries.first, let last = entries.last else {
                    preconditionFailure("a record of no entries for tablet \(tablet)")
                }
                var standing = standing(of: tablet, replica, standings)
                // A leader may have replaced the first lost entries, which cut the log there.
                precondition(
                    first.index > standing.base && first.index <= standing.last.next,
                    "repaired entries of tablet \(tablet) from \(first.index), "
                        + "log from \(standing.base) to \(standing.last)")
                standing.last = max(standing.last, last.index)
                standings[tablet] = standing
            case .hardState(let tablet, let replica, _):
                standings[tablet] = standing(of: tablet, replica, standings)
            case .trim(let tablet, let replica, let index, _):
                var standing = standing(of: tablet, replica, standings)
                standing.base = max(standing.base, index)
                standing.last = max(standing.last, index)
                standings[tablet] = standing
            case .reset(let tablet, let replica, let index, _):
                standings[tablet] = standing(of: tablet, replica, standings)
                standings[tablet] = Standing(replica: replica, base: index, last: index)
            case .remove(let tablet, let replica):
                // A late removal of an older replica does not affect the current replica.
                if let state = index.tablets[tablet], state.replica > replica { continue }
                standings[tablet] = Standing(replica: replica.next, base: .zero, last: .zero)
            case .metadata:
                break
            }
        }
    }

    private func standing(
        of tablet: TabletID, _ replica: ReplicaID, _ standings: [TabletID: Standing]
    ) -> Standing {
        if let standing = standings[tablet], standing.replica == replica { return standing }
        if let removed = standings[tablet]?.replica ?? index.tombstones[tablet]?.value.next {
            precondition(
                replica >= removed, "replica \(replica) of tablet \(tablet), from \(removed) on")
        }
        guard let state = index.extent(of: tablet), state.replica >= replica else {
            return Standing(replica: replica, base: .zero, last: .zero)
        }
        precondition(
            state.replica == replica,
            "replica \(replica) of tablet \(tablet), living is \(state.replica)")
        return state
    }
}
