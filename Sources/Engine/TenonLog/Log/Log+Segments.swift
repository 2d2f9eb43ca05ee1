internal import TenonCore

/// The purpose of a batch, which decides how much of the reserve the batch may use.
enum WritePurpose: Sendable {
    /// Entries, which make the log grow.
    case entries
    /// Trims, hard states, metadata and seals. They are small, and trims free space.
    case states
    /// Copies of live records. They free the oldest segment.
    case forwarding
    /// Notes about suspect replicas, which the log writes while it opens.
    case opening

    /// The number of segments that must still be able to start after a batch of this purpose.
    var segmentsLeft: Int {
        switch self {
        case .entries: 2
        case .states: 1
        case .forwarding, .opening: 0
        }
    }
}

extension Log {
    /// The number of segments that can still start: free files, and files that the reserve still
    /// allows.
    var segmentsInHand: Int {
        free.count + max(0, configuration.segmentsReserved - free.count - used.count)
    }

    /// Makes sure that the next batch fits into the active segment. Otherwise the log starts
    /// another segment, and first copies forward if no segment is free.
    ///
    /// - Parameter bytes: returns the size of the batch. The size can change with each segment,
    ///   because the header lists the previous batch.
    /// - Throws: ``LogError/full`` if no segment can start. At most copies of older records have
    ///   been written.
    func makeRoom(
        for purpose: WritePurpose, bytes: (LogWriter) -> Int
    ) throws(LogError) {
        var attemptsLeft = used.count
        while writer.freeBytes < bytes(writer) {
            releaseSegments()
            if segmentsInHand > purpose.segmentsLeft, try startSegmentIfSpace() { continue }
            guard purpose != .forwarding, attemptsLeft > 0, used.count > 1 else { throw .full }
            attemptsLeft -= 1
            try forwardOldestSegment()
        }
    }

    /// Starts a segment. Returns false if the disk has no space for a new segment.
    private func startSegmentIfSpace() throws(LogError) -> Bool {
        do throws(LogError) {
            try startSegment()
            return true
        } catch {
            guard error == .full else { throw error }
            return false
        }
    }

    /// Starts a new segment, which becomes the active segment. The segment header is durable when
    /// the call returns (Rule L1).
    ///
    /// - Parameters:
    ///   - isAfterLoss: see ``SegmentHeader/isAfterLoss``.
    ///   - spared: the name of a free file that is used only if the disk has no space for another.
    func startSegment(isAfterLoss: Bool = false, sparing spared: String? = nil) throws(LogError) {
        let (file, key) = try takeFreeSegment(sparing: spared)
        let use = writer.use.next
        let previousUse = isAfterLoss ? use : used.last?.use ?? .none
        used.append(Segment(file: file, use: use, firstBatch: writer.nextBatch, key: key))
        let planned = writer.startSegment(
            use: use, previousUse: previousUse, oldestUse: used[0].use, key: key, remains: file.sums
        )
        try performWrite(planned)
        for place in free.indices { free[place].isNamed = false }
        try removeExcessFiles()
        countKeyUsage()
    }

    /// Takes the free file with the most allocated space, or creates a file. The first block is
    /// always allocated. Among equal files, a file that fits the current key comes first.
    private func takeFreeSegment(sparing spared: String?) throws(LogError) -> (
        SegmentFile, FileKey?
    ) {
        if free.isEmpty { try addSegment() }
        let ranks = free.map { ($0.zeroedBytes, $0.fits(currentKey) ? 1 : 0) }
        var best = ranks.indices.max { ranks[$0] < ranks[$1] } ?? 0
        if free[best].name == spared { best = try prepareSubstitute(for: best) ?? best }
        let key = try makeKey(for: free[best])
        try zero(&free[best], upTo: Block.bytes)
        var file = free.remove(at: best)
        (file.contentKey, file.isNamed, file.wipedFrom) = (key?.stamp.key ?? KeyID.plain, true, nil)
        return (file, key)
    }

    /// Returns the place of another free file with as much allocated space as the file at `place`;
    /// nil if the disk is full.
    private func prepareSubstitute(for place: Int) throws(LogError) -> Int? {
        let bytes = free[place].zeroedBytes
        do throws(LogError) {
            if free.count == 1 { try addSegment() }
            let others = free.indices.filter { $0 != place }
            let other = others.max { free[$0].zeroedBytes < free[$1].zeroedBytes }
            if let other { try zero(&free[other], upTo: bytes) }
            return other
        } catch {
            guard error == .full else { throw error }
            return nil
        }
    }

    /// Makes sure that the next `count` segments to start have zeros up to `end`.
    func prepareFree(count: Int, upTo end: Int) throws(LogError) {
        while free.count < count { try addSegment() }
        // A new segment takes the file with the most zeros, and excess files are deleted from the
        // end of the list.
        free.sort { $0.zeroedBytes > $1.zeroedBytes }
        for place in 0..<count { try zero(&free[place], upTo: end) }
    }

    /// Creates an empty segment file, and adds the file to the free files.
    func addSegment() throws(LogError) {
        let names = Set(used.map(\.file.name) + free.map(\.name))
        let segment = try performGrowing { () throws(FileError) in
            try folder.createSegment(besides: names)
        }
        free.append(segment)
    }

    /// Frees the oldest segments, as far as they have no live records.
    ///
    /// - Parameter bound: the first batch that must stay in any case.
    func releaseSegments(before bound: BatchNumber? = nil) {
        guard used.count > 1 else { return }
        let bound = bound ?? writer.nextBatch
        let least = min(bound, index.leastLiveBatch() ?? bound)
        while used.count > 1, used[0].endBatch <= least {
            free.append(used.removeFirst().file)
        }
    }

    /// Deletes free files beyond the reserve, which recoveries create if no file is free.
    ///
    /// Call this only after a segment has started. Until the new segment header is durable, the
    /// previous header may name one of these files as the oldest needed segment.
    private func removeExcessFiles() throws(LogError) {
        while used.count + free.count > configuration.segmentsReserved, let file = free.popLast() {
            try perform { () throws(FileError) in try folder.removeSegment(file.name) }
        }
    }

    /// Writes zeros to the active segment up to `end`, except where the file was written before.
    func zeroActive(upTo end: Int) throws(LogError) {
        try zero(&used[used.count - 1].file, upTo: end)
    }

    /// Allocates the next part of the reserve, with one write of zeros. An idle caller repeats the
    /// call while the result is true. An append allocates missing space itself.
    ///
    /// - Returns: whether a part of the reserve is still missing.
    /// - Throws: ``LogError/full`` if the disk has no space. The log stays usable.
    package func prepareAhead() throws(LogError) -> Bool {
        try requireWorking()
        let isUnprepared = { (file: SegmentFile) in
            file.zeroedBytes < self.configuration.segmentBytes
        }
        let active = used.count - 1
        if isUnprepared(used[active].file) {
            try zeroActive(upTo: used[active].file.zeroedBytes + 1)
        } else if let place = free.firstIndex(where: isUnprepared) {
            try zero(&free[place], upTo: free[place].zeroedBytes + 1)
        } else if used.count + free.count < configuration.segmentsReserved {
            try addSegment()
        }
        return isUnprepared(used[active].file) || free.contains(where: isUnprepared)
            || used.count + free.count < configuration.segmentsReserved
    }

    func zero(_ segment: inout SegmentFile, upTo end: Int) throws(LogError) {
        while segment.zeroedBytes < min(end, configuration.segmentBytes) {
            let start = segment.zeroedBytes
            let count = min(configuration.zeroingStepBytes, configuration.segmentBytes - start)
            try writeZeros(start..<start + count, to: segment.file)
            segment.zeroedBytes = start + count
        }
    }

    /// Fills a part of `file` with durable zeros.
    func writeZeros(_ part: Range<Int>, to file: any File) throws(LogError) {
        try performGrowing { () throws(FileError) in
            try file.writeZeros(part)
            try file.sync()
            // Nothing reads the zeros, and they would push tables out of the page cache.
            // Batches fill whole blocks, so an append needs no read (Docs/Design/Storage.md).
            try file.dropFromCache(part)
        }
        bytesWritten += part.count
        syncs += 1
    }
}
