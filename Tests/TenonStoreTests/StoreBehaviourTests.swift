import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

@testable import TenonStore

@Suite("Store", .needs(.optimisedEngine))
struct StoreBehaviourTests {
    @Test("overwrites of a few keys take bounded space while the floor follows")
    func boundedSpace() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        var most = 0
        for step in 1...UInt64(20_000) {
            let key = Bytes("key-\(step % 20)")
            rig.store.put(.user(key), Bytes("some value number \(step)"), at: Timestamp(step))
            if rig.store.wantsFlush {
                rig.store.raiseHistoryFloor(to: Timestamp(step - 50))
                try rig.flush(index: step)
                try rig.settle()
                most = max(most, rig.disk.usedBytes)
            }
        }
        // 20 keys and 50 versions are about 4 KiB; three tables may wait in level 0.
        #expect(most < 32 << 10, "\(most) B on disk")
        #expect(rig.store.status.counters.compactions > 50)
    }

    @Test("a range deletion gives its space back once it lies below the floor")
    func deletedSpace() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        try rig.fill(300)
        rig.store.deleteRange(from: .user(""), to: .user("z"), at: Timestamp(2_000))
        try rig.flush(index: 2_000)
        rig.store.raiseHistoryFloor(to: Timestamp(2_000))
        rig.configuration.levelZeroTablesToCompact = 1
        rig.store.put(.user("a"), "1", at: Timestamp(2_001))
        try rig.flush(index: 2_001)
        try rig.reopen()
        rig.store.raiseHistoryFloor(to: Timestamp(2_000))
        try rig.settle()
        #expect(try rig.content().map(\.key.bytes) == ["a"])
        #expect(rig.store.status.diskBytes < 1_000)
        #expect(rig.store.levels.tablesWithTombstones.isEmpty)
    }

    @Test("a page ends at its items, at its bytes, and short after too many steps")
    func pages() throws {
        var configuration = StoreConfiguration.small
        (configuration.scanStepsMax, configuration.deadSpanKeysMin) = (100, .max)
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        for step in 0..<100 {
            rig.store.put(.user(Bytes("key-\(100 + step)")), "0123456789", at: Timestamp(1))
        }
        for step in 10..<90 {
            rig.store.delete(.user(Bytes("key-\(100 + step)")), at: Timestamp(2))
        }
        try rig.flush(index: 1)
        for isReversed in [false, true] {
            var range = StoreRange(from: .user(""), reversed: isReversed)
            range.itemsMax = 3
            #expect(
                try rig.finish { rig.store.scan(range, at: .newest, blocks: $0) }.items.count == 3)
            range.itemsMax = 1_000
            range.bytesMax = 35
            // A key and its value are 17 bytes.
            #expect(
                try rig.finish { rig.store.scan(range, at: .newest, blocks: $0) }.items.count == 2)
            range.bytesMax = 0
            #expect(
                try rig.finish { rig.store.scan(range, at: .newest, blocks: $0) }.items.count == 1)
            range.bytesMax = .max
            let page = try rig.finish { rig.store.scan(range, at: .newest, blocks: $0) }
            #expect(page.items.count < 20 && page.rest != nil)
            #expect(try rig.scan(range).count == 20)
            let empty = StoreRange(from: .user("x"), to: .user("b"), reversed: isReversed)
            #expect(try rig.scan(empty).isEmpty)
        }
    }

    @Test func `a reversed page visits fewer deleted keys, because each costs a search`() throws {
        var configuration = StoreConfiguration.small
        configuration.scanStepsMax = 100
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        for number in 100..<150 {
            rig.store.delete(.user(Bytes("key-\(number)")), at: Timestamp(1))
        }
        let range = StoreRange(from: .user(""), reversed: true)
        let page = try rig.finish { rig.store.scan(range, at: .newest, blocks: $0) }
        let end = try #require(page.rest?.upper)
        #expect(page.items.isEmpty && end > .user("key-140"))
    }

    @Test func `a page that reaches the end of its range leaves no rest`() throws {
        var configuration = StoreConfiguration.small
        configuration.scanPinnedBytesMax = 0
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration, cacheBytes: 0)
        // Each value fills a block, and the table has keys on both sides of the range.
        let value = Bytes([UInt8](repeating: 1, count: 300))
        for key: Bytes in ["a", "b", "c"] { rig.store.put(.user(key), value, at: Timestamp(1)) }
        try rig.flush(index: 1)
        rig.store.delete(.user("b"), at: Timestamp(2))
        for isReversed in [false, true] {
            let range = StoreRange(from: .user("b"), to: .user("b\0"), reversed: isReversed)
            let page = try rig.finish { rig.store.scan(range, at: .newest, blocks: $0) }
            #expect(page.items.isEmpty && page.rest == nil)
        }
    }

    @Test("a long scan needs few rounds, and a get one")
    func rounds() throws {
        var configuration = StoreConfiguration()
        configuration.blockBytes = 256
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration, cacheBytes: 0)
        for step in 0..<5_000 {
            rig.store.put(.user(Bytes("key-\(10_000 + step)")), "0123456789", at: Timestamp(1))
        }
        try rig.flush(index: 1)
        #expect(try rig.get(.user("key-12345")) != nil)
        #expect(rig.rounds == 1)
        #expect(try rig.get(.user("key-12345-")) == nil)
        #expect(rig.rounds <= 2)
        for isReversed in [false, true] {
            rig.rounds = 0
            let range = StoreRange(from: .user(""), reversed: isReversed)
            #expect(try rig.scan(range).count == 5_000)
            // Some 600 blocks. A reversed scan has four pages, and each begins with one block.
            #expect(rig.rounds < (isReversed ? 45 : 25))
        }
    }

    @Test func `a read of what the page cache holds asks for no block`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), cacheBytes: 0)
        rig.store.put(.user("a"), "1", at: Timestamp(1))
        try rig.flush(index: 1)
        #expect(try rig.get(.user("a"))?.bytes == "1" && rig.rounds == 1)
        rig.disk.hasWarmPages = true
        #expect(try rig.get(.user("a"))?.bytes == "1" && rig.rounds == 1)
    }

    @Test func `reads that have loaded nothing keep nothing`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        rig.store.put(.user("a"), "1", at: Timestamp(1))
        try rig.flush(index: 1)
        #expect(try rig.get(.user("a")) != nil)
        let shared = PinnedBlocks(keeping: false)
        guard case .ready(let found) = rig.store.get(.user("a"), at: .newest, blocks: shared)
        else {
            Issue.record("the block is not in the cache")
            return
        }
        #expect(found?.bytes == "1" && shared.bytes == 0)
    }

    private func storeWithLargeLevelOne() throws -> StoreRig {
        var configuration = StoreConfiguration.small
        configuration.levelBytesBase = 1 << 20
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        try rig.fill(2_000)
        try rig.settle()
        try #require(rig.store.status.tablesPerLevel[1] > 2)
        return rig
    }

    @Test func `small tables are merged with each other while level 1 is large`() throws {
        let rig = try storeWithLargeLevelOne()
        let before = rig.store.status
        for index in UInt64(1)...3 {
            rig.store.put(.user("a"), Bytes("\(index)"), at: Timestamp(9_000 + index))
            rig.store.put(.user("z"), Bytes("\(index)"), at: Timestamp(9_000 + index))
            try rig.flush(index: 9_000 + index)
        }
        try rig.runJob(rig.store.nextJob())
        let after = rig.store.status
        #expect(after.tablesPerLevel[0] < before.tablesPerLevel[0] + 3)
        #expect(after.tablesPerLevel.dropFirst() == before.tablesPerLevel.dropFirst())
        #expect(after.counters.bytesWritten < before.counters.bytesWritten + 10_000)
        #expect(try rig.get(.user("a"))?.bytes == "3")
        try rig.reopen()
        #expect(try rig.get(.user("a"), at: Timestamp(9_001))?.bytes == "1")
    }

    @Test func `many tables in level 0 are merged although their sizes differ`() throws {
        let rig = try storeWithLargeLevelOne()
        rig.configuration.levelZeroTablesSlow = 4
        try rig.reopen()
        var generator = SeededGenerator(seed: 3)
        // The newest table is small, and the next table is larger than a memtable.
        for (step, count) in [10, 10, 6_000, 10].enumerated() {
            let version = Timestamp(9_001 + UInt64(step))
            let noise = (0..<count).map { _ in UInt8(generator.below(256)) }
            rig.store.put(.user("a"), "1", at: version)
            rig.store.put(.user("z"), Bytes(noise), at: version)
            try rig.flush(index: version.rawValue)
        }
        #expect(!rig.store.mayWrite())
        try rig.settle()
        #expect(rig.store.mayWrite())
    }

    @Test func `a store that waits for its turn takes writes until level 0 is full`() throws {
        let rig = try storeWithLargeLevelOne()
        (rig.configuration.levelZeroTablesSlow, rig.configuration.levelZeroTablesStall) = (6, 8)
        try rig.reopen()
        var states: [(urgency: CompactionUrgency?, mayWrite: Bool)] = []
        for version in UInt64(9_001)...9_005 {
            for key: Bytes in ["a", "z"] { rig.store.put(.user(key), "1", at: Timestamp(version)) }
            try rig.flush(index: version)
            #expect(rig.store.nextJob(hasTurn: false) == nil)
            states.append((rig.store.waitingCompaction, rig.store.mayWrite()))
        }
        #expect(states.map(\.urgency) == [nil, nil, .pressing, .pressing, .pressing])
        #expect(states.map(\.mayWrite) == [true, true, true, true, false])
        try rig.settle()
        #expect(rig.store.waitingCompaction == nil && rig.store.mayWrite())
    }

    @Test func `a compaction without room on the disk writes nothing`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        for index in UInt64(1)...3 {
            rig.store.put(.user("a"), Bytes("\(index)"), at: Timestamp(index))
            try rig.flush(index: index)
        }
        rig.disk.capacityBytes = rig.disk.usedBytes + 100
        let written = rig.disk.counters.bytesWritten
        #expect(throws: StoreError.noSpace(path: rig.directory)) { try rig.settle() }
        #expect(rig.disk.counters.bytesWritten == written)
        rig.disk.capacityBytes = nil
        try rig.settle()
        #expect(rig.store.status.tablesPerLevel == [0, 1])
    }

    @Test func `a table merged in level 0 is not newer than a later flush`() throws {
        let rig = try storeWithLargeLevelOne()
        func put(_ index: UInt64) {
            rig.store.put(.user("a"), Bytes("\(index)"), at: Timestamp(9_000 + index))
        }
        for index in UInt64(1)...3 {
            put(index)
            try rig.flush(index: 9_000 + index)
        }
        let merge = try #require(rig.store.nextJob())
        _ = try rig.runSlice(of: merge)
        put(4)
        try rig.flush(index: 9_004)
        try rig.runJob(merge)
        #expect(try rig.get(.user("a"))?.bytes == "4")
        try rig.reopen()
        #expect(try rig.get(.user("a"))?.bytes == "4")
    }

    @Test("an empty memtable's flush moves the record and writes no table")
    func emptyFlush() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        try rig.flush(index: 5, payload: "p")
        rig.disk.cutPower(keeping: .nothing)
        try rig.reopen()
        #expect(rig.store.flushed == FlushRecord(index: LogIndex(5), term: Term(1), payload: "p"))
        #expect(try rig.disk.list(rig.directory) == ["MANIFEST"])
    }

    /// A store with a table in level 0 that is to be compacted, and a frozen memtable.
    private func busyStore() throws -> StoreRig {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        rig.configuration.levelZeroTablesToCompact = 1
        try rig.reopen()
        #expect(rig.store.nextJob() == nil)
        #expect(rig.store.checkpointJob(to: "/c") == nil, "before the first flush")
        rig.store.put(.user("a"), "1", at: Timestamp(1))
        rig.store.delete(.user("z"), at: Timestamp(1))
        try rig.fill(1)
        rig.store.put(.user("b"), "1", at: Timestamp(3))
        rig.store.freezeMemtable(
            flush: FlushRecord(index: LogIndex(3), term: Term(1), payload: ""))
        return rig
    }

    @Test func `a flush begins and ends while a compaction is under way`() throws {
        let rig = try busyStore()
        let flush = try #require(rig.store.nextJob())
        let compaction = try #require(rig.store.nextJob())
        #expect(flush.kind == .flush && compaction.kind == .compaction(fromLevel: 0))
        #expect(rig.store.nextJob() == nil)
        #expect(try rig.runSlice(of: compaction) == nil)
        try rig.runJob(flush)
        #expect(rig.store.flushed?.index == LogIndex(3))
        try rig.runJob(compaction)
        #expect(rig.store.status.tablesPerLevel == [1, 1])
        #expect(try rig.get(.user("b"))?.bytes == "1")
        try rig.reopen()
        #expect(try rig.get(.user("a"))?.bytes == "1" && rig.get(.user("b"))?.bytes == "1")
    }

    @Test func `tables that overlap nothing sink as they are`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        for (index, key) in ["a", "b", "c"].enumerated() {
            rig.store.put(.user(Bytes(key)), "1", at: Timestamp(UInt64(index + 1)))
            try rig.flush(index: UInt64(index + 1))
        }
        let before = rig.store.status
        try rig.settle()
        #expect(before.tablesPerLevel == [3] && rig.store.status.tablesPerLevel == [0, 3])
        #expect(rig.store.status.counters.bytesWritten == before.counters.bytesWritten)
        try rig.reopen()
        #expect(try rig.get(.user("b"))?.bytes == "1")
    }

    /// Clients write beside each other, so each flush has some keys from before the end of the last.
    /// The records of their sessions come with every flush.
    @Test func `records in the order of their keys are written three times at most`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        var generator = SeededGenerator(seed: 1)
        var version: UInt64 = 0
        for index in UInt64(1)...60 {
            rig.store.put(.system("session"), "1", at: Timestamp(version + 1))
            for place in 0..<18 {
                version += 1
                let value = (0..<200).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
                let key = Bytes("\(10_000 + index * 16 + UInt64(place))")
                rig.store.put(.user(key), Bytes(value), at: Timestamp(version))
            }
            try rig.flush(index: index)
            try rig.settle()
        }
        let status = rig.store.status
        #expect(status.counters.bytesWritten < 3 * status.diskBytes)
        for key in 10_016..<10_977 { #expect(try rig.get(.user(Bytes("\(key)"))) != nil) }
        #expect(try rig.get(.system("session")) != nil)
    }

    @Test func `tables with nothing but keys of another tablet are dropped unread`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        for (index, key) in ["a", "b", "c", "d"].enumerated() {
            rig.store.put(.user(Bytes(key)), "1", at: Timestamp(UInt64(index + 1)))
            try rig.flush(index: UInt64(index + 1))
        }
        rig.store.restrict(toUserKeysFrom: "b", upTo: "d")
        let dropping = try #require(try rig.runJob(rig.store.nextJob()))
        #expect(dropping.bytesRead == 0 && dropping.bytesWritten == 0)
        #expect(rig.store.status.tablesPerLevel == [2])
        #expect(try rig.disk.list(rig.directory).count == 3)
        try rig.reopen()
        #expect(try rig.get(.user("b"))?.bytes == "1" && rig.get(.user("c"))?.bytes == "1")
    }

    @Test func `a table with keys of another tablet is merged, not moved`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        rig.store.put(.user("a2"), "1", at: Timestamp(1))
        for (index, key) in ["b", "c", "d"].enumerated() {
            rig.store.put(.user(Bytes(key)), "1", at: Timestamp(UInt64(index + 1)))
            try rig.flush(index: UInt64(index + 1))
        }
        rig.store.restrict(toUserKeysFrom: "b", upTo: nil)
        try rig.settle()
        #expect(try rig.get(.user("a2")) == nil && rig.get(.user("c"))?.bytes == "1")
    }

    @Test func `a merge skips the keys of another tablet unread`() throws {
        var configuration = StoreConfiguration.small
        configuration.levelBytesBase = 1 << 30
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        var generator = SeededGenerator(seed: 1)
        // The first flush goes to level 1, and three more start a merge.
        for index in UInt64(1)...4 {
            for key in 0..<1_000 {
                let value = (0..<1_000).map { _ in UInt8(truncatingIfNeeded: generator.next()) }
                rig.store.put(.user(Bytes("\(1_000 + key)")), Bytes(value), at: Timestamp(index))
            }
            rig.store.put(.system("session"), "1", at: Timestamp(index))
            try rig.flush(index: index)
        }
        let bytes = rig.store.status.diskBytes
        rig.store.restrict(toUserKeysFrom: "1450", upTo: "1550")
        try rig.settle()
        #expect(rig.store.status.counters.bytesRead < bytes * 6 / 10)
        #expect(try rig.get(.user("1449")) == nil && rig.get(.user("1550")) == nil)
        for key in 1_450..<1_550 { #expect(try rig.get(.user(Bytes("\(key)"))) != nil) }
        #expect(try rig.get(.system("session")) != nil)
    }

    @Test func `one job at a time has the manifest`() throws {
        let rig = try busyStore()
        let flush = try #require(rig.store.nextJob())
        let compaction = try #require(rig.store.nextJob())
        for job in [flush, compaction] {
            while case .more = try job.runSlice() {}
            rig.store.queueForManifest(job)
        }
        #expect(rig.store.nextJob() === flush)
        #expect(rig.store.nextJob() == nil && rig.store.checkpointJob(to: "/c") == nil)
        try rig.runJob(flush)
        #expect(rig.store.nextJob() === compaction)
        #expect(compaction.isUrgent, "a flush may wait for it")
        try rig.runJob(compaction)
        #expect(rig.store.checkpointJob(to: "/c") != nil)
    }

    @Test func `a merge that has the manifest changes what it says by then`() throws {
        let rig = try busyStore()
        let flush = try #require(rig.store.nextJob())
        let compaction = try #require(rig.store.nextJob())
        while case .more = try compaction.runSlice() {}
        try rig.runJob(flush)
        rig.store.queueForManifest(compaction)
        try rig.runJob(rig.store.nextJob())
        try rig.reopen()
        #expect(rig.store.flushed?.index == LogIndex(3), "the flush is not undone")
        #expect(try rig.get(.user("b"))?.bytes == "1")
    }

    @Test func `behind a slow flush writers use half of the room as the flush goes on`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        let value = Bytes([UInt8](repeating: 1, count: 1_000))
        for key in 0..<5 { rig.store.put(.user(Bytes("\(key)")), value, at: Timestamp(1)) }
        #expect(rig.store.wantsFlush && rig.store.mayWrite())
        rig.store.freezeMemtable(
            flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: ""))
        #expect(rig.store.mayWrite(), "the next memtable is empty")
        #expect(!rig.store.mayWrite(after: 10_000), "writes under way will fill it twice")
        for key in 0..<4 { rig.store.put(.user(Bytes("\(key)")), value, at: Timestamp(2)) }
        #expect(!rig.store.mayWrite())
        let flush = try #require(rig.store.nextJob())
        for _ in 0..<2 { #expect(try rig.runSlice(of: flush) == nil) }
        rig.store.noteProgress(of: flush)
        #expect(rig.store.mayWrite())
        rig.store.noteWrite(bytes: 2_048)
        #expect(!rig.store.mayWrite(), "half of the room is used")
        try rig.runJob(flush)
        #expect(rig.store.mayWrite())
    }

    @Test func `an allowance is void when earlier writes have used up the room`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        let value = Bytes([UInt8](repeating: 1, count: 1_000))
        func fill(_ count: Int, at version: UInt64) {
            for key in 0..<count {
                rig.store.put(.user(Bytes("\(key)")), value, at: Timestamp(version))
            }
        }
        fill(5, at: 1)
        rig.store.freezeMemtable(
            flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: ""))
        fill(4, at: 2)
        let flush = try #require(rig.store.nextJob())
        for _ in 0..<2 { #expect(try rig.runSlice(of: flush) == nil) }
        rig.store.noteProgress(of: flush)
        #expect(rig.store.mayWrite())
        #expect(rig.store.mayWrite(after: 1_000))
        #expect(!rig.store.mayWrite(after: 5_000), "writes under way will use up the room")
        fill(5, at: 3)
        #expect(!rig.store.mayWrite())
    }

    @Test func `after a write beyond the allowance the flush makes up for it first`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), .small)
        let value = Bytes([UInt8](repeating: 1, count: 1_000))
        for key in 0..<5 { rig.store.put(.user(Bytes("\(key)")), value, at: Timestamp(1)) }
        rig.store.freezeMemtable(
            flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: ""))
        for key in 0..<4 { rig.store.put(.user(Bytes("\(key)")), value, at: Timestamp(2)) }
        let flush = try #require(rig.store.nextJob())
        for _ in 0..<2 { #expect(try rig.runSlice(of: flush) == nil) }
        rig.store.noteProgress(of: flush)
        #expect(rig.store.mayWrite())
        rig.store.noteWrite(bytes: 1_000_000)
        #expect(try rig.runSlice(of: flush) == nil)
        rig.store.noteProgress(of: flush)
        #expect(!rig.store.mayWrite(), "the slice made up for a part of the write")
        try rig.runJob(flush)
        #expect(rig.store.mayWrite(), "the flush has ended")
    }

    @Test func `with many tables in level 0 writes wait for the compaction`() throws {
        var configuration = StoreConfiguration.small
        configuration.levelZeroTablesSlow = 4
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        for index in 1..<5 {
            #expect(rig.store.mayWrite())
            rig.store.put(.user("a"), "1", at: Timestamp(UInt64(index)))
            try rig.flush(index: UInt64(index))
        }
        #expect(!rig.store.mayWrite())
        try rig.settle()
        #expect(rig.store.mayWrite())
    }

    @Test("reads that wait for blocks go on while a compaction replaces their tables")
    func readAcrossCompaction() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1), cacheBytes: 0)
        try rig.fill(200)
        let content = try rig.content()
        let blocks = PinnedBlocks()
        let range = StoreRange(from: .user(""))
        guard case .needs(let order) = rig.store.scan(range, at: .newest, blocks: blocks) else {
            Issue.record("nothing to wait for")
            return
        }
        rig.store.put(.user("zzz"), "later", at: Timestamp(5_000))
        for index in 0..<3 { try rig.flush(index: 300 + UInt64(index)) }
        try rig.settle()
        blocks.add(try order.run())
        var found: [StoreItem] = []
        while found.isEmpty {
            switch rig.store.scan(range, at: Timestamp(4_000), blocks: blocks) {
            case .needs(let next): blocks.add(try next.run())
            case .ready(let page): found = page.items
            }
        }
        #expect(found == content)
    }

    @Test("a read below the floor traps")
    func belowFloor() async {
        await #expect(processExitsWith: .failure) {
            let rig = try StoreRig(SimulatedDisk(seed: 1))
            rig.store.raiseHistoryFloor(to: Timestamp(10))
            _ = rig.store.get(.user("k"), at: Timestamp(9), blocks: PinnedBlocks())
        }
    }

    @Test("a configuration out of its bounds is refused by name")
    func configuration() throws {
        var configuration = StoreConfiguration()
        try configuration.validate()
        configuration.levelZeroTablesStall = configuration.levelZeroTablesToCompact
        #expect(throws: StoreError.self) { try configuration.validate() }
        configuration = StoreConfiguration()
        configuration.blockBytes = 0
        #expect(throws: StoreError.self) { try configuration.validate() }
    }
}

@Suite("Manifest and footer", .needs(.optimisedEngine))
struct ManifestTests {
    private var manifest: Manifest {
        var manifest = Manifest()
        manifest.number = 3
        manifest.cell = 2
        manifest.historyFloor = Timestamp(9)
        manifest.nextTable = TableNumber(8)
        manifest.flush = FlushRecord(index: LogIndex(5), term: Term(4), payload: "p")
        manifest.levels[1] = [
            TableDescription(
                number: TableNumber(7), bytes: 300, checksum: CRC32C(rawValue: 0x0403_0201),
                footerChecksum: CRC32C(rawValue: 0x0807_0605))
        ]
        return manifest
    }

    @Test("a manifest gives back what went in, and its bytes never change")
    func golden() throws {
        let encoded = manifest.encoded
        #expect(try Manifest(encoded) == manifest)
        let body: [UInt8] =
            [9, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 1]
            + [5, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0x70]
            + [7, 0, 0, 0, 0, 1, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 44, 1, 0, 0, 0, 0, 0, 0]
            + [1, 2, 3, 4, 5, 6, 7, 8] + [UInt8](repeating: 0, count: 20)
        #expect(Array(encoded[32...]) == body)
        let header = Array("TENONMAN".utf8) + [1, 0, 0, 0, 0, 0, 2, 0, 3, 0, 0, 0, 0, 0, 0, 0]
        #expect(Array(encoded[..<24]) == header)
        #expect(encoded[24] == UInt8(body.count))
    }

    @Test("a footer gives back what went in, and its bytes never change")
    func footer() throws {
        func place(_ offset: Int) -> BlockPlace {
            BlockPlace(offset: offset, bytes: 20 + offset, checksum: CRC32C(rawValue: 6))
        }
        let footer = TableFooter(
            cell: 1, index: place(1), filter: place(2), tombstones: place(3),
            properties: place(4))
        let encoded = footer.encoded
        #expect(encoded.count == TableFooter.encodedBytes)
        #expect(try TableFooter(encoded, fileBytes: 200) == footer)
        #expect(throws: DecodingError.self) { try TableFooter(encoded, fileBytes: 20) }
        #expect(Array(encoded[..<12]) == Array("TENONTAB".utf8) + [1, 0, 1, 0])
        #expect(
            Array(encoded[12..<28]) == [1, 0, 0, 0, 0, 0, 0, 0, 21, 0, 0, 0, 6, 0, 0, 0])
    }

    @Test("random bytes with a valid checksum never trap")
    func garbage() {
        var generator = SeededGenerator(seed: 2)
        for _ in 0..<3_000 {
            var bytes = manifest.encoded
            for _ in 0...generator.below(3) {
                let place = 32 + Int(generator.below(UInt64(bytes.count - 32)))
                bytes[place] = UInt8(generator.below(256))
            }
            var writer = ByteWriter(appendingTo: bytes)
            let crc = CRC32C(bytes, in: 32..<bytes.count, continuing: CRC32C(bytes, in: 0..<28))
            writer.patch(uint32: crc.rawValue, at: 28)
            if let decoded = try? Manifest(writer.take()) {
                #expect(decoded.tables.allSatisfy { $0.number < decoded.nextTable })
            }
        }
    }
}
