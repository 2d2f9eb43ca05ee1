import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

extension StoreRig {
    /// Makes a checkpoint and returns what it consists of.
    func checkpoint(to directory: String) throws -> SnapshotManifest {
        try #require(try runJob(store.checkpointJob(to: directory))?.snapshot)
    }

    /// Sends a snapshot to this store, through bytes as a link does, and installs it.
    func receive(_ reader: SnapshotReader) throws {
        let receiver = try SnapshotReceiver(
            reader.manifest, fileSystem: disk, storeDirectory: directory)
        var position = SnapshotPosition?.some(.start)
        while let next = position {
            let (sent, after) = try reader.chunk(at: next)
            var writer = ByteWriter()
            sent.encode(to: &writer)
            var bytes = ByteReader(writer.take())
            try receiver.receive(SnapshotChunk(from: &bytes))
            position = after
            #expect(next.file < receiver.keptFiles || receiver.expected == position)
        }
        try runJob(store.installSnapshotJob(receiver))
    }

    /// Writes so many keys and flushes them now and then.
    func fill(_ count: Int, from first: UInt64 = 1) throws(StoreError) {
        for step in 0..<UInt64(count) {
            let key = Bytes("key-" + hexadecimal(step * 7919 % 1_000, digits: 4))
            store.put(.user(key), Bytes("value \(step)"), at: Timestamp(first + step))
            if step % 100 == 99 { try flush(index: first + step) }
            if step % 50 == 0 { try runJob(store.nextJob()) }
        }
        try flush(index: first + UInt64(count))
    }

    /// Everything that users put, at the newest version.
    func content() throws(StoreError) -> [StoreItem] { try scan(StoreRange(from: .user(""))) }
}

@Suite("Checkpoint and snapshot")
struct SnapshotTests {
    @Test("a checkpoint is a store, and later writes do not reach it")
    func checkpoint() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        try rig.fill(400)
        let content = try rig.content()
        let manifest = try rig.checkpoint(to: "/data/checkpoint")
        try rig.fill(400, from: 1_000)
        try rig.settle()
        let copy = try StoreRig(rig.disk, directory: "/data/checkpoint")
        #expect(try copy.content() == content)
        #expect(copy.store.flushed == manifest.flush)
        #expect(manifest.flush.index == LogIndex(401))
    }

    @Test(arguments: [300, 3_000])
    func `a cancelled compaction ends with one slice, and leaves no file`(keys: UInt64) throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        var (version, next): (UInt64, (any StoreJob)?) = (0, nil)
        while next == nil {
            for key in 0..<keys {
                version += 1
                rig.store.put(.user(Bytes("\(key)")), "value", at: Timestamp(version))
            }
            try rig.flush(index: version)
            next = rig.store.nextJob()
        }
        let job = try #require(next as? MergeJob)
        let (content, bytes) = (try rig.content(), rig.disk.usedBytes)
        for _ in 0..<2 { try #require(try rig.runSlice(of: job) == nil) }
        rig.store.cancel(job)
        #expect(try rig.runSlice(of: job)?.hadManifest == false)
        #expect(rig.store.jobsOut.isEmpty && rig.disk.usedBytes == bytes)
        try rig.settle()
        #expect(try rig.content() == content)
    }

    @Test("a snapshot replaces the receiver's content, memtable included")
    func transfer() throws {
        let sender = try StoreRig(SimulatedDisk(seed: 1))
        try sender.fill(500)
        let manifest = try sender.checkpoint(to: "/data/checkpoint")
        let receiver = try StoreRig(SimulatedDisk(seed: 2))
        try receiver.fill(150)
        receiver.store.put(.user("mine"), "1", at: Timestamp(500))
        let reader = SnapshotReader(
            fileSystem: sender.disk, directory: "/data/checkpoint", manifest: manifest)
        try receiver.receive(reader)
        #expect(try receiver.content() == sender.content())
        #expect(receiver.store.flushed == manifest.flush)
        #expect(receiver.store.memtable.isEmpty)
        receiver.disk.cutPower(keeping: .nothing)
        try receiver.reopen()
        #expect(try receiver.content() == sender.content())
        let tables = try receiver.disk.list("/data/t").filter { $0.hasSuffix(".table") }
        #expect(tables.count == manifest.files.count - 1)
    }

    /// Returns the snapshot of a store with several tables, which all have `value`.
    private func snapshot(of value: Bytes) throws -> (StoreRig, SnapshotReader) {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        for index in UInt64(1)...2 {
            rig.store.put(.user(Bytes("\(index)")), value, at: Timestamp(index))
            try rig.flush(index: index)
        }
        let manifest = try rig.checkpoint(to: "/c")
        return (rig, SnapshotReader(fileSystem: rig.disk, directory: "/c", manifest: manifest))
    }

    /// Lets a store restart after the first table of a snapshot, and then take a snapshot with
    /// `value`. Returns the number of files that it has kept.
    private func keptFiles(continuingWith value: Bytes) throws -> (count: Int, isEqual: Bool) {
        let rig = try StoreRig(SimulatedDisk(seed: 2))
        func receiver(of reader: SnapshotReader) throws -> SnapshotReceiver {
            try SnapshotReceiver(
                reader.manifest, fileSystem: rig.disk, storeDirectory: rig.directory)
        }
        let (_, first) = try snapshot(of: "old")
        let interrupted = try receiver(of: first)
        try interrupted.receive(first.chunk(at: .start).chunk)
        let half = try first.chunk(at: SnapshotPosition(file: 1, offset: 0), bytesMax: 9)
        try interrupted.receive(half.chunk)
        rig.disk.crashProcess()
        try rig.reopen()
        #expect(rig.store.hasSnapshotRemains)
        let (sender, second) = try snapshot(of: value)
        let continued = try receiver(of: second)
        for file in second.manifest.files.indices {
            try continued.receive(second.chunk(at: SnapshotPosition(file: file, offset: 0)).chunk)
        }
        let isInstalled = (try? rig.runJob(rig.store.installSnapshotJob(continued))) != nil
        return (continued.keptFiles, try isInstalled && rig.content() == sender.content())
    }

    @Test func `a restarted receiver keeps only whole tables of the same store`() throws {
        #expect(try keptFiles(continuingWith: "old") == (1, true))
        #expect(try keptFiles(continuingWith: "new") == (0, true))
    }

    #if PLANTED_FAULTS
        @Test func `a kept table of another store is noticed`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .snapshotKeepsForeignTable
                let kept = try SnapshotTests().keptFiles(continuingWith: "new")
                precondition(!kept.isEqual, "the planted fault is not found")
            }
        }
    #endif

    @Test("a large table travels in chunks of at most a mebibyte")
    func chunks() throws {
        var configuration = StoreConfiguration()
        configuration.blockBytes = 4 << 10
        let sender = try StoreRig(SimulatedDisk(seed: 1), configuration)
        var generator = SeededGenerator(seed: 4)
        let value = Bytes((0..<3 << 20).map { _ in UInt8(truncatingIfNeeded: generator.next()) })
        sender.store.put(.user("large"), value, at: Timestamp(1))
        try sender.flush(index: 1)
        let manifest = try sender.checkpoint(to: "/c")
        let reader = SnapshotReader(fileSystem: sender.disk, directory: "/c", manifest: manifest)
        #expect(try reader.chunk(at: .start).chunk.bytes.count == SnapshotChunk.bytesMax)
        let receiver = try StoreRig(SimulatedDisk(seed: 2), configuration)
        try receiver.receive(reader)
        #expect(try receiver.get(.user("large"))?.bytes == value)
    }

    @Test(
        "a sender whose table is not what was written finds it itself",
        arguments: [DiskFault.Kind.flipRead, .failRead])
    func damagedSource(kind: DiskFault.Kind) throws {
        let sender = try StoreRig(SimulatedDisk(seed: 1))
        try sender.fill(200)
        let manifest = try sender.checkpoint(to: "/c")
        let table = try #require(manifest.files.first?.name)
        #expect(sender.store.hasTable(named: table))
        #expect(!sender.store.hasTable(named: "MANIFEST"))
        let reader = SnapshotReader(fileSystem: sender.disk, directory: "/c", manifest: manifest)
        sender.disk.inject(DiskFault(kind, on: table))
        let found = #expect(throws: StoreError.self) { try reader.chunk(at: .start) }
        #expect(found?.description.hasPrefix("/c/\(table) is damaged") == true)
        #expect(try reader.chunk(at: .start).chunk.file == 0)
    }

    @Test("a chunk that is not the next, or not whole, is refused")
    func badChunks() throws {
        let sender = try StoreRig(SimulatedDisk(seed: 1))
        try sender.fill(200)
        let manifest = try sender.checkpoint(to: "/c")
        let reader = SnapshotReader(fileSystem: sender.disk, directory: "/c", manifest: manifest)
        let (first, next) = try reader.chunk(at: .start)
        let receiver = try SnapshotReceiver(
            manifest, fileSystem: SimulatedDisk(seed: 3), storeDirectory: "/data/t")
        let second = try reader.chunk(at: try #require(next)).chunk
        #expect(throws: StoreError.self) { try receiver.receive(second) }
        var changed = first
        changed.bytes = first.bytes.successor
        #expect(throws: StoreError.self) { try receiver.receive(changed) }
        var wrong = first.bytes.array
        wrong[7] ^= 1
        // Whole by its own checksum: the file's finds it.
        #expect(throws: StoreError.self) {
            try receiver.receive(SnapshotChunk(file: 0, offset: 0, bytes: Bytes(wrong)))
        }
        #expect(!receiver.isComplete)
    }

    @Test("a snapshot's manifest names files of a store only")
    func names() throws {
        let flush = FlushRecord(index: LogIndex(1), term: Term(1), payload: "")
        let table = SnapshotFile(
            name: TableNumber(4).fileName, bytes: 1, checksum: CRC32C(rawValue: 0))
        let manifest = SnapshotFile(name: "MANIFEST", bytes: 1, checksum: CRC32C(rawValue: 0))
        func decoded(_ files: [SnapshotFile]) throws(DecodingError) -> SnapshotManifest {
            var writer = ByteWriter()
            SnapshotManifest(files: files, flush: flush).encode(to: &writer)
            var reader = ByteReader(writer.take())
            return try SnapshotManifest(from: &reader)
        }
        #expect(try decoded([table, manifest]).files == [table, manifest])
        var escaped = table
        escaped.name = "../" + table.name
        #expect(throws: DecodingError.self) { try decoded([escaped, manifest]) }
        #expect(throws: DecodingError.self) { try decoded([table, table, manifest]) }
        #expect(throws: DecodingError.self) { try decoded([table]) }
        #expect(throws: DecodingError.self) { try decoded([manifest, table]) }
    }
}
