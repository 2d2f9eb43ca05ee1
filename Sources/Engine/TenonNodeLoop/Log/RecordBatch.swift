package import TenonCore
import TenonLog
import TenonPeerWire

/// An event that happens when records are durable.
package enum DurableEvent: Hashable {
    /// Raft's write with this ticket is complete.
    case persisted(WriteTicket)
    /// The tombstone of a removed replica is durable, so the replica's folder may go (Rule I3).
    case replicaRemoved
    /// The record of the new tablet of a split is durable, so the new tablet may be opened.
    case newTabletRecorded
}

/// Records for one write of the log, in the order in which they become durable.
package struct RecordBatch {
    /// An event, and the number of records that must be durable before it (Rule L4).
    package struct Completion {
        package internal(set) var tablet: TabletID
        package internal(set) var event: DurableEvent
        var recordCount: Int
    }

    private(set) var records: [LogRecord] = []
    private(set) var completions: [Completion] = []
    /// Bytes of the entries among the records.
    private(set) var entryBytes = 0

    var isEmpty: Bool { records.isEmpty && completions.isEmpty }

    /// Whether the batch has records that free space in the log.
    var hasSpaceMakers: Bool {
        records.contains(where: \.freesSpace) || !newTabletPlaces.isEmpty
    }

    /// The indexes of the records that describe new tablets, each with the completion of its parent
    /// tablet.
    ///
    /// Until such a record is durable, the parent applies nothing, so it neither flushes nor trims.
    /// The record may overtake all records except earlier records with the same key.
    private var newTabletPlaces: [Int: Completion] {
        var places: [Int: Completion] = [:]
        for completion in completions where completion.event == .newTabletRecorded {
            let index = completion.recordCount - 1
            let key = records[index].metadataKey
            if !records[..<index].contains(where: { $0.metadataKey == key }) {
                places[index] = completion
            }
        }
        return places
    }

    /// Appends records. The events `done` happen when the records are durable.
    mutating func append(
        _ more: [LogRecord], completing done: [(tablet: TabletID, event: DurableEvent)] = []
    ) {
        if records.isEmpty { records = more } else { for record in more { records.append(record) } }
        entryBytes += RecordBatch.entryBytes(of: more)
        for (tablet, event) in done {
            completions.append(Completion(tablet: tablet, event: event, recordCount: records.count))
        }
    }

    /// Removes and returns the first records, with their completions: about `bytesMax` bytes, and
    /// at least one entry.
    ///
    /// The records that arrived while the log was busy or full may need more space than the whole
    /// log has. In a single write, they would wait forever.
    mutating func takeFirst(bytesMax: Int) -> RecordBatch {
        var bytes = 0
        var count = 0
        while count < records.count {
            let sum = bytes + records[count].approximateBytes
            guard sum <= bytesMax else { break }
            bytes = sum
            count += 1
        }
        if count < records.count { count += splitEntries(at: count, bytesMax: bytesMax - bytes) }
        return takeFirst(recordCount: count == 0 ? 1 : count)
    }

    /// Splits the record of entries at `index` into two records. The first record has at most
    /// `bytesMax` bytes. If no record precedes it, the first record has at least one entry.
    ///
    /// - Returns: 1 if a first record exists that fits, otherwise 0.
    private mutating func splitEntries(at index: Int, bytesMax: Int) -> Int {
        guard case .entries(let tablet, let replica, let entries) = records[index] else { return 0 }
        var bytes = 0
        var count = 0
        while count < entries.count, bytes + entries[count].encodedBytes <= bytesMax {
            bytes += entries[count].encodedBytes
            count += 1
        }
        if index == 0 { count = max(1, count) }
        guard count > 0, count < entries.count else { return count > 0 ? 1 : 0 }
        records[index] = .entries(
            tablet: tablet, replica: replica, entries: Array(entries[..<count]))
        records.insert(
            .entries(tablet: tablet, replica: replica, entries: Array(entries[count...])),
            at: index + 1)
        for completion in completions.indices where completions[completion].recordCount > index {
            completions[completion].recordCount += 1
        }
        return 1
    }

    private mutating func takeFirst(recordCount count: Int) -> RecordBatch {
        guard count < records.count else {
            defer { self = RecordBatch() }
            return self
        }
        var taken = RecordBatch()
        taken.records = Array(records[..<count])
        taken.completions = Array(completions.prefix { $0.recordCount <= count })
        taken.entryBytes = RecordBatch.entryBytes(of: taken.records)
        entryBytes -= taken.entryBytes
        records.removeFirst(count)
        completions.removeFirst(taken.completions.count)
        for index in completions.indices { completions[index].recordCount -= count }
        precondition(entryBytes >= 0, "\(entryBytes) B of entries in \(records.count) records")
        checkInvariants()
        return taken
    }

    /// Removes and returns the records that free space. They may overtake the other records:
    ///
    /// - A trim removes entries that are already durable (Rule L5), so it depends on no waiting
    ///   record.
    /// - A reset voids the entries of its tablet that wait before the reset. All other records of
    ///   the tablet that wait before the reset go with it, in their order. Without the record of
    ///   its replica, a log that begins with a reset has no owner after a crash.
    /// - Later hard states of the reset replica also go with the reset. So the replica's log never
    ///   starts after an entry with a newer term than the replica's own term.
    /// - A removal overtakes like a reset, because no trim frees the entries of a removed replica.
    /// - The record of a new tablet is the only waiting record of that tablet.
    mutating func takeSpaceMakers() -> RecordBatch {
        let newTablets = newTabletPlaces
        let resets = lastResets
        var spaceMakers = RecordBatch()
        var kept: [LogRecord] = []
        // The number of kept records before each index.
        var keptBefore: [Int] = [0]
        for (index, record) in records.enumerated() {
            switch record {
            case .trim, .reset, .remove: spaceMakers.append([record])
            case .entries(let tablet, _, _), .repaired(let tablet, _, _):
                if index >= resets[tablet]?.index ?? 0 { kept.append(record) }
            case .hardState, .metadata:
                if let completion = newTablets[index] {
                    spaceMakers.append(
                        [record], completing: [(completion.tablet, completion.event)])
                } else if resets[record]?.takesAlong(record, at: index) ?? false {
                    spaceMakers.append([record])
                } else {
                    kept.append(record)
                }
            }
            keptBefore.append(kept.count)
        }
        if !newTablets.isEmpty {
            reached(.newTabletOvertookEntries)
            completions.removeAll {
                $0.event == .newTabletRecorded && newTablets[$0.recordCount - 1] != nil
            }
        }
        for index in completions.indices {
            completions[index].recordCount = keptBefore[completions[index].recordCount]
        }
        records = kept
        entryBytes = RecordBatch.entryBytes(of: kept)
        checkInvariants()
        return spaceMakers
    }

    /// The last reset or removal of each tablet.
    private var lastResets: [TabletID: Reset] {
        var resets: [TabletID: Reset] = [:]
        for (index, record) in records.enumerated() {
            switch record {
            case .reset(let tablet, let replica, _, _), .remove(let tablet, let replica):
                resets[tablet] = Reset(index: index, replica: replica)
            case .entries, .repaired, .hardState, .trim, .metadata: break
            }
        }
        return resets
    }

    /// The index of a reset among the records, and the replica whose log it restarts.
    fileprivate struct Reset {
        var index: Int
        var replica: ReplicaID

        /// Whether the record of the same tablet at index `other` must become durable with the
        /// reset.
        func takesAlong(_ record: LogRecord, at other: Int) -> Bool {
            switch record {
            case .hardState(_, let replica, _): other < index || replica == self.replica
            case .metadata: other < index && !isPlanted(.resetBeforeRecord)
            case .entries, .repaired, .trim, .reset, .remove: false
            }
        }
    }

    /// Puts refused records back to the front.
    mutating func prepend(_ earlier: RecordBatch) {
        for index in completions.indices { completions[index].recordCount += earlier.records.count }
        records.insert(contentsOf: earlier.records, at: 0)
        completions.insert(contentsOf: earlier.completions, at: 0)
        entryBytes += earlier.entryBytes
        checkInvariants()
    }

    /// Stops the process if the sum of the entries is wrong, or if the completions do not follow
    /// the order of the records. A completion that is too early would acknowledge records that are
    /// not durable (Rule L4).
    private func checkInvariants() {
        #if INVARIANT_CHECKS
            let sum = RecordBatch.entryBytes(of: records)
            precondition(entryBytes == sum, "\(entryBytes) B of entries counted, but \(sum) B wait")
            var before = 0
            for completion in completions {
                precondition(
                    (before...records.count).contains(completion.recordCount),
                    "a completion of tablet \(completion.tablet) waits for "
                        + "\(completion.recordCount) of \(records.count) records, and the "
                        + "completion before it for \(before)")
                before = completion.recordCount
            }
        #endif
    }

    private static func entryBytes(of records: [LogRecord]) -> Int {
        var bytes = 0
        for record in records {
            switch record {
            case .entries(_, _, let entries), .repaired(_, _, let entries):
                bytes += entries.reduce(0) { $0 + $1.encodedBytes }
            case .hardState, .trim, .reset, .remove, .metadata: break
            }
        }
        return bytes
    }
}

extension [TabletID: RecordBatch.Reset] {
    /// The last reset of the tablet of `record`.
    fileprivate subscript(record: LogRecord) -> RecordBatch.Reset? {
        record.tablet.flatMap { self[$0] }
    }
}

extension LogRecord {
    /// The tablet of the record; nil for metadata about a node, and for divergence notes.
    fileprivate var tablet: TabletID? {
        switch self {
        case .entries(let tablet, _, _), .repaired(let tablet, _, _), .hardState(let tablet, _, _),
            .trim(let tablet, _, _, _), .reset(let tablet, _, _, _), .remove(let tablet, _):
            tablet
        case .metadata(let key, _):
            ReplicaRecord.tablet(ofKey: key) ?? RepairNote.tablet(ofKey: key)
        }
    }

    fileprivate var metadataKey: UInt64? {
        guard case .metadata(let key, _) = self else { return nil }
        return key
    }

    /// Whether the record frees space in the log.
    fileprivate var freesSpace: Bool {
        switch self {
        case .trim, .reset, .remove: true
        case .entries, .repaired, .hardState, .metadata: false
        }
    }

    /// The approximate size of the record in the log.
    fileprivate var approximateBytes: Int {
        switch self {
        case .entries(_, _, let entries), .repaired(_, _, let entries):
            entries.reduce(64) { $0 + $1.encodedBytes }
        case .metadata(_, let value): 64 + value.count
        case .hardState, .trim, .reset, .remove: 64
        }
    }
}
