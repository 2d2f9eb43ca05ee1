internal import TenonCore
internal import TenonStore

/// Sessions as system keys of the tablet's store (Rules S3, F). Numbers in keys are big-endian, so
/// the store sorts them by value. Numbers in values are little-endian.
///
///     key   1 · client 16 · sequence 8      value  first issue 8 · version 8 · outcome
///     key   2 · client 16                   value  mark 8 · latest issue 8
///
/// A flush writes the changes since the previous flush, in the same atomic step as the data. After
/// a restart, the tablet reads all rows, and then replays the log from the flushed index.
extension SessionTable {
    private static let recordTag: UInt8 = 1
    private static let clientTag: UInt8 = 2

    /// The largest number of rows that ``writeChanges(to:at:atMost:)`` would write now.
    /// - Complexity: O(1).
    var changesMax: Int { removals.count + changed.count + unstoredCount }

    /// Writes about `rowsMax` rows of the changes since the last call. Later calls write the other
    /// rows and newer changes, so no call takes long.
    mutating func writeChanges(to store: Store, at version: Timestamp, atMost rowsMax: Int = .max) {
        var rows = 0
        // Removals come first. If a removed client has returned, its new row must replace the
        // deletion.
        while rows < rowsMax, let removal = removals.popLast() {
            switch removal {
            case .record(let client, let sequence):
                store.delete(SessionTable.key(client, sequence), at: version)
            case .client(let client):
                store.delete(SessionTable.key(client, nil), at: version)
            }
            rows += 1
        }
        while rows < rowsMax, let slot = changed.last {
            if clients[slot].isLiving && clients[slot].isChanged {
                let isWhole = writeClient(slot, to: store, at: version, &rows, atMost: rowsMax)
                guard isWhole else { return }
            }
            clients[slot].isListed = false
            changed.removeLast()
        }
    }

    /// Writes a client and its unwritten records. Returns false if `rowsMax` was reached before the
    /// end.
    private mutating func writeClient(
        _ slot: Int, to store: Store, at version: Timestamp, _ rows: inout Int, atMost rowsMax: Int
    ) -> Bool {
        var writer = ByteWriter(capacity: 64)
        writer.identifier(clients[slot].mark)
        writer.identifier(clients[slot].latestIssue)
        let id = clients[slot].id
        store.put(SessionTable.key(id, nil), Bytes(writer.take()), at: version)
        clients[slot].isStored = true
        rows += 1
        for place in clients[slot].head..<clients[slot].records.count
        where !clients[slot].records[place].isStored {
            guard rows < rowsMax else { return false }
            let record = clients[slot].records[place]
            writer.identifier(record.firstIssue)
            writer.identifier(record.version)
            record.outcome.encode(to: &writer)
            let key = SessionTable.key(id, record.sequence)
            store.put(key, Bytes(writer.take()), at: version)
            clients[slot].records[place].isStored = true
            unstoredCount -= 1
            rows += 1
        }
        clients[slot].isChanged = false
        return true
    }

    private static func key(_ client: ClientID, _ sequence: SequenceNumber?) -> StoreKey {
        var writer = ByteWriter(capacity: 25)
        writer.uint8(sequence == nil ? clientTag : recordTag)
        writer.uint64(client.high.byteSwapped)
        writer.uint64(client.low.byteSwapped)
        if let sequence { writer.uint64(sequence.rawValue.byteSwapped) }
        return .system(Bytes(writer.take()))
    }

    // MARK: reading back

    /// Returns the key range of all clients, then the key range of all records. A record can only
    /// be restored after its client.
    static func storedRanges(itemsMax: Int) -> [StoreRange] {
        [clientTag, recordTag].map {
            StoreRange(from: .system([$0]), to: .system([$0 + 1]), itemsMax: itemsMax)
        }
    }

    /// Restores a client or a record from a row of ``writeChanges(to:at:atMost:)``.
    mutating func restore(key: Bytes, value: Bytes) throws(DecodingError) {
        var keyReader = ByteReader(key)
        let tag = try keyReader.uint8()
        let high = try keyReader.uint64().byteSwapped
        let id = ClientID(high: high, low: try keyReader.uint64().byteSwapped)
        var reader = ByteReader(value)
        if tag == SessionTable.clientTag {
            let mark = try reader.identifier(SequenceNumber.self)
            var client = Client(
                id: id, mark: mark, latestIssue: try reader.identifier(Timestamp.self))
            client.isStored = true
            guard slot(of: id) == nil else { throw .malformed("client \(id) twice") }
            _ = addClient(client)
        } else {
            let sequence = SequenceNumber(try keyReader.uint64().byteSwapped)
            try restoreRecord(of: id, sequence, from: &reader)
        }
        try keyReader.finish()
        try reader.finish()
    }

    private mutating func restoreRecord(
        of id: ClientID, _ sequence: SequenceNumber, from reader: inout ByteReader
    ) throws(DecodingError) {
        guard let slot = slot(of: id) else { throw .malformed("a record of no client") }
        let firstIssue = try reader.identifier(Timestamp.self)
        let version = try reader.identifier(Timestamp.self)
        guard sequence >= clients[slot].mark, firstIssue >= floor,
            firstIssue <= clients[slot].latestIssue
        else { throw .malformed("write \(sequence) of client \(id) is not its client's") }
        let start = reader.remaining
        let outcome = try Outcome(from: &reader)
        insert(
            Record(
                sequence: sequence, firstIssue: firstIssue, version: version,
                outcome: outcome.compacted(),
                bytes: start - reader.remaining + SessionTable.recordOverheadBytes,
                isStored: true),
            client: slot)
    }
}

extension Outcome {
    /// Returns a copy that keeps only its own values in memory. The session table keeps outcomes
    /// for minutes, and a slice would keep a whole block or entry alive.
    func compacted() -> Outcome {
        switch self {
        case .conditionFailed(let current?): .conditionFailed(current: current.compacted())
        case .transaction(_, _, let results) where results.allSatisfy({ $0 == .written }): self
        case .transaction(let version, let succeeded, let results):
            .transaction(
                version: version, succeeded: succeeded, results: results.map { $0.compacted() })
        case .voted(let vote) where vote.results.allSatisfy({ $0.result.storedValue == nil }): self
        case .voted(let vote): .voted(vote.mapValues { $0.compacted() })
        case .rangesDeleted(let version, let ranges):
            .rangesDeleted(version: version, ranges.map { $0.compacted() })
        case .written, .deleted, .conditionFailed, .sessionExpired, .duplicate, .upkeep, .refused,
            .notRun, .declined:
            self
        }
    }
}

extension OperationResult {
    fileprivate func compacted() -> OperationResult { mapValue { $0.compacted() } }
}

extension StoredValue {
    fileprivate func compacted() -> StoredValue {
        StoredValue(bytes: bytes.compacted(), version: version)
    }
}
