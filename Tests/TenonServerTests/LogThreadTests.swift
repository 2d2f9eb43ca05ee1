import Glibc
import NIOCore
import NIOPosix
import TenonCore
import TenonLog
import TenonNode
import TenonNodeLoop
import TenonTestTraits
import Testing

@testable import TenonServer

@Suite(.waits, .timeLimit(.minutes(10))) struct LogThreadTests {
    private let files = PosixFileSystem()

    private func startThread(in folder: String) throws -> LogThread {
        var configuration = LogConfiguration()
        (configuration.segmentBytes, configuration.segmentsReserved) = (64 << 10, 5)
        (configuration.batchBytesMax, configuration.batchRecordsMax) = (4_096, 4)
        let thread = LogThread(
            log: try Log.open(fileSystem: files, directory: folder, configuration: configuration)
                .log)
        thread.start()
        return thread
    }

    private func perform(_ work: LogWork, on thread: LogThread) async throws -> LogResult {
        try Task.checkCancellation()
        let loop = MultiThreadedEventLoopGroup.singleton.any()
        let promise = loop.makePromise(of: LogResult.self)
        thread.perform(work, then: loop) { promise.succeed($0) }
        let result = try await promise.futureResult.get()
        try #require(result.failure == nil)
        return result
    }

    @Test func `the reserve is zeroed although work arrives without a pause`() async throws {
        let folder = "/var/tmp/tenon-log-thread-\(getpid())"
        defer { try? files.removeTree(folder) }
        let thread = try startThread(in: folder)
        defer { thread.stop() }
        thread.beginZeroing()
        while try !files.exists(folder + "/segment-0004") {
            _ = try await perform(.seal, on: thread)
        }
        #expect(try files.open(folder + "/segment-0003", .read).size() == 64 << 10)
    }

    @Test func `a batch gets its seal without an order`() async throws {
        let folder = "/var/tmp/tenon-log-seal-\(getpid())"
        defer { try? files.removeTree(folder) }
        let thread = try startThread(in: folder)
        defer { thread.stop() }
        let work = LogWork.append([.metadata(key: 1, value: "a")])
        var last = try await perform(work, on: thread).status.lastBatch
        // A slow machine needs a longer pause. Without a seal, each batch follows the one before.
        for milliseconds in [50, 500, 5_000] as [Int64] {
            try await MultiThreadedEventLoopGroup.singleton.any()
                .scheduleTask(in: .milliseconds(milliseconds)) {}.futureResult.get()
            let next = try await perform(work, on: thread).status.lastBatch
            if next == last + 2 { return }
            last = next
        }
        Issue.record("the log has no seal after batch \(last - 1)")
    }
}
