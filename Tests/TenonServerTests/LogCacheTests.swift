import Glibc
import TenonCore
import TenonLog
import Testing

@testable import TenonServer

@Suite("A log on a disk of this machine")
struct LogCacheTests {
    private let files = PosixFileSystem()

    @Test(arguments: [false, true])
    func `keeps the zeros of its reserve out of the page cache`(afterRestart: Bool) throws {
        // On many systems, `/tmp` is in memory, so the kernel cannot drop its pages.
        let folder = "/var/tmp/tenon-log-\(getpid())-\(UInt64.random(in: 0..<UInt64.max))"
        try files.createDirectory(folder)
        defer { try? files.removeTree(folder) }
        var configuration = LogConfiguration()
        configuration.segmentBytes = 20 << 20
        let openLog = { [configuration] in
            try Log.open(fileSystem: files, directory: folder, configuration: configuration).log
        }
        let log = try openLog()
        // Only the first of these segments has a header.
        let segments = ["segment-0000", "segment-0001"]
        while try !files.exists(folder + "/segment-0002") { try #require(try log.prepareAhead()) }

        if afterRestart { _ = try openLog() }

        let size = configuration.segmentBytes
        for segment in segments {
            let path = folder + "/" + segment
            try #require(try files.open(path, .read).size() == size)
            #expect(try cachedBytes(ofFirst: size, in: path) < size / 16, "\(segment)")
        }
    }

    /// Direct I/O refuses the last two ranges.
    @Test(arguments: [4_096..<8_192, 8_192..<600 << 10, 4_096..<300_001, 5..<77])
    func `zeros replace cached bytes, and ordinary writes follow`(part: Range<Int>) throws {
        let path = "/var/tmp/tenon-zeros-\(getpid())-\(part.count)"
        let file = try files.open(path, .create)
        defer { try? files.remove(path) }
        var expected = [UInt8](repeating: 7, count: 400_000)
        try file.write(expected, at: 0)

        try file.writeZeros(part)
        try file.write([9], at: 1)

        expected.replaceSubrange(
            part.clamped(to: expected.indices), with: [UInt8](repeating: 0, count: part.count))
        expected[1] = 9
        let isEqual = try file.read(at: 0, count: 1 << 20) == expected
        #expect(isEqual)
    }

    /// Direct I/O refuses the last two ranges.
    @Test(arguments: [4_096..<8_192, 8_192..<3 << 20, 4_096..<1_300_001, 5..<77])
    func `uncached bytes replace cached ones`(part: Range<Int>) throws {
        let path = "/var/tmp/tenon-uncached-\(getpid())-\(part.count)"
        let file = try files.open(path, .create)
        defer { try? files.remove(path) }
        var expected = [UInt8](repeating: 7, count: 400_000)
        try file.write(expected, at: 0)
        let bytes = part.map { UInt8($0 % 251) }

        try file.writeUncached(bytes, at: part.lowerBound)

        expected.replaceSubrange(part.clamped(to: expected.indices), with: bytes)
        let isEqual = try file.read(at: 0, count: 4 << 20) == expected
        #expect(isEqual)
    }

    @Test(arguments: [1_000, 100_000])
    func `keeps only small records in the page cache`(bytes: Int) throws {
        let folder = "/var/tmp/tenon-log-\(getpid())-\(bytes)"
        try files.createDirectory(folder)
        defer { try? files.removeTree(folder) }
        var configuration = LogConfiguration()
        configuration.segmentBytes = 20 << 20
        let log = try Log.open(fileSystem: files, directory: folder, configuration: configuration)
            .log
        var random = SeededGenerator(seed: 1)
        for index in 1...UInt64(32) {
            let payload = (0..<bytes).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            let entry = Entry(
                index: LogIndex(index), term: Term(1), kind: .commands, payload: payload)
            try log.append([.entries(tablet: TabletID(2), replica: ReplicaID(1), entries: [entry])])
        }
        let cached = try cachedBytes(ofFirst: 128 << 10, in: folder + "/segment-0000")
        #expect((cached > 64 << 10) == (bytes == 1_000), "\(cached) B")
    }

    /// Returns how many of the first `count` bytes of a file are in the page cache.
    private func cachedBytes(ofFirst count: Int, in path: String) throws -> Int {
        let descriptor = unsafe open(path, O_RDONLY)
        try #require(descriptor >= 0)
        defer { close(descriptor) }
        let mapping = unsafe mmap(nil, count, PROT_READ, MAP_SHARED, descriptor, 0)
        defer { unsafe munmap(mapping, count) }
        let pageBytes = Int(getpagesize())
        var pages = [UInt8](repeating: 0, count: count / pageBytes)
        let result = unsafe mincore(mapping, count, &pages)
        try #require(result == 0)
        return pages.count { $0 & 1 == 1 } * pageBytes
    }
}
