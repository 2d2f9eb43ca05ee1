internal import TenonCore

/// Rebuilds the log from the scans of all segment files: the order of the segments, the live
/// records and the losses (Rule L2).
struct LogReplay: Sendable {
    /// The segments of the log, oldest first.
    private(set) var segments: [Segment] = []
    /// Files that contain no part of the log.
    private(set) var freeFiles: [SegmentFile] = []
    private(set) var index = RecordIndex()
    private(set) var report = LogRecoveryReport()
    /// The last batch with a valid header. `read` is nil if the body is damaged.
    private(set) var last: (header: BatchHeader, read: ReadBatch?)?
    /// The earliest batch with a live record, before the last batch was replayed. Everything before
    /// the last batch is proven durable. So the log may reuse earlier segments, even if the last
    /// batch is lost.
    private(set) var provenLeast: BatchNumber?
    /// The highest use number of all segments.
    private(set) var newestUse: SegmentUse
    /// The free file with the newest header, if a crash came before its first batch was whole. Only
    /// this header shows that earlier segments are no longer needed, so the next segment spares it.
    private(set) var unstartedFile: String?

    init(_ scans: [SegmentScan]) throws(FileError) {
        newestUse = scans.map(\.use).max() ?? .none
        let newest = scans.filter { $0.header != nil }.max { $0.use < $1.use }
        let oldestUse = newest?.header?.oldestUse ?? .none
        var live = scans.filter { $0.isStarted && $0.use >= oldestUse }
            .sorted { $0.use < $1.use }
        let liveNames = Set(live.map(\.file.name))
        freeFiles = scans.filter { !liveNames.contains($0.file.name) }.map(\.file)
        if let newest, !newest.isStarted, !live.isEmpty, !isPlanted(.newestHeaderOverwritten) {
            unstartedFile = newest.file.name
        }
        if !live.isEmpty { live[0].includeLostStart() }
        LogReplay.dropSuperseded(&live)
        try replay(live)
        checkEnds(live, newest, oldestUse)
        noteTornTail(live.last, newest)
        if report.tornTail != nil { reached(.logTailTorn) }
        report.tamperedBatches = scans.reduce(0) { $0 + $1.tamperedCount }
        report.changedSegments = scans.filter { $0.finding == .changed }.map(\.file.name)
        report.tornSegments = scans.filter { $0.finding == .tornOrChanged }.map(\.file.name)
        report.damagedMetadata = index.lostMetadata.keys.sorted()
    }

    /// Drops batches whose numbers are used again in a later segment. Recovery wrote the last batch
    /// again into that segment, and a torn batch after it is void (Rule L3).
    private static func dropSuperseded(_ live: inout [SegmentScan]) {
        for place in live.indices.dropLast() {
            guard let limit = live[place + 1].firstBatch else { continue }
            live[place].batches.removeAll { $0.number >= limit }
        }
    }

    private mutating func replay(_ live: [SegmentScan]) throws(FileError) {
        var expected = live.first?.firstBatch
        for (place, scan) in live.enumerated() {
            segments.append(
                Segment(
                    file: scan.file, use: scan.use, firstBatch: scan.firstBatch ?? .first,
                    key: scan.key))
            if let header = scan.header, header.isAfterLoss {
                noteUnknownLoss(before: header.firstBatch.next)
            }
            for (step, batch) in scan.batches.enumerated() {
                noteLost(from: expected ?? batch.number, to: batch)
                let successor =
                    step + 1 < scan.batches.count
                    ? scan.batches[step + 1]
                    : live[(place + 1)...].lazy.compactMap(\.batches.first).first
                try replay(batch, in: scan, successor)
                enter(batch)
                expected = batch.number.next
            }
            if place + 1 < live.count, let next = live[place + 1].firstBatch {
                fillSegment(upTo: next)
            }
        }
    }

    /// Replays a batch whose header is valid.
    private mutating func replay(
        _ batch: FoundBatch, in scan: SegmentScan, _ successor: FoundBatch?
    ) throws(FileError) {
        let next = successor.flatMap { $0.number == batch.number.next ? $0 : nil }
        // The next header repeats the checksum of this header. If the checksums differ, a newer
        // write of this batch was lost, and the header on the disk is outdated.
        let isConfirmed = next.map { $0.header.previousChecksum == batch.header.checksum } ?? true
        if batch.isBodyWhole, isConfirmed, let next, replay(batch, byDirectoryOf: next) { return }
        let read =
            batch.isBodyWhole && isConfirmed
            ? try scan.file.readBatch(batch.number, use: scan.use, key: scan.key, at: batch.offset)
            : nil
        if successor == nil {
            last = (batch.header, read)
            provenLeast = index.leastLiveBatch() ?? batch.number
        }
        if let read {
            report.wholeBatches += 1
            for record in read.records { apply(record, batch.number) }
        } else if let next {
            reached(.logBatchDamaged)
            report.damagedBatches += 1
            applyLost(next)
        } else if successor != nil {
            report.damagedBatches += 1
            noteUnknownLoss(before: batch.number.next)
        }
    }

    /// Replays an undamaged batch from the record list in the next header, without decoding the
    /// body. ``Log`` reads the live entries later.
    ///
    /// - Returns: false if the record list is not enough, because only the body contains metadata
    ///   values.
    private mutating func replay(_ batch: FoundBatch, byDirectoryOf next: FoundBatch) -> Bool {
        guard let directory = try? RecordSummary.directory(next.header.previousDirectory),
            directory.count == batch.header.recordCount,
            !directory.contains(where: { $0.kind == .metadata })
        else { return false }
        report.wholeBatches += 1
        for summary in directory { index.apply(summary, batch: batch.number) }
        return true
    }

    private mutating func apply(_ record: BatchRecord, _ batch: BatchNumber) {
        index.apply(record.summary, batch: batch)
        if case .given(.metadata(let key, let value)) = record {
            index.setMetadata(key, value, batch: batch)
        }
    }

    /// Records the loss of all batches between `expected` and `found`, whose headers are damaged.
    /// The header of `found` lists the records of the last lost batch. The records of earlier lost
    /// batches are unknown.
    private mutating func noteLost(from expected: BatchNumber, to found: FoundBatch) {
        let count = expected.distance(to: found.number)
        guard count > 0 else { return }
        report.damagedBatches += count
        if isPlanted(.lostHeaderLeavesTabletsWhole) { return }
        if count > 1 { noteUnknownLoss(before: found.number) }
        applyLost(found)
    }

    /// Marks the records of the batch before `successor` as lost. The header of `successor` lists
    /// them.
    private mutating func applyLost(_ successor: FoundBatch) {
        let batch = BatchNumber(successor.number.rawValue - 1)
        guard
            let directory = try? RecordSummary.directory(successor.header.previousDirectory)
        else { return noteUnknownLoss(before: successor.number) }
        for summary in directory {
            index.apply(summary, batch: batch, isLost: true)
            if summary.kind == .metadata {
                index.setMetadata(summary.metadataKey, nil, batch: batch)
            }
        }
    }

    private mutating func noteUnknownLoss(before batch: BatchNumber) {
        reached(.logLossUnnamed)
        report.isNodeSuspect = true
        index.noteUnknownLoss(before: batch)
    }

    /// Adds the position of `batch` to the current segment. Missing numbers before `batch` count as
    /// lost.
    private mutating func enter(_ batch: FoundBatch) {
        fillSegment(upTo: batch.number)
        segments[segments.count - 1].blocks.append(UInt32(batch.offset / Block.bytes))
    }

    private mutating func fillSegment(upTo batch: BatchNumber) {
        while segments[segments.count - 1].endBatch < batch {
            segments[segments.count - 1].blocks.append(0)
        }
    }

    /// Checks whether whole segments are missing at the start or at the end of the log.
    private mutating func checkEnds(
        _ live: [SegmentScan], _ newest: SegmentScan?, _ oldestUse: SegmentUse
    ) {
        guard let newest, let header = newest.header else {
            // Without any segment header, the start of the log is unknown.
            if let first = live.first?.firstBatch { noteUnknownLoss(before: first) }
            return
        }
        let isOldestThere = live.first.map { $0.use == oldestUse } ?? (oldestUse == newest.use)
        let isNewestThere =
            newest.isStarted || header.previousUse <= (live.last?.use ?? .none)
        if !isOldestThere || !isNewestThere {
            noteUnknownLoss(before: live.last?.batches.last?.number ?? header.firstBatch)
        }
    }

    private mutating func noteTornTail(_ last: SegmentScan?, _ newest: SegmentScan?) {
        if let last, let batch = last.batches.last, self.last?.read == nil {
            report.tornTail = LogRecoveryReport.TornTail(
                segment: last.file.name, offset: batch.offset, bytes: batch.header.batchBytes)
        } else if let last, let offset = last.tornOffset {
            report.tornTail = LogRecoveryReport.TornTail(
                segment: last.file.name, offset: offset, bytes: Block.bytes)
        } else if let newest, !newest.isStarted,
            newest.use > (last?.use ?? .none),
            let offset = newest.batches.first?.offset ?? newest.tornOffset
        {
            report.tornTail = LogRecoveryReport.TornTail(
                segment: newest.file.name, offset: offset, bytes: Block.bytes)
        }
    }
}
