package import TenonCore

extension Store {
    /// Returns rising user keys that divide the beginning of a range into parts of about `bytes`.
    ///
    /// The sizes are estimates from the memtables and the outlines of the tables, so the call never
    /// reads from the disk (Rule S9). Tables without a version above `version` do not count.
    package func borders(in range: StoreRange, after version: Timestamp, every bytes: Int)
        -> [Bytes]
    {
        let (first, end) = range.prefixedBounds
        let readable = configuration.scanStepsMax * BorderSearch.entryBytes
        var search = BorderSearch(from: first, upTo: end, partBytes: min(bytes, readable))
        for run in levels.slices(first, end) { search.add(run, after: version) }
        for memtable in memtables { search.add(memtable, after: version) }
        return search.borders.map { StoreKey(prefixed: $0).bytes }
    }
}

/// Samples of the prefixed keys at the beginning of a range, from several sorted sources.
private struct BorderSearch {
    /// The bytes that an entry of a memtable counts besides its value.
    static let entryBytes = 64
    /// Bounds for the work in one source.
    private static let samplesMax = 256
    private static let entriesMax = 16_384
    /// The largest number of borders.
    private static let bordersMax = 64

    private let first: [UInt8]
    /// The key up to which the samples of all sources are complete.
    private var end: [UInt8]
    private let partBytes: Int
    /// Each key with the bytes since the previous sample of its source.
    private var samples: [(key: [UInt8], bytes: Int)] = []

    init(from first: [UInt8], upTo end: [UInt8], partBytes: Int) {
        (self.first, self.end, self.partBytes) = (first, end, partBytes)
    }

    var borders: [[UInt8]] {
        var (found, bytes) = ([[UInt8]](), 0)
        for sample in samples.sorted(by: { compareKeys($0.key, $1.key) < 0 }) {
            guard compareKeys(sample.key, end) < 0, found.count < Self.bordersMax else { break }
            bytes += sample.bytes
            guard bytes >= partBytes, compareKeys(sample.key, found.last ?? first) > 0 else {
                continue
            }
            found.append(sample.key)
            bytes = 0
        }
        return found
    }

    mutating func add(_ run: ArraySlice<Table>, after version: Timestamp) {
        let before = samples.count
        for table in run where table.properties.newestVersion > version {
            guard add(table.index.outline, since: before) else { return }
        }
    }

    /// Adds the samples of a table. Returns whether its run may continue.
    private mutating func add(_ index: BlockIndex, since before: Int) -> Bool {
        let start = index.firstBlock(atOrAfter: first, .newest)
        var sampled = index.offset(of: start)
        for block in start..<index.blocks.upperBound {
            let bytes = index.offset(of: block + 1) - sampled
            guard bytes >= partBytes / 4 else { continue }
            guard take(index.lastKey(of: block), bytes: bytes, since: before) else { return false }
            sampled += bytes
        }
        return true
    }

    mutating func add(_ memtable: Memtable, after version: Timestamp) {
        var (next, bytes) = (memtable.firstNode(atOrAfter: first, .newest), 0)
        let before = samples.count
        for _ in 0..<Self.entriesMax {
            guard let node = next else { return }
            next = memtable.node(after: node)
            guard memtable.version(of: node) > version else { continue }
            bytes +=
                Self.entryBytes + (memtable.isTombstone(node) ? 0 : memtable.valueCount(of: node))
            guard bytes >= partBytes / 4 else { continue }
            var key: [UInt8] = []
            memtable.copyKey(of: node, to: &key)
            guard take(key, bytes: bytes, since: before) else { return }
            bytes = 0
        }
    }

    /// Adds a sample. Returns whether the source, whose samples begin at `start`, may continue.
    private mutating func take(_ key: [UInt8], bytes: Int, since start: Int) -> Bool {
        guard compareKeys(key, end) < 0 else { return false }
        samples.append((key, bytes))
        guard samples.count - start == Self.samplesMax else { return true }
        end = key
        return false
    }
}
