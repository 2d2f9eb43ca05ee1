internal import TenonCore

extension Log {
    /// Makes `records` durable, in as many batches as needed. Each batch is one write and one
    /// `fdatasync`. All records are durable when the call returns.
    ///
    /// Traps on a record that does not fit the replica's log: entries that leave a gap or are below
    /// the base, or a record of a removed replica.
    ///
    /// - Throws: ``LogError/full`` if there is no free space. The log has written none of the
    ///   records, so the caller may later repeat the append, whole or in parts.
    ///   ``LogError/tooLarge(bytes:bound:)`` if a record fits into no batch. Nothing has changed.
    ///   ``LogError/failed(_:)`` if the disk failed. The process must end.
    package func append(_ records: [LogRecord]) throws(LogError) {
        try requireWorking()
        checkFit(records)
        let (batches, bytes) = try split(records)
        let purpose: WritePurpose = records.contains(where: \.holdsEntries) ? .entries : .states
        if purpose == .entries, !admits(bytes: bytes) {
            reached(.logRefusedWhenFull)
            throw .full
        }
        try reserve(batches, for: purpose)
        for batch in batches { try write(batch, for: purpose) }
        try forwardWhenLow(after: bytes)
        checkInvariants()
    }

    /// Writes one batch and makes it durable. Without records, the batch is a seal.
    func write(_ records: [BatchRecord], for purpose: WritePurpose) throws(LogError) {
        let summaries = records.map(\.summary)
        let bytes = summaries.reduce(0) { $0 + $1.bytes }
        try makeRoom(for: purpose) { $0.boundBytes(ofRecords: bytes) }
        let batch = writer.nextBatch
        try writeBatch(atMost: writer.boundBytes(ofRecords: bytes)) { $0.plan(records, summaries) }
        if purpose != .entries || records.contains(where: \.mayFree) { oldestTablets = nil }
        for place in records.indices {
            index.apply(summaries[place], batch: batch)
            if summaries[place].kind == .metadata,
                case .given(.metadata(let key, let value)) = records[place]
            {
                index.setMetadata(key, value, batch: batch)
            }
        }
    }

    /// Writes the batch that `plan` returns, of at most `bytes` bytes. The caller makes sure that
    /// the active segment has space for the batch.
    func writeBatch(
        atMost bytes: Int, isSynced: Bool = true, _ plan: (inout LogWriter) -> PlannedWrite
    ) throws(LogError) {
        // Allocate the space before planning the batch. If the disk is full, the writer is then
        // unchanged, and the next attempt makes the same batch under the same number.
        try zeroActive(upTo: writer.offset + bytes)
        let planned = plan(&writer)
        try performWrite(planned, isSynced: isSynced)
        used[used.count - 1].blocks.append(UInt32(planned.offset / Block.bytes))
    }

    /// Performs one write and one sync of the active segment.
    func performWrite(_ planned: PlannedWrite, isSynced: Bool = true) throws(LogError) {
        let active = used.count - 1
        let file = used[active].file.file
        if used[active].key != nil {
            used[active].file.sums.note(Bytes(planned.bytes), at: planned.offset)
        }
        if isPlanted(.acknowledgedInMemory) { return try performLate(planned, in: file) }
        try perform { () throws(FileError) in
            if planned.isCached {
                try file.write(planned.bytes, at: planned.offset)
            } else {
                try file.writeUncached(planned.bytes, at: planned.offset)
            }
            if isSynced && !isPlanted(.acknowledgedBeforeSync) { try file.sync() }
        }
        bytesWritten += planned.bytes.count
        syncs += 1
    }

    /// Planted fault: the newest batches count as durable, but are only in memory.
    private func performLate(_ planned: PlannedWrite, in file: any File) throws(LogError) {
        #if PLANTED_FAULTS
            heldBack.append((file, planned))
            guard heldBack.count > Log.heldBackMax else { return }
            let (file, oldest) = heldBack.removeFirst()
            try perform { () throws(FileError) in try file.write(oldest.bytes, at: oldest.offset) }
        #endif
    }

    /// Divides `records` into batches within the configured bounds, and counts their bytes.
    private func split(_ records: [LogRecord]) throws(LogError) -> ([[BatchRecord]], bytes: Int) {
        let whole = records.map { BatchRecord.given($0) }
        let wholeBytes = whole.reduce(0) { $0 + $1.encodedBytes }
        if wholeBytes <= configuration.batchBytesMax, whole.count <= configuration.batchRecordsMax {
            return (whole.isEmpty ? [] : [whole], wholeBytes)
        }
        var batches: [[BatchRecord]] = []
        var batch: [BatchRecord] = []
        var batchBytes = 0
        for record in records {
            for piece in try pieces(of: record) {
                let bytes = piece.encodedBytes
                let isFull =
                    batchBytes + bytes > configuration.batchBytesMax
                    || batch.count == configuration.batchRecordsMax
                if isFull, !batch.isEmpty {
                    batches.append(batch)
                    batch = []
                    batchBytes = 0
                }
                batch.append(piece)
                batchBytes += bytes
            }
        }
        if !batch.isEmpty { batches.append(batch) }
        return (batches, batches.joined().reduce(0) { $0 + $1.encodedBytes })
    }

    /// Returns `record`, or several records with the same entries if one batch cannot hold all of
    /// them.
    private func pieces(of record: LogRecord) throws(LogError) -> [BatchRecord] {
        let whole = BatchRecord.given(record)
        let bound = configuration.batchBytesMax
        guard whole.encodedBytes > bound else { return [whole] }
        let (tablet, replica, entries, isRepair): (TabletID, ReplicaID, [Entry], Bool)
        switch record {
        case .entries(let of, let by, let list):
            (tablet, replica, entries, isRepair) = (of, by, list, false)
        case .repaired(let of, let by, let list):
            (tablet, replica, entries, isRepair) = (of, by, list, true)
        case .hardState, .trim, .reset, .remove, .metadata:
            throw .tooLarge(bytes: whole.encodedBytes, bound: bound)
        }
        var pieces: [BatchRecord] = []
        var start = 0
        while start < entries.count {
            var end = start
            var bytes = BatchRecord.headerBytes + 4
            while end < entries.count, bytes + entries[end].encodedBytes <= bound {
                bytes += entries[end].encodedBytes
                end += 1
            }
            guard end > start else {
                throw .tooLarge(bytes: bytes + entries[start].encodedBytes, bound: bound)
            }
            let piece = Array(entries[start..<end])
            pieces.append(
                .given(
                    isRepair
                        ? .repaired(tablet: tablet, replica: replica, entries: piece)
                        : .entries(tablet: tablet, replica: replica, entries: piece)))
            start = end
        }
        return pieces
    }
}

extension BatchRecord {
    /// Whether this record can make records of earlier batches unnecessary.
    fileprivate var mayFree: Bool {
        switch self {
        case .given(.trim), .given(.reset), .given(.remove): true
        default: false
        }
    }
}

extension LogRecord {
    fileprivate var holdsEntries: Bool {
        switch self {
        case .entries, .repaired: true
        case .hardState, .trim, .reset, .remove, .metadata: false
        }
    }
}
