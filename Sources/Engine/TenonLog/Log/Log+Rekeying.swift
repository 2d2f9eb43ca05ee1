package import TenonCore

/// Rekeying: the log moves to a new key, and wipes all content under other keys (Rule L8).
///
///     start a segment ─▶ copy older segments forward ─▶ start a segment ─▶ wipe the free files
///     under the new key                                 to record their release
///
/// A file has content under one key only, so its header tells after a crash what is left to do.
extension Log {
    /// The key that all files should have.
    var currentKey: KeyID { keyring?.current ?? .plain }

    /// Continues with other keys, which include all keys of ``LogStatus/keyUsage``. The call does
    /// no I/O: ``rekeyStep()`` brings a new current key into use.
    package func use(_ keyring: (any Keyring)?) {
        let former = used.compactMap(\.key?.stamp.key).last ?? currentKey
        self.keyring = keyring?.succeeding(former) ?? self.keyring
        if keyring?.masksNonces == true, !isPlanted(.noncesUnmasked) { writer.maskSource = keyring }
    }

    /// Whether a file has content that is not encrypted with the current key.
    package var wantsRekeying: Bool {
        let key = currentKey
        guard key != .plain, failure == nil else { return false }
        return keyUsage.bytesByKey.count > 1 || keyUsage.bytesByKey[key] == nil
    }

    /// Does one step of rekeying, which is about as long as an append.
    ///
    /// - Returns: whether work is left.
    /// - Throws: ``LogError/full`` if the step must wait for space, ``LogError/key(_:)``,
    ///   ``LogError/failed(_:)``.
    package func rekeyStep() throws(LogError) -> Bool {
        try requireWorking()
        guard wantsRekeying else { return false }
        let key = currentKey
        let isActiveCurrent = used[used.count - 1].file.fits(key)
        let wipeable = free.firstIndex {
            !$0.fits(key) && (!$0.isNamed || isPlanted(.namedSegmentWiped))
        }
        // New records get the new key as soon as a file is ready for them.
        if let wipeable, isActiveCurrent || !free.contains(where: isReadyForCurrentKey) {
            try wipeStep(&free[wipeable])
            countKeyUsage()
        } else if segmentsInHand <= WritePurpose.entries.segmentsLeft
            || isActiveCurrent && used.contains(where: { !$0.file.fits(key) })
        {
            try forward(bytes: configuration.forwardingStepBytes)
        } else {
            try advanceToNextSegment()
        }
        checkInvariants()
        return wantsRekeying
    }

    private func isReadyForCurrentKey(_ file: SegmentFile) -> Bool {
        file.fits(currentKey) && file.zeroedBytes >= configuration.segmentBytes
    }

    /// Prepares a file for the current key, step by step, and then starts a segment.
    private func advanceToNextSegment() throws(LogError) {
        if !free.contains(where: isReadyForCurrentKey) {
            if let place = free.firstIndex(where: { $0.fits(currentKey) }) {
                return try zero(&free[place], upTo: free[place].zeroedBytes + 1)
            }
            if used.count + free.count < configuration.segmentsReserved { return try addSegment() }
        }
        // Recovery takes a segment without a batch for missing, unless it is the newest.
        if used[used.count - 1].blocks.isEmpty { try write([], for: .states) }
        try startSegment()
        try write([], for: .states)
    }

    /// Overwrites the next part of a free file with zeros. The header goes last, and by itself.
    private func wipeStep(_ segment: inout SegmentFile) throws(LogError) {
        let end =
            isPlanted(.onlyHeaderWiped) ? Block.bytes : segment.wipedFrom ?? segment.zeroedBytes
        let start = end > Block.bytes ? max(Block.bytes, end - configuration.zeroingStepBytes) : 0
        try writeZeros(start..<end, to: segment.file)
        segment.wipedFrom = start
        segment.sums.noteZeros(from: start)
        if start == 0 { segment.contentKey = nil }
    }

    /// Returns the key for the next use of `file`. A file that is not wiped yet keeps its key, so
    /// an append never waits for a wipe. Content under a destroyed key needs no wipe.
    func makeKey(for file: SegmentFile) throws(LogError) -> FileKey? {
        if isPlanted(.saltKeptAfterRecovery), syncs <= 1, let key = used.last?.key { return key }
        if file.contentKey == .plain { return nil }
        if let former = file.contentKey,
            let key = try? FileKey.fresh(from: keyring?.writing(with: former))
        {
            return key
        }
        do throws(KeyError) { return try FileKey.fresh(from: keyring) } catch { throw .key(error) }
    }

    /// Updates ``keyUsage`` after a file has changed its key.
    func countKeyUsage() {
        keyUsage = KeyUsage()
        for file in used.map(\.file) + free {
            guard let key = file.contentKey else { continue }
            keyUsage.add(file.wipedFrom ?? configuration.segmentBytes, under: key)
        }
    }
}
