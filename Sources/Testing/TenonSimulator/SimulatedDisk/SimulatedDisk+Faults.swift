internal import TenonCore

/// A fault of a ``SimulatedDisk``, which waits for matching calls.
package struct DiskFault: Hashable, Sendable {
    /// The effect of a fault.
    package enum Kind: Hashable, Sendable {
        /// A sync of a file or folder throws EIO. The pages of the file then count as synced,
        /// although some of them are not on the medium.
        case failSync
        /// A file cannot be opened or created, because the process has no free file descriptor.
        case failOpen
        /// A write throws EIO and writes nothing.
        case failWrite
        /// A write throws EIO after the first half of its bytes.
        case shortWrite
        /// A read throws EIO.
        case failRead
        /// A read returns one flipped bit. The data on the disk stays correct.
        case flipRead
        /// A write succeeds, but writes its data `byBytes` bytes after the requested offset.
        case misdirect(byBytes: Int)
    }

    package var kind: Kind
    /// A part of the path of all matching calls. The empty string matches every path.
    package var pathPart: String
    /// The number of matching calls that succeed before the fault begins.
    package var skip: Int
    /// The number of matching calls that the fault then affects.
    package var count: Int

    package init(_ kind: Kind, on pathPart: String = "", skip: Int = 0, count: Int = 1) {
        self.kind = kind
        self.pathPart = pathPart
        self.skip = skip
        self.count = count
    }
}

extension SimulatedDisk {
    /// Adds a fault for later calls.
    package func inject(_ fault: DiskFault) { faults.append(fault) }

    /// Removes all faults that have not happened yet.
    package func removeFaults() { faults.removeAll() }

    /// Ends the process: all handles and locks become invalid, and the page cache stays. The next
    /// process can read unsynced data, but a later power cut deletes this data (Rule L3).
    package func crashProcess() {
        life += 1
        isCrashed = false
        operationsUntilCrash = nil
        lockedInodes.removeAll()
        unsyncedSegments.removeAll()
        tree.forgetHandles()
    }

    /// Ends the machine. `survival` decides which unsynced changes of files and folders remain.
    package func cutPower(keeping survival: Survival = .random) {
        crashProcess()
        // Later writes may be lost, and then the last synced write is the end of the log.
        if let lastSyncedWrite { lastSegmentWrite = lastSyncedWrite }
        tree.cutPower(keeping: survival, using: &generator)
    }

    /// Flips one bit of a file, in the cache and on the medium.
    package func flipBit(_ bit: Int, at offset: Int, of path: String) {
        damage(path, at: offset) { $0 ^= 1 << UInt8(bit) }
    }

    /// Replaces bytes of a file in the cache and on the medium, like a damaged disk.
    package func overwrite(_ bytes: [UInt8], at offset: Int, of path: String) {
        for (step, byte) in bytes.enumerated() { damage(path, at: offset + step) { $0 = byte } }
    }

    /// Flips a random bit of a file whose path contains `pathPart`. In a log, the bit is mostly
    /// near the end, because recovery needs this part.
    ///
    /// The last write to the log stays intact. Damage to the last batch within 10 ms before a crash
    /// looks like a torn tail (Rule L2). A cluster need not survive such damage.
    ///
    /// - Returns: The path and the offset; nil if there is no such file with content.
    package func rot(_ pathPart: String, seed: UInt64) -> (path: String, offset: Int)? {
        var draws = SeededGenerator(seed: seed)
        var places: [(path: String, range: Range<Int>)] = []
        let isNearEnd = draws.below(4) != 0
        for (path, inode) in tree.allFiles() where path.contains(pathPart) {
            let size = tree.inodes[inode].file.cached.count
            guard let last = lastSegmentWrite, path.contains("/log/") else {
                if size > 0 { places.append((path, 0..<size)) }
                continue
            }
            if isNearEnd, path != last.path { continue }
            let end = path == last.path ? min(size, last.offset) : size
            let start = isNearEnd ? max(0, end - (16 << 10)) : 0
            if start < end { places.append((path, start..<end)) }
        }
        guard !places.isEmpty else { return nil }
        let (path, range) = places[Int(draws.below(UInt64(places.count)))]
        let offset = range.lowerBound + Int(draws.below(UInt64(range.count)))
        flipBit(Int(draws.below(8)), at: offset, of: path)
        return (path, offset)
    }

    /// Flips a bit in the header of a recent batch, in the log segment that was written last. The
    /// last batch stays intact, for the reason given at ``rot(_:seed:)``.
    package func rotBatchHeader(seed: UInt64) -> (path: String, offset: Int)? {
        guard let last = lastSegmentWrite, let content = contents(of: last.path) else { return nil }
        let magic = Array("TENONBAT".utf8)
        let blockBytes = 4_096
        let batches = stride(from: blockBytes, to: min(last.offset, content.count), by: blockBytes)
            .filter { content[$0...].starts(with: magic) }.suffix(4)
        var draws = SeededGenerator(seed: seed)
        guard !batches.isEmpty else { return nil }
        let batch = Array(batches)[Int(draws.below(UInt64(batches.count)))]
        let offset = batch + Int(draws.below(100))
        flipBit(Int(draws.below(8)), at: offset, of: last.path)
        return (last.path, offset)
    }

    /// Returns the content of a file in the cache; nil if the file does not exist.
    package func contents(of path: String) -> [UInt8]? {
        tree.find(path).map { tree.inodes[$0].file.cached.bytes }
    }

    private func damage(_ path: String, at offset: Int, _ change: (inout UInt8) -> Void) {
        guard let inode = tree.find(path) else { preconditionFailure("no file \(path)") }
        tree.withFile(inode) { $0.damage(at: offset, change) }
    }

    /// The number of bytes by which files can still grow.
    var freeCapacity: Int { capacityBytes.map { max(0, $0 - usedBytes) } ?? .max }

    /// Whether a fault of `kind` affects this call on `path`. Counts the call for the fault.
    func takeFault(_ kind: DiskFault.Kind, _ path: String) -> Bool {
        takeFault(on: path) { $0 == kind } != nil
    }

    /// Returns the number of bytes by which a fault displaces the write; 0 without a fault.
    func takeMisdirection(_ path: String) -> Int {
        let fault = takeFault(on: path) { kind in
            if case .misdirect = kind { true } else { false }
        }
        if case .misdirect(let byBytes) = fault { return byBytes }
        return 0
    }

    private func takeFault(
        on path: String, where matches: (DiskFault.Kind) -> Bool
    ) -> DiskFault.Kind? {
        guard
            let place = faults.firstIndex(where: {
                matches($0.kind) && ($0.pathPart.isEmpty || path.contains($0.pathPart))
            })
        else { return nil }
        if faults[place].skip > 0 {
            faults[place].skip -= 1
            return nil
        }
        let kind = faults[place].kind
        faults[place].count -= 1
        if faults[place].count <= 0 { faults.remove(at: place) }
        return kind
    }

    /// Calls `body` with the content of a file and a copy of the generator, so that `body` can
    /// change both at once.
    func withFileAndGenerator(
        _ inode: Int, _ body: (inout FileContent, inout SeededGenerator) -> Void
    ) {
        var generator = self.generator
        tree.withFile(inode) { body(&$0, &generator) }
        self.generator = generator
    }
}
