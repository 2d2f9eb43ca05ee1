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

@Suite(.waits) struct LogThreadTests {
    @Test(.timeLimit(.minutes(10)))
    func `the reserve is zeroed although work arrives without a pause`() async throws {
        let (files, folder) = (PosixFileSystem(), "/var/tmp/tenon-log-thread-\(getpid())")
        defer { try? files.removeTree(folder) }
        var configuration = LogConfiguration()
        (configuration.segmentBytes, configuration.segmentsReserved) = (64 << 10, 5)
        (configuration.batchBytesMax, configuration.batchRecordsMax) = (4_096, 4)
        let thread = LogThread(
            log: try Log.open(fileSystem: files, directory: folder, configuration: configuration)
                .log)
        thread.start()
        defer { thread.stop() }
        thread.beginZeroing()

        let loop = MultiThreadedEventLoopGroup.singleton.any()
        while try !files.exists(folder + "/segment-0004") {
            try Task.checkCancellation()
            let result = loop.makePromise(of: LogResult.self)
            thread.perform(.seal, then: loop) { result.succeed($0) }
            try #require(try await result.futureResult.get().failure == nil)
        }
        #expect(try files.open(folder + "/segment-0003", .read).size() == 64 << 10)
    }
}
