import Glibc
import TenonCore
import TenonLog
import Testing

@testable import TenonServer

@Suite("A log on a disk of this machine")
struct LogCacheTests {
    private let files = PosixFileSystem()

    @Test func `keeps the zeros of its reserve out of the page cache`() throws {
        // On many systems, `/tmp` is in memory, so the kernel cannot drop its pages.
        let folder = "/var/tmp/tenon-log-\(getpid())-\(UInt64.random(in: 0..<UInt64.max))"
        try files.createDirectory(folder)
        defer { try? files.removeTree(folder) }
        let configuration = LogConfiguration()
        let log = try Log.open(
            fileSystem: files, directory: folder, configuration: configuration
        ).log
        let zeroedBytes = 32 * configuration.zeroingStepBytes
        for _ in 0..<32 { try #require(try log.prepareAhead()) }

        let segment = folder + "/segment-0000"
        try #require(try files.open(segment, .read).size() >= zeroedBytes)
        #expect(try cachedBytes(ofFirst: zeroedBytes, in: segment) < zeroedBytes / 8)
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
