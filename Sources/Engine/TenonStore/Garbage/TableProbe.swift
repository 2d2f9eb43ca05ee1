internal import TenonCore

/// Looks up keys in tables, for jobs. Blocks the thread.
///
/// The probe keeps the last block of each run, so keys in rising order read each block once.
final class TableProbe {
    private let runs: [(tables: [Table], supply: FileSupply)]
    private let tombstones: [RangeTombstones]

    init(_ runs: [[Table]]) {
        self.runs = runs.map { ($0, FileSupply(readsAhead: false)) }
        tombstones = runs.joined().map(\.tombstones).filter { !$0.isEmpty }
    }

    /// The size of all decoded blocks so far, in bytes.
    var bytesDecoded: Int { runs.reduce(0) { $0 + $1.supply.bytesDecoded } }

    /// Whether these tables replace or delete an entry of an older table, for a read at `time`.
    func hides(_ key: [UInt8], _ version: Timestamp, at time: Timestamp) throws(StoreError) -> Bool
    {
        if tombstones.contains(where: { $0.hides(key, version, at: time) }) { return true }
        return try table(with: key, atOrBelow: time) != nil
    }

    /// A table with an entry of `key` at or below `time`; nil if there is none.
    func table(with key: [UInt8], atOrBelow time: Timestamp = .newest) throws(StoreError) -> Table?
    {
        let hash = BloomFilter.hash(of: key)
        for (tables, supply) in runs {
            guard let table = TableProbe.table(covering: key, in: tables),
                table.properties.oldestVersion <= time,
                try supply.mayContain(key, hash, in: table)
            else { continue }
            let index = try supply.firstBlock(atOrAfter: key, time, of: table)
            guard index < table.index.blockCount else { continue }
            if try supply.load(index, of: table).newestEntry(of: key, at: time) != nil {
                return table
            }
        }
        return nil
    }

    /// A table with an entry in the range of `deletion`; nil if there is none.
    func table(under deletion: RangeDeletion) throws(StoreError) -> Table? {
        for (tables, supply) in runs {
            for table in tables[Levels.overlapping(deletion.lower, deletion.upper, in: tables)] {
                let index = try supply.firstBlock(atOrAfter: deletion.lower, .newest, of: table)
                guard index < table.index.blockCount else { continue }
                var key = try supply.index(ofBlock: index, of: table).lastKey(of: index)
                if compareKeys(key, deletion.upper) < 0 { return table }
                _ = try supply.load(index, of: table)
                    .firstEntry(atOrAfter: deletion.lower, .newest, key: &key)
                if compareKeys(key, deletion.upper) < 0 { return table }
            }
        }
        return nil
    }

    /// The first version above `version` that replaces or deletes `key`; nil if there is none.
    func firstChange(of key: [UInt8], after version: Timestamp) throws(StoreError) -> Timestamp? {
        var first = tombstones.compactMap { $0.firstDeletion(of: key, after: version) }.min()
        let hash = BloomFilter.hash(of: key)
        for (tables, supply) in runs {
            guard let table = TableProbe.table(covering: key, in: tables),
                try supply.mayContain(key, hash, in: table)
            else { continue }
            // The wanted entry comes directly before the place of (`key`, `version`).
            let index = try supply.firstBlock(atOrAfter: key, version, of: table)
            if index > 0, case let before = try supply.index(ofBlock: index - 1, of: table),
                before.lastKey(of: index - 1) == key
            {
                first = earlier(first, before.lastVersion(of: index - 1))
            }
            guard index < table.index.blockCount else { continue }
            let block = try supply.load(index, of: table)
            var found: [UInt8] = []
            var next = block.firstEntry(atOrAfter: key, .newest, key: &found)
            while let entry = next, found == key, entry.version > version {
                first = earlier(first, entry.version)
                next = block.isEnd(entry.next) ? nil : block.entry(at: entry.next, key: &found)
            }
        }
        return first
    }

    private static func table(covering key: [UInt8], in run: [Table]) -> Table? {
        let index = Levels.firstTable(endingAfter: key, in: run)
        return index < run.count && run[index].covers(key) ? run[index] : nil
    }
}
