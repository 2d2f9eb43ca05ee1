internal import TenonCore

/// The content of one file, in the page cache and on the medium.
struct FileContent {
    /// The content in the page cache, which reads return.
    private(set) var cached = PagedBytes()
    /// The content on the medium, which survives a power cut.
    private(set) var durable = PagedBytes()
    /// The ranges written since the last sync, oldest first.
    private var unsynced: [Range<Int>] = []
    /// The smallest size since the last sync; nil if the file was not truncated.
    private var truncatedTo: Int?

    /// The size of a sector. In a power cut, the medium writes most sectors completely or not at
    /// all.
    static let sectorBytes = 512

    /// Writes to the cache. A gap after the old end becomes zeros.
    mutating func write(_ bytes: ArraySlice<UInt8>, at offset: Int) {
        guard !bytes.isEmpty else { return }
        cached.write(bytes, at: offset)
        unsynced.append(offset..<offset + bytes.count)
    }

    /// Truncates or extends the file in the cache.
    mutating func truncate(to size: Int) {
        if size < cached.count {
            cached.truncate(to: size)
            truncatedTo = min(truncatedTo ?? size, size)
        } else {
            cached.extend(to: size)
            unsynced.append(size..<size)
        }
    }

    /// Copies the unsynced changes to the medium.
    mutating func sync() {
        if let size = truncatedTo { durable.truncate(to: size) }
        for range in unsynced { persist(range) }
        durable.extend(to: cached.count)
        markClean()
    }

    /// Applies a failed sync. Some of the unsynced bytes never reach the medium, but their pages
    /// stay in the cache and count as synced. A later successful sync does not write these pages.
    ///
    /// Source: Rebello et al., "Can applications recover from fsync failures?", 2020.
    mutating func failSync(using generator: inout SeededGenerator) {
        keepPart(using: &generator)
        markClean()
    }

    /// Applies a power cut. The cache is lost, and `survival` decides which unsynced bytes have
    /// reached the medium.
    mutating func cutPower(keeping survival: Survival, using generator: inout SeededGenerator) {
        switch survival {
        case .nothing: break
        case .everything: sync()
        case .random: keepPart(using: &generator)
        }
        markClean()
        cached = durable
    }

    /// Changes the byte at `offset` in the cache and on the medium, like a damaged disk.
    mutating func damage(at offset: Int, _ change: (inout UInt8) -> Void) {
        if offset < cached.count { cached.change(at: offset, change) }
        if offset < durable.count { durable.change(at: offset, change) }
    }

    private mutating func markClean() {
        unsynced.removeAll()
        truncatedTo = nil
    }

    /// Copies some of the unsynced bytes to the medium: either the oldest bytes up to any point, or
    /// random sectors. As after a sync that a crash interrupts, all bytes still count as unsynced.
    mutating func keepPart(using generator: inout SeededGenerator) {
        if let size = truncatedTo, size < durable.count, generator.below(2) == 0 {
            durable.truncate(to: size)
        }
        if generator.below(2) == 0 {
            keepPrefix(using: &generator)
        } else {
            keepSectors(using: &generator)
        }
        // The new size may be durable before the new bytes. Reads then return zeros.
        if generator.below(2) == 0 { durable.extend(to: cached.count) }
    }

    private mutating func keepPrefix(using generator: inout SeededGenerator) {
        let total = unsynced.reduce(0) { $0 + $1.count }
        var left = Int(generator.below(UInt64(total + 1)))
        for range in unsynced {
            let kept = min(left, range.count)
            persist(range.lowerBound..<range.lowerBound + kept)
            left -= kept
        }
    }

    private mutating func keepSectors(using generator: inout SeededGenerator) {
        for range in unsynced {
            var start = range.lowerBound
            while start < range.upperBound {
                let sectorEnd = (start / FileContent.sectorBytes + 1) * FileContent.sectorBytes
                let end = min(range.upperBound, sectorEnd)
                switch generator.below(8) {
                case 0..<4: persist(start..<end)
                case 4: persist(start..<start + Int(generator.below(UInt64(end - start))))
                default: break
                }
                start = end
            }
        }
    }

    /// Copies `range` from the cache to the medium, up to the end of the cached file.
    private mutating func persist(_ range: Range<Int>) {
        let end = min(range.upperBound, cached.count)
        guard range.lowerBound < end else { return }
        durable.take(range.lowerBound..<end, from: cached)
    }
}

/// The part of the unsynced data that survives a power cut.
package enum Survival: Sendable, Hashable {
    /// No unsynced data.
    case nothing
    /// All unsynced data.
    case everything
    /// A random part. Of a file, this is either a prefix, or any sectors, whole or torn. Of a
    /// folder, this is any subset of the changes.
    case random
}
