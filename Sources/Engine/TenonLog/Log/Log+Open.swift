package import TenonCore

extension Log {
    /// Opens the log in `directory` and returns its content. Creates the folder if there is none.
    ///
    /// The returned content is durable. The last batch is written again into a new segment and
    /// synced, and each earlier batch is proven durable by the next batch (Rule L3).
    ///
    /// - Throws: ``LogError/configuration(_:)`` if a setting is wrong.
    ///   ``LogError/unsupportedFormat(version:)`` or ``LogError/foreign(_:)`` if the folder does
    ///   not fit this program or its settings. The segment files are then unchanged.
    ///   ``LogError/key(_:)`` if `keyring` does not open the log. No file has changed either.
    ///   ``LogError/full`` if the disk has no space for the start of a new segment.
    ///   ``LogError/failed(_:)`` if the disk failed.
    /// - Complexity: reads each used segment, then the batches with live entries a second time. Of
    ///   a free segment, only the first block is read. A file that was never used is read in full,
    ///   because a missing header can also mean damage. So is each encrypted file.
    package static func open(
        fileSystem: any FileSystem, directory: String, configuration: LogConfiguration,
        keyring: (any Keyring)? = nil
    ) throws(LogError) -> (log: Log, recovery: LogRecovery) {
        try configuration.validate()
        let folder = LogFolder(fileSystem: fileSystem, path: directory)
        let scans = try scans(folder, configuration, keyring)
        let replay = try reading { () throws(FileError) in try LogReplay(scans) }
        let log = Log(replay, folder: folder, configuration: configuration)
        log.use(keyring)
        let entries = try log.loadEntries()
        try log.makeTailDurable(replay)
        let recovery = log.recovery(entries, replay.report)
        log.index.endReplay()
        if replay.report.isNodeSuspect { try log.recordSuspicions() }
        try log.regainReserve()
        log.checkInvariants()
        return (log, recovery)
    }

    /// Scans all segment files. If a header shows that the use of its segment is over, only the
    /// first block of a plain file is read.
    private static func scans(
        _ folder: LogFolder, _ configuration: LogConfiguration, _ keyring: (any Keyring)?
    ) throws(LogError) -> [SegmentScan] {
        let files = try reading { () throws(FileError) in
            try folder.create()
            return try folder.openSegments()
        }
        var heads: [SegmentScan.Head] = []
        for file in files {
            heads.append(try file.head(keyring))
        }
        let oldestUse = heads.compactMap(\.header).max { $0.use < $1.use }?.oldestUse ?? .none
        var scans: [SegmentScan] = []
        for (file, head) in zip(files, heads) {
            var scan = try SegmentScan(
                file, head: head, oldestUse: oldestUse, keyring: keyring,
                configuration: configuration)
            if let keyring {
                let audit = try SegmentAudit(scan, keyring: keyring, configuration: configuration)
                (scan.finding, scan.file.sums) = (audit.finding, audit.sums)
            }
            try reading(scan.dropUnusedFromCache)
            scans.append(scan)
        }
        return scans
    }

    private static func reading<Result>(
        _ work: () throws(FileError) -> Result
    ) throws(LogError) -> Result {
        do throws(FileError) { return try work() } catch {
            if error.reason == .noSpace { throw .full }
            throw .failed(error)
        }
    }

    private convenience init(
        _ replay: LogReplay, folder: LogFolder, configuration: LogConfiguration
    ) {
        let nextBatch = replay.last?.header.number ?? .first
        self.init(
            folder: folder, configuration: configuration,
            writer: LogWriter(configuration, use: replay.newestUse, nextBatch: nextBatch),
            index: replay.index, used: replay.segments, free: replay.freeFiles)
    }

    /// Reads all live entries, and marks unreadable entries as damaged.
    private func loadEntries() throws(LogError) -> [TabletID: [Entry]] {
        var loaded: [TabletID: [(first: LogIndex, entries: [Entry])]] = [:]
        var batch: (number: BatchNumber, records: [BatchRecord]?)?
        for case .run(let tablet, let run) in index.items(before: writer.nextBatch.next) {
            guard !run.isDamaged, let replica = index.tablets[tablet]?.replica else { continue }
            if batch?.number != run.batch { batch = (run.batch, try readBatch(run.batch)?.records) }
            if let entries = batch?.records?.entries(of: run, tablet, replica) {
                loaded[tablet, default: []].append((run.first, entries))
            } else {
                index.markDamaged(tablet, at: run.first)
            }
        }
        return loaded.mapValues { pieces in
            pieces.sorted { $0.first < $1.first }.flatMap(\.entries)
        }
    }

    /// Starts a new segment with a copy of the last batch, and syncs the segment (Rule L3). If the
    /// last batch is torn, a seal takes its place.
    private func makeTailDurable(_ replay: LogReplay) throws(LogError) {
        if let last = used.last, last.endBatch > writer.nextBatch {
            used[used.count - 1].blocks.removeLast()
        }
        // The last batch may exist only in the page cache. Until its copy is durable, the log must
        // not reuse a segment that only this batch makes free. After a loss that no header lists,
        // all old segments stay until the log has a record for each suspect replica.
        let isNodeSuspect = replay.report.isNodeSuspect
        if !isNodeSuspect { releaseSegments(before: replay.provenLeast) }
        // A marked header makes every older replica suspect. If a replica is newer than the loss,
        // the header stays unmarked, because the old segments still show the loss at its place.
        let isAfterLoss = isNodeSuspect && index.tablets.values.allSatisfy { $0.suspicion != nil }
        try startSegment(isAfterLoss: isAfterLoss, sparing: replay.unstartedFile)
        guard let last = replay.last else { return }
        reached(.logTailRewritten)
        let directory = last.read?.records.map(\.summary) ?? []
        let isSynced = !isPlanted(.recoveredTailNotSynced)
        let extra = keyring == nil ? 0 : BatchHeader.encryptionBytes
        let bytes = Block.roundedUp(last.header.bytes + last.header.storedBytes + extra)
        try writeBatch(atMost: bytes, isSynced: isSynced) {
            $0.rewrite(last.header, stored: last.read?.stored, directory: directory)
        }
    }

    /// Writes a record for each suspect replica (Rule L2). So far, only a gap in the log or a
    /// segment header shows the loss, and both disappear when the log reuses the segments.
    private func recordSuspicions() throws(LogError) {
        let suspects = index.tablets.filter { $0.value.suspicion != nil }
            .sorted { $0.key < $1.key }
            .map { BatchRecord.suspicion(tablet: $0.key, replica: $0.value.replica) }
        for start in stride(from: 0, to: suspects.count, by: configuration.batchRecordsMax) {
            let end = min(start + configuration.batchRecordsMax, suspects.count)
            try write(Array(suspects[start..<end]), for: .opening)
        }
        releaseSegments()
    }

    /// Frees segments by copying forward. Each recovery starts a new segment, so repeated crashes
    /// use up the reserve.
    private func regainReserve() throws(LogError) {
        releaseSegments()
        var attemptsLeft = used.count
        while segmentsInHand <= WritePurpose.entries.segmentsLeft, used.count > 1, attemptsLeft > 0
        {
            reached(.logReserveRegained)
            attemptsLeft -= 1
            do throws(LogError) {
                try forwardOldestSegment()
            } catch {
                // Live records fill the reserve. The tablets must trim their logs first.
                guard error == .full else { throw error }
                return
            }
        }
    }

    private func recovery(
        _ entries: [TabletID: [Entry]], _ report: LogRecoveryReport
    ) -> LogRecovery {
        var recovery = LogRecovery(tablets: [], metadata: [], tombstones: [], report: report)
        for (tablet, state) in index.tablets.sorted(by: { $0.key < $1.key }) {
            let last = state.runs.runs.last
            recovery.tablets.append(
                RecoveredTablet(
                    tablet: tablet, replica: state.replica, verdict: state.verdict,
                    hardState: state.hardState?.value, baseIndex: state.baseIndex,
                    baseTerm: state.base?.value.term ?? .zero, entries: entries[tablet] ?? [],
                    last: state.lastIndex, lastTerm: last?.term ?? state.base?.value.term ?? .zero))
        }
        for (key, placed) in index.metadata.sorted(by: { $0.key < $1.key }) {
            recovery.metadata.append((key, placed.value))
        }
        for (tablet, placed) in index.tombstones.sorted(by: { $0.key < $1.key }) {
            recovery.tombstones.append((tablet, placed.value.next))
        }
        return recovery
    }
}

extension RecordIndex.Tablet {
    /// Whether the replica's log still has everything that was durable.
    var verdict: LogVerdict {
        if suspicion != nil { return .suspect }
        var lost: [ClosedRange<LogIndex>] = []
        var next = baseIndex.next
        for run in runs.runs {
            // A gap between two runs shows that the note about the damaged entries was lost too.
            if run.first > next { lost.append(next...run.first.previous) }
            if run.isDamaged { lost.append(run.first...run.last) }
            next = run.last.next
        }
        return lost.isEmpty ? .whole : .damaged(lost)
    }
}
