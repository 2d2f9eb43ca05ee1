internal import TenonCore

/// Space for an append of several batches.
///
/// A refused append has written nothing, so the caller may repeat the append, even in other parts.
/// Suppose that the log ran out of space between two batches. The repeated append would then meet
/// its own effect: entries of a replica that is already removed, or entries below a base that a
/// reset has moved.
extension Log {
    /// Makes sure that all of `batches` fit, before the log writes the first batch.
    ///
    /// A single batch needs no reservation, because ``write(_:for:)`` finds the space before
    /// anything changes.
    ///
    /// - Throws: ``LogError/full`` if the batches do not fit. At most copies of older records have
    ///   been written.
    func reserve(_ batches: [[BatchRecord]], for purpose: WritePurpose) throws(LogError) {
        guard batches.count > 1, !isPlanted(.repeatedAppendRefused) else { return }
        var attemptsLeft = used.count
        while true {
            releaseSegments()
            let ends = segmentEnds(of: batches)
            if mayStart(segments: ends.count - 1, for: purpose), try prepare(ends) { return }
            guard attemptsLeft > 0, used.count > 1 else { throw .full }
            attemptsLeft -= 1
            try forwardOldestSegment()
        }
    }

    /// Returns the offset up to which `batches` may write each segment: first the active segment,
    /// then the segments that are still to start.
    ///
    /// Compression makes batches shorter, so a segment may take batches that were counted for the
    /// next segment. Therefore each segment but the last counts as full.
    private func segmentEnds(of batches: [[BatchRecord]]) -> [Int] {
        var ends = [writer.offset]
        var headerBytes = writer.headerBytes
        let extra = keyring == nil ? 0 : BatchHeader.encryptionBytes
        for batch in batches {
            let bytes = Block.roundedUp(headerBytes + batch.reduce(extra) { $0 + $1.encodedBytes })
            if ends[ends.count - 1] + bytes > configuration.segmentBytes {
                ends[ends.count - 1] = configuration.segmentBytes
                ends.append(Block.bytes)
            }
            ends[ends.count - 1] += bytes
            headerBytes = BatchHeader.bytes(directoryCount: batch.count)
        }
        return ends
    }

    /// Whether the reserve lets `purpose` start `count` more segments.
    private func mayStart(segments count: Int, for purpose: WritePurpose) -> Bool {
        guard count > 1 else { return count == 0 || segmentsInHand > purpose.segmentsLeft }
        // Files beyond the reserve are deleted when the first segment starts.
        return configuration.segmentsReserved - used.count - count >= purpose.segmentsLeft
    }

    /// Writes zeros up to `ends`, so that no later write needs new space from the disk.
    ///
    /// - Returns: false if the disk has no space for the zeros.
    private func prepare(_ ends: [Int]) throws(LogError) -> Bool {
        do throws(LogError) {
            try zeroActive(upTo: ends[0])
            try prepareFree(count: ends.count - 1, upTo: ends.dropFirst().max() ?? 0)
            return true
        } catch {
            guard error == .full else { throw error }
            return false
        }
    }
}
