import TenonCore
import TenonSimulator
import TenonTestTraits
import Testing

@testable import TenonLog

/// Each byte of an encrypted log counts (Rule L8).
@Suite(.needs(.optimisedEngine)) struct SegmentAuditTests {
    private let keyring = ToyCipher().keyring([KeyID(1): [1]], current: KeyID(1))
    private let configuration = smallConfiguration()
    private let start: SimulatedDisk
    /// A reused file: its header, a vote, an entry, a seal, and the remains of an earlier use.
    private var active = ""
    private var reference = ReferenceLog()

    /// Writes a log with a reused file, released files, and files that were never used.
    init() throws {
        start = try makeDisk()
        let log = try open(start).log
        // The seal will overwrite only the first half of such a batch.
        let twoBlocks = LogRecord.metadata(key: 1, value: Bytes(Array(repeating: 7, count: 5_000)))
        for use in 1...3 {
            for _ in 1...3 { try log.append([twoBlocks]) }
            if use == 3 { log.releaseSegments() }
            try log.startSegment()
        }
        let records = [hardState(1, term: 5, vote: 2), entries(1, 1...1)]
        for record in records { try log.append([record]) }
        reference.apply([twoBlocks] + records)
        try log.sealIfNeeded()
        while try log.prepareAhead() {}
        active = log.used[log.used.count - 1].file.name
    }

    private func open(_ disk: SimulatedDisk) throws(LogError) -> (log: Log, recovery: LogRecovery) {
        try Log.open(
            fileSystem: disk, directory: directory, configuration: configuration, keyring: keyring)
    }

    private func content(_ name: String) throws -> [UInt8] {
        try #require(start.contents(of: directory + "/" + name))
    }

    private func recovery(flipping place: Int, of name: String) throws -> LogRecovery {
        let disk = start.copy(seed: 1)
        disk.flipBit(place % 8, at: place, of: directory + "/" + name)
        return try open(disk).recovery
    }

    @Test func `an unchanged log has no finding, also after restarts`() throws {
        #expect(try !Block.isZero(content(active), in: 4 * Block.bytes..<5 * Block.bytes))
        for _ in 1...8 {
            let found = try open(start).recovery
            #expect(found.report.findings == [] && ReferenceLog(found) == reference)
        }
    }

    @Test func `every flipped byte of a reused file is found`() throws {
        let path = directory + "/" + active
        let file = SegmentFile(name: active, file: try start.open(path, .read), zeroedBytes: 0)
        func isFound() throws -> Bool {
            let scan = try SegmentScan(
                file, head: file.head(keyring), oldestUse: .none, keyring: keyring,
                configuration: configuration)
            return try SegmentAudit(scan, keyring: keyring, configuration: configuration).finding
                != nil
        }
        let unnoticed = try content(active).indices.filter { place in
            start.flipBit(place % 8, at: place, of: path)
            defer { start.flipBit(place % 8, at: place, of: path) }
            return try !isFound()
        }
        #expect(try unnoticed == [] && !isFound())
    }

    /// Flips three bytes of each block of each file. Returns the places that no start reports.
    fileprivate func unreportedBlocks() throws -> [String] {
        try start.list(directory).flatMap { name in
            try stride(from: 0, to: content(name).count, by: Block.bytes)
                .flatMap { [$0, $0 + 200, $0 + Block.bytes - 1] }
                .filter { try recovery(flipping: $0, of: name).report.findings != [name] }
                .map { "\(name) at \($0)" }
        }
    }

    @Test func `a start names the changed file, whether it is used, released or new`() throws {
        #expect(try unreportedBlocks() == [])
    }

    /// Changes bytes of the active file, and repairs all checksums. Returns the places at which
    /// recovery noticed nothing, or returned a wrong vote. Padding has no checksum to repair.
    ///
    /// - Parameter onlyVote: whether only the vote in a record list changes.
    fileprivate func unnoticedForgeries(onlyVote: Bool = false) throws -> [Int] {
        let content = try content(active)
        var places = Array(0..<SegmentHeader.encryptedBytes)
        var sums = [(56, 0..<56), (116, 60..<116)]
        for batch in [Block.bytes, 2 * Block.bytes, 3 * Block.bytes] {
            let header = try #require(BatchHeader(decoding: content, at: batch))
            let body = batch + header.bytes..<batch + header.bytes + header.storedBytes
            places += batch..<body.upperBound
            sums += [(batch + 60, body), (body.lowerBound - 4, batch..<body.lowerBound - 4)]
        }
        if onlyVote { places = [2 * Block.bytes + BatchHeader.fixedBytes + 41] }
        let vote = HardState(term: Term(5), vote: ReplicaID(2), commit: .zero)
        return try places.filter { place in
            var changed = ByteWriter(appendingTo: content)
            changed.replace(from: place, with: [content[place] ^ 2])
            for (field, range) in sums where !(field..<field + 4).contains(place) {
                changed.patch(uint32: CRC32C(changed.bytes, in: range).rawValue, at: field)
            }
            let disk = start.copy(seed: 1)
            try disk.open(directory + "/" + active, .readWrite).write(changed.bytes, at: 0)
            // An unknown version or key stops the start.
            guard let found = try? open(disk).recovery else { return !(8..<16).contains(place) }
            return found.report.findings != [active] || found.tablets.first?.hardState != vote
        }
    }

    @Test func `every changed byte is found, although all checksums are valid`() throws {
        #expect(try unnoticedForgeries() == [])
    }

    @Test func `changed padding costs no record, also in the last batch`() throws {
        for block in 1...4 {
            let found = try recovery(flipping: block * Block.bytes - 1, of: active)
            #expect(ReferenceLog(found) == reference && found.report.damagedBatches == 0)
            #expect(found.report.changedSegments == (block < 4 ? [active] : []))
        }
        // Without the seal, the entry is in the last batch.
        start.overwrite(Block.zeros, at: 3 * Block.bytes, of: directory + "/" + active)
        #expect(try ReferenceLog(recovery(flipping: 3 * Block.bytes - 1, of: active)) == reference)
    }

    @Test func `a torn write is never damage`() throws {
        var tornCount = 0
        for seed in 0..<120 {
            let disk = start.copy(seed: UInt64(seed))
            disk.crashAfter(operations: seed % 60)
            if let log = try? open(disk).log {
                for index in 2...20 as ClosedRange<UInt64> {
                    try? log.append([entries(1, index...index)])
                }
            }
            for _ in 1...2 {
                disk.cutPower()
                let report = try open(disk).recovery.report
                #expect(report.changedSegments == [] && report.damagedBatches == 0, "\(seed)")
                tornCount += report.tornSegments.count
            }
        }
        #expect(tornCount > 0)
    }

    #if PLANTED_FAULTS
        @Test func `the checks find the planted faults`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .batchHeaderTrusted
                let forgeries = try SegmentAuditTests().unnoticedForgeries(onlyVote: true)
                precondition(!forgeries.isEmpty, "batchHeaderTrusted is not found")
                unsafe plantedFault = .freeSpaceTrusted
                let blocks = try SegmentAuditTests().unreportedBlocks()
                precondition(!blocks.isEmpty, "freeSpaceTrusted is not found")
            }
        }
    #endif
}

extension LogRecoveryReport {
    fileprivate var findings: [String] { changedSegments + tornSegments }
}
