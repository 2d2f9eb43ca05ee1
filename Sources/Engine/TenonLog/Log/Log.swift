internal import TenonCore

/// The write-ahead log that all tablets of a node share (rules L1 to L3, L6).
///
///     let (log, recovery) = try Log.open(
///         fileSystem: fileSystem, directory: directory, configuration: configuration)
///     try log.append(records)      // durable when the call returns
///     try log.sealIfNeeded()       // after 10 ms without an append
///
/// All calls block until the disk has finished. Only one thread at a time may use the log: the log
/// thread of the server, or one step of the simulator. `TenonLog.swift` explains the parts of the
/// log.
// @unchecked: only one thread at a time uses the log. The server hands the log over before the log
// thread starts.
package final class Log: @unchecked Sendable {
    let folder: LogFolder
    let configuration: LogConfiguration
    var writer: LogWriter
    var index: RecordIndex
    /// The segments in use, oldest first. The last segment is the active segment.
    var used: [Segment]
    /// Segment files without live records.
    var free: [SegmentFile]
    /// The live records that are still to be copied out of the oldest segment.
    var forwarding: Forwarding?
    /// The last result of ``oldestSegmentTablets()``. Nil after a write that may have changed the
    /// result.
    var oldestTablets: (use: SegmentUse, tablets: [TabletID])?
    /// The first disk error, if there was any. Every later call fails with this error.
    var failure: FileError?
    #if PLANTED_FAULTS
        /// Writes that count as durable, but are only in memory
        /// (``PlantedFault/acknowledgedInMemory``).
        var heldBack: [(file: any File, write: PlannedWrite)] = []
        static let heldBackMax = 50
    #endif
    /// Tablets in which copying forward has found damage.
    var damagedTablets: Set<TabletID> = []
    /// The keys for new segments; nil if the node has none.
    var keyring: (any Keyring)?
    /// The last result of ``countKeyUsage()``, because each append asks for the status.
    var keyUsage = KeyUsage()
    var syncs = 0
    var bytesWritten = 0

    init(
        folder: LogFolder, configuration: LogConfiguration, writer: LogWriter, index: RecordIndex,
        used: [Segment], free: [SegmentFile]
    ) {
        self.folder = folder
        self.configuration = configuration
        self.writer = writer
        self.index = index
        self.used = used
        self.free = free
    }

    /// Whether the last batch has records, and no batch follows yet. After 10 ms without an append,
    /// the caller calls ``sealIfNeeded()``.
    package var needsSeal: Bool { writer.needsSeal && failure == nil }

    /// Writes an empty batch, the *seal*, if the last batch has records. If these records are
    /// damaged later, recovery sees damage instead of a torn tail (Rule L1). The seal is durable
    /// when the call returns.
    ///
    /// - Throws: ``LogError/full`` if there is no free space, ``LogError/failed(_:)``.
    package func sealIfNeeded() throws(LogError) {
        try requireWorking()
        guard writer.needsSeal else { return }
        try write([], for: .states)
    }

    /// Whether the log accepts entries of `bytes` bytes now.
    package func admits(bytes: Int) -> Bool {
        failure == nil && index.liveBytes + bytes <= configuration.entriesBytesMax
    }

    /// Sizes and counters of the log.
    ///
    /// - Complexity: O(1), but O(runs) after a write that may have changed
    ///   ``LogStatus/oldestSegmentTablets``.
    package var status: LogStatus {
        LogStatus(
            segmentsReserved: configuration.segmentsReserved, segmentsUsed: used.count,
            freeBytes: max(0, configuration.entriesBytesMax - index.liveBytes),
            liveBytes: index.liveBytes, capacityBytes: configuration.entriesBytesMax,
            fileBytes: (used.count + free.count) * configuration.segmentBytes,
            lastBatch: writer.nextBatch.rawValue - 1, syncs: syncs, bytesWritten: bytesWritten,
            oldestSegmentTablets: oldestSegmentTablets(),
            damagedTablets: damagedTablets.sorted(), keyUsage: keyUsage)
    }

    /// Returns the tablets that must trim their logs before the log gains free space. Their entries
    /// are in the oldest segment that has entries. Older segments may hold other records, which a
    /// full log cannot copy forward yet. The result is cached, because each append asks for the
    /// status.
    private func oldestSegmentTablets() -> [TabletID] {
        guard let oldest = used.first else { return [] }
        if let kept = oldestTablets, kept.use == oldest.use, used.count > 1 { return kept.tablets }
        // Thousands of tablets can have entries in a single segment, and every append would visit
        // them all. While such a log has free space, the result is not needed.
        guard used.count > 1 || index.liveBytes * 2 > configuration.entriesBytesMax else {
            return []
        }
        for segment in used {
            let tablets = index.tabletsWithEntries(before: segment.endBatch)
            guard !tablets.isEmpty else { continue }
            oldestTablets = (oldest.use, tablets)
            return tablets
        }
        return []
    }

    /// Throws ``LogError/failed(_:)`` if an earlier disk error has ended the log.
    func requireWorking() throws(LogError) {
        if let failure { throw .failed(failure) }
    }

    /// Performs file work. If the work fails, the log ends (Rule L6).
    func perform<Result>(
        _ work: () throws(FileError) -> Result
    ) throws(LogError) -> Result {
        do throws(FileError) {
            return try work()
        } catch {
            failure = error
            throw .failed(error)
        }
    }

    /// Performs file work that needs new disk space. A full disk does not end the log, because no
    /// promise depends on this work yet.
    func performGrowing<Result>(
        _ work: () throws(FileError) -> Result
    ) throws(LogError) -> Result {
        do throws(FileError) {
            return try work()
        } catch {
            if error.reason == .noSpace { throw .full }
            failure = error
            throw .failed(error)
        }
    }

    /// Traps unless the index, the segments and the writer agree.
    func checkInvariants() {
        #if INVARIANT_CHECKS
            index.checkInvariants()
            guard failure == nil, let oldest = used.first, let active = used.last else { return }
            precondition(
                active.endBatch == writer.nextBatch,
                "segment ends at \(active.endBatch), next batch \(writer.nextBatch)")
            precondition(active.use == writer.use, "use \(active.use), writer \(writer.use)")
            for (left, right) in zip(used, used.dropFirst()) {
                precondition(left.use < right.use, "use \(left.use) before \(right.use)")
                precondition(
                    left.endBatch == right.firstBatch,
                    "segment ends at \(left.endBatch), next begins at \(right.firstBatch)")
            }
            if let least = index.leastLiveBatch() {
                precondition(
                    least >= oldest.firstBatch,
                    "batch \(least) needed, oldest is \(oldest.firstBatch)")
            }
        #endif
    }
}
