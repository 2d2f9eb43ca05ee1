internal import TenonCore
internal import TenonLog
internal import TenonRaft

/// The durable content of the logs on one disk, as the checker expects it.
///
/// The checker follows the engine from outside: it applies every written and synced record to this
/// model.
final class DiskShadow {
    /// The log of one replica.
    struct Replica {
        /// Whether the content is known. A damaged log is unknown until its replica has started,
        /// and counts as empty until then.
        var isKnown = true
        /// The replica that owns the log; 0 before the first record.
        var replica = ReplicaID.none
        var base = LogPosition.zero
        /// The terms of the entries after `base`.
        var terms: [Term] = []
        var hardState = HardState()
        /// Intact entries after a gap of lost entries, by index. They count again when the gap is
        /// repaired.
        var aside: [LogPosition] = []
        /// The end of the durable log before entries were lost; zero if none were lost.
        var promised = LogPosition.zero
        /// The durable split entries that the replica must apply itself.
        var splits: Set<LogPosition> = []
        /// The last entry of the newest snapshot whose installation has begun.
        ///
        /// A split entry up to here that arrives later does not join `splits`. The snapshot proves
        /// that the split was committed without this replica.
        var snapshotEnd = LogIndex.zero
        /// The entries that the last start found in a damaged log, by index.
        var entriesFound: [LogPosition] = []

        private mutating func takeAside() {
            while let next = aside.first, next.index <= last.next {
                if next.index == last.next { terms.append(next.term) }
                aside.removeFirst()
            }
        }

        /// Whether durable entries are missing, and no newer entries have replaced them (Rule L7).
        var lacksPromised: Bool {
            isKnown && last < promised.index && (terms.last ?? base.term) <= promised.term
        }

        /// Notes the end of the durable log before entries were lost.
        mutating func owe(_ before: Self) {
            guard before.isKnown else { return promised = before.promised }
            promised = LogPosition(
                index: before.last, term: before.terms.last ?? before.base.term)
            if before.lacksPromised { promised = max(promised, before.promised) }
        }

        var last: LogIndex { base.index.advanced(by: terms.count) }

        func term(at index: LogIndex) -> Term? {
            if index == base.index { return base.term }
            guard index > base.index, index <= last else { return nil }
            return terms[base.index.distance(to: index) - 1]
        }

        /// Whether the log has the entry, or has trimmed the entry because the store contains it.
        func holds(_ index: LogIndex, _ term: Term) -> Bool {
            isKnown
                && (index < base.index || self.term(at: index) == term
                    || aside.contains(LogPosition(index: index, term: term)))
        }

        /// Whether the log belongs to `replica` and has the entry. An earlier replica's log does
        /// not count.
        func holds(_ index: LogIndex, _ term: Term, as replica: ReplicaID) -> Bool {
            replica == self.replica && holds(index, term)
        }

        private mutating func noteSplits(_ entries: [Entry]) {
            if !splits.isEmpty { splits = splits.filter { $0.index < entries[0].index } }
            for entry in entries where entry.kind == .split && entry.index > snapshotEnd {
                splits.insert(LogPosition(index: entry.index, term: entry.term))
            }
        }

        mutating func apply(_ record: LogRecord) {
            if let owner = record.replica, owner > replica {
                self = Self()
                replica = owner
            }
            switch record {
            case .entries(_, _, let entries):
                let kept = base.index.distance(to: entries[0].index) - 1
                if kept < terms.count { terms.removeSubrange(max(0, kept)...) }
                for entry in entries where entry.index > base.index { terms.append(entry.term) }
                aside = []
                noteSplits(entries)
            case .repaired(_, _, let entries):
                for entry in entries where entry.index == last.next { terms.append(entry.term) }
                takeAside()
            case .hardState(_, _, let state): hardState = state
            case .trim(_, _, let through, let term):
                guard through > base.index else { return }
                let gone = min(terms.count, base.index.distance(to: through))
                terms.removeSubrange(..<gone)
                base = LogPosition(index: through, term: term)
            case .reset(_, _, let at, let term):
                terms = []
                aside = []
                base = LogPosition(index: at, term: term)
            case .remove(_, let removed): if removed >= replica { self = Self() }
            case .metadata: break
            }
        }
    }

    /// The logs, by index of the tablet.
    var replicas: [Replica]
    /// The logs as they were just before their removal, by index of the tablet.
    private(set) var removedLogs: [Int: Replica] = [:]
    /// The lowest replica number that the node still accepts (Rule I3), by index of the tablet.
    private(set) var lowestReplicas: [ReplicaID]
    /// The records of the current write. After a crash, they may be durable or not.
    var underWay: [LogRecord] = []
    /// Written records that become durable with the next complete sync.
    var unsynced: [LogRecord] = []
    var memories = MemoryShadow()
    /// Whether this data folder was wiped, or is an older copy of the node's folder.
    var isStranger = false

    init(tabletCount: Int) {
        replicas = Array(repeating: Replica(), count: tabletCount)
        lowestReplicas = Array(repeating: .none, count: tabletCount)
    }

    /// Adds empty logs for new tablets.
    func follow(count: Int) {
        while replicas.count < count {
            replicas.append(Replica())
            lowestReplicas.append(.none)
        }
    }

    /// The model of a copied folder. The copy counts as outdated, see ``isStranger``.
    init(copyOf other: DiskShadow) {
        replicas = other.replicas
        lowestReplicas = other.lowestReplicas
        unsynced = other.unsynced
        isStranger = true
    }

    /// Whether a crash has interrupted the removal of the tablet's replica.
    func isRemoving(_ place: Int) -> Bool {
        (underWay + unsynced).contains { record in
            if case .remove = record { self.place(of: record) == place } else { false }
        }
    }

    func apply(_ records: [LogRecord]) {
        for record in records {
            memories.apply(record)
            guard let place = place(of: record) else { continue }
            if case .remove = record, replicas[place].isKnown {
                removedLogs[place] = replicas[place]
            }
            replicas[place].apply(record)
            if case .remove(_, let removed) = record {
                lowestReplicas[place] = max(lowestReplicas[place], removed.next)
            }
        }
    }

    /// The index of the record's tablet; nil for a record without a tablet, and for an unknown
    /// tablet.
    func place(of record: LogRecord) -> Int? {
        switch record {
        case .entries(let id, _, _), .repaired(let id, _, _), .hardState(let id, _, _),
            .trim(let id, _, _, _), .reset(let id, _, _, _), .remove(let id, _):
            let place = Int(id.rawValue - 1)
            return place < replicas.count ? place : nil
        case .metadata: return nil
        }
    }
}

extension LogRecord {
    /// The replica that owns the record; nil for removals and for metadata of the node.
    fileprivate var replica: ReplicaID? {
        switch self {
        case .entries(_, let replica, _), .repaired(_, let replica, _),
            .hardState(_, let replica, _), .trim(_, let replica, _, _),
            .reset(_, let replica, _, _):
            replica
        case .remove, .metadata: nil
        }
    }
}
