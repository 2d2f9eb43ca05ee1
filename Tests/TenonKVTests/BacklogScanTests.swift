import TenonCore
import TenonKV
import TenonStore
import TenonTestTraits
import Testing

@testable import TenonSimulator

/// The work for a backlog grows with its size, also if its keys are scattered (Rule S11).
@Suite(.needs(.optimisedEngine)) struct BacklogScanTests {
    /// A tablet, and the changes that were written to it.
    private struct Backlog {
        let tablet: TabletHarness
        var written: [VersionedChange] = []

        /// Writes puts, among them large ones, some deletes, and some deletions of ranges.
        init(count: Int, key: (_ number: Int, inout SeededGenerator) -> Int) throws {
            tablet = try TabletHarness()
            var random = SeededGenerator(seed: UInt64(count))
            while written.count < count {
                let number = written.count
                let name = Bytes("k\(1_000_000 + key(number, &random))")
                let value = Bytes([UInt8](repeating: 7, count: number % 500 == 9 ? 3_000 : 5))
                let (operation, change): (Operation, Change) =
                    switch number % 100 {
                    case 0: (.deleteRange(from: "a", to: "b"), .deleteRange(from: "a", to: "b"))
                    case 1...5: (.delete(key: name, condition: .none), .delete(key: name))
                    default: (.put(name, value), .put(key: name, value: value))
                    }
                try tablet.apply(operation)
                written.append(VersionedChange(change, at: tablet.state.lastVersion))
                if number == count / 2 { try tablet.flush() }
            }
        }

        static func scattered(_ count: Int) throws -> Backlog {
            try Backlog(count: count) { Int($1.below(900_000)) }
        }
    }

    /// The result of a watch that has caught up.
    private struct Reading {
        var changes: [VersionedChange] = []
        /// The steps of the store.
        var steps = 0
        var spools = 0
        var failures = 0
        var largestSpool = 0
    }

    /// Reads all changes, batch by batch, as a replica does.
    private func read(
        _ tablet: TabletHarness, batchBytes: Int = 8 << 10, diskBytes: Int = .max,
        beforeJob: (SpoolJob) -> Void = { _ in }
    ) throws -> Reading {
        let (state, firstStep) = (tablet.state, tablet.store.scanSteps)
        var (reading, after, aids) = (Reading(), Timestamp.zero, BacklogScan.Aids())
        aids.guide = .drawsMap
        aids.spoolBytesMax = diskBytes
        while after < state.lastVersion {
            var scan = BacklogScan(
                of: state, interval: .everything, after: after, through: state.lastVersion,
                aids: aids, batchBytes: batchBytes)
            var (blocks, batch) = (PinnedBlocks(), ChangeBatch?.none)
            while batch == nil {
                switch scan.step(state, blocks: blocks) {
                case .needs(let job):
                    beforeJob(job)
                    let outcome = job.run()
                    if case .failed = outcome { reading.failures += 1 }
                    scan.resume(after: outcome, state)
                case .scanned(.needs(let read)): blocks.add(try read.run())
                case .scanned(.more): blocks = PinnedBlocks()
                case .scanned(.done(let done)): batch = done
                case .scanned(.historyGone(let floor)): throw ReadError.historyGone(floor: floor)
                }
            }
            let done = try #require(batch)
            try #require(done.through > after && done.isCut == (done.through < state.lastVersion))
            reading.changes += done.changes
            if aids.spool == nil, scan.spool != nil { reading.spools += 1 }
            reading.largestSpool = max(reading.largestSpool, scan.spool?.changeBytes ?? 0)
            after = done.through
            aids.guide = scan.map.map { .follows($0) } ?? .drawsMap
            aids.spool = scan.spool.flatMap { $0.covers(.everything, after: after) ? $0 : nil }
        }
        reading.steps = tablet.store.scanSteps - firstStep
        return reading
    }

    @Test(arguments: [500, 2_000])
    func `scattered changes are read twice, however many batches they fill`(count: Int) throws {
        let backlog = try Backlog.scattered(count)
        let used = backlog.tablet.disk.usedBytes
        let reading = try read(backlog.tablet)
        #expect(reading.changes == backlog.written)
        #expect(reading.spools == 1 && reading.steps <= count * 5 / 2)
        #expect(backlog.tablet.disk.usedBytes == used)
    }

    @Test func `without disk space, each batch reads the store`() throws {
        let backlog = try Backlog.scattered(1_000)
        let reading = try read(backlog.tablet, diskBytes: 0)
        #expect(reading.changes == backlog.written)
        #expect(reading.spools == 0 && reading.steps > 10_000)
    }

    @Test func `a backlog beyond the disk space takes several spools`() throws {
        let backlog = try Backlog.scattered(2_000)
        let reading = try read(backlog.tablet, diskBytes: 200 << 10)
        #expect(reading.changes == backlog.written)
        #expect((2...4).contains(reading.spools) && reading.largestSpool <= 200 << 10)
        #expect(reading.steps <= 2_000 * 7)
    }

    @Test func `rising keys need no spool`() throws {
        let backlog = try Backlog(count: 2_000) { number, _ in number }
        let reading = try read(backlog.tablet, batchBytes: 64 << 10)
        #expect(reading.changes == backlog.written && reading.spools == 0)
    }

    @Test(arguments: [DiskFault.Kind.failWrite, .shortWrite, .failRead, .flipRead])
    func `a fault of the spool costs no change`(fault: DiskFault.Kind) throws {
        let backlog = try Backlog.scattered(500)
        var jobs = 0
        let reading = try read(backlog.tablet) { job in
            let isRead = if case .read = job { true } else { false }
            guard isRead == [.failRead, .flipRead].contains(fault) else { return }
            jobs += 1
            if jobs == 2 { backlog.tablet.disk.inject(DiskFault(fault)) }
        }
        #expect(reading.changes == backlog.written && reading.failures == 1)
    }

    @Test(arguments: [false, true])
    func `a spool has no name, and is encrypted like its store`(isEncrypted: Bool) throws {
        let backlog = try Backlog.scattered(500)
        let disk = backlog.tablet.disk
        if isEncrypted {
            backlog.tablet.store.use(
                keyring: ToyCipher().keyring([KeyID(1): [1]], current: KeyID(1)))
        }
        // The memtable has this key, so only a spool can bring it to the disk.
        let canary = Array("the-canary-sings".utf8)
        try backlog.tablet.apply(.put(Bytes(canary), "v"))
        let names = try disk.list("/data/tablet")
        var isReadable = false
        let reading = try read(backlog.tablet) { job in
            guard case .read = job else { return }
            #expect((try? disk.list("/data/tablet")) == names)
            for inode in disk.tree.inodes where !inode.isDirectory && !isReadable {
                let content = inode.file.cached
                isReadable = content.read(0..<content.count).firstRange(of: canary) != nil
            }
        }
        #expect(reading.spools == 1 && isReadable != isEncrypted)
    }

    @Test func `the next open removes a spool whose name has outlasted a crash`() throws {
        let tablet = try TabletHarness()
        _ = try tablet.disk.open("/data/tablet/scratch", .create)
        _ = try TabletHarness(disk: tablet.disk)
        #expect(try tablet.disk.list("/data/tablet").isEmpty)
    }
}
