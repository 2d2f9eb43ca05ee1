import ArgumentParser
import Foundation
import TenonTestTraits
import Testing

@testable import TenonDataCommands
@testable import TenonLocalCluster
@testable import TenonTerminal
@testable import tenon

@Suite(.waits) struct BenchClusterTests {
    private let parent = NSTemporaryDirectory() + "tenon-bench-\(UUID().uuidString)"

    private func bench() throws -> Bench {
        try Bench.parse(["--workload", "put", "--dir", parent, "--allow-volatile"])
    }

    @Test func `the nodes of a benchmark accept a file system in memory like the command`() throws {
        #expect(try bench().request(nodes: 1).serveOptions == ["--allow-volatile"])
    }

    @Test(arguments: [Exit.negative, Exit.notApplied])
    func `the folder of a benchmark stays only after a wrong value`(exit: ExitCode) async throws {
        defer { try? FileManager.default.removeItem(atPath: parent) }
        let command = try bench()
        await #expect(throws: exit) {
            try await command.withFolder { folder in
                try LocalFile.makeFolder(folder)
                throw exit
            }
        }
        let folders = try FileManager.default.contentsOfDirectory(atPath: parent)
        #expect(folders.isEmpty == (exit != Exit.negative))
    }
}
