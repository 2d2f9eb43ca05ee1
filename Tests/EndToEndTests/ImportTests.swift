import Foundation
import Testing

@Suite("Imports", .serialized, .clusterSlot, .hangLimit, .enabled(if: Binary.isThere))
struct ImportTests {
    /// Runs an import of `lines` from a file.
    private func run(
        _ lines: [[UInt8]], into cluster: TestCluster, _ arguments: String...
    ) async throws -> Binary.Result {
        let path = cluster.folder + "/input-\(UUID().uuidString)"
        try Data(lines.joined(separator: [10])).write(to: URL(fileURLWithPath: path))
        return try await Binary.run(
            Patience.added(to: ["import", path, "--format", "tsv"] + arguments),
            environment: cluster.environment)
    }

    @Test("A line that is no record ends it with the line's number, or is left out on request")
    func badLines() async throws {
        try await TestCluster.with { cluster in
            let malformed = ["a\t1", "no tab", "b\t2"].map { Array($0.utf8) }
            let first = try await run(malformed, into: cluster)
            #expect(first.exitCode == 2)
            #expect(first.errors.contains("line 2: no tab"), "\(first.errors)")
            #expect(first.errors.contains("--skip-lines") && !first.errors.contains("--skip-bad"))
            let skipped = try await run(malformed, into: cluster, "--skip-bad")
            #expect(skipped.exitCode == 0, "\(skipped.errors)")
            #expect(skipped.errors.contains("read 3 written 2 skipped 1 refused 0"))
            let onlyBad = try await run(
                [malformed[1]], into: cluster, "--skip-bad", "--dialect", "export")
            #expect(onlyBad.exitCode == 2 && onlyBad.errors.contains("no record is valid"))
            let notText = [Array("c\t3".utf8), Array("d\t".utf8) + [0xFF, 0xFE]]
            let second = try await run(notText, into: cluster)
            #expect(second.exitCode == 2)
            #expect(second.errors.contains("line 2: not UTF-8"), "\(second.errors)")
            #expect(try await cluster.tenon("get", "d").exitCode == 1)
        }
    }

    @Test("All records arrive while their tablet is split, and of equal keys the last line wins")
    func splitMeanwhile() async throws {
        try await TestCluster.with { cluster in
            let lines = (0..<60_000).map { Array("k\($0 % 50_000)\t\($0)".utf8) }
            async let imported = run(lines, into: cluster, "--in-flight", "2000")
            for border in ["k2", "k4"] {
                let split = try await cluster.tenon("tablet", "split", "default", "--at", border)
                #expect(split.exitCode == 0, "\(split.errors)")
            }
            let result = try await imported
            #expect(result.errors.contains("written 60000 skipped 0 refused 0"), "\(result.errors)")
            let exported = try await cluster.tenon("export", "--format", "tsv")
            #expect(exported.output.split(separator: "\n").count == 50_000)
            #expect(try await cluster.tenon("get", "k7").output.contains("50007"))
            #expect(try await cluster.tenon("get", "k49999").output.contains("49999"))
        }
    }

    @Test func `a scan says if its default limit hides keys`() async throws {
        try await TestCluster.with { cluster in
            let lines = (1_000..<2_000).map { Array("k\($0)\t1".utf8) }
            #expect(try await run(lines, into: cluster).exitCode == 0)
            for border in ["m", "t"] {
                try await cluster.succeed("tablet", "split", "default", "--at", border)
            }
            let whole = try await cluster.tenon("scan")
            #expect(whole.errors.isEmpty, "\(whole.errors)")
            try await cluster.succeed("put", "z", "1")
            let cut = try await cluster.tenon("scan")
            #expect(cut.exitCode == 0 && cut.output == whole.output)
            #expect(cut.errors.contains("more keys follow") && cut.errors.contains("--limit"))
            #expect(try await cluster.tenon("scan", "--limit", "1000").errors.isEmpty)
        }
    }

    @Test func `an import that ends after writes counts them and exits with 3`() async throws {
        try await TestCluster.with { cluster in
            let longKey = [UInt8](repeating: 0x6B, count: (64 << 10) + 1)
            let lines = [Array("a\t1".utf8), longKey + [9, 0x31], Array("c\t3".utf8)]
            let ended = try await run(lines, into: cluster)
            #expect(ended.exitCode == 3, "\(ended.errors)")
            #expect(ended.errors.contains("read 3 written 2 skipped 0 refused 1"))
            #expect(try await cluster.tenon("get", "c").exitCode == 0)
        }
    }

    @Test func `a missing keyspace is an error, also if bad lines are skipped`() async throws {
        try await TestCluster.with { cluster in
            let ended = try await run(
                [Array("a\t1".utf8)], into: cluster, "--skip-bad", "--keyspace", "typo")
            #expect(ended.exitCode == 2, "\(ended.errors)")
            #expect(ended.errors.contains("no keyspace \"typo\""), "\(ended.errors)")
        }
    }

    @Test("A key or a value over its bound is refused and nothing of it is written")
    func tooLarge() async throws {
        try await TestCluster.with { cluster in
            let longKey = [UInt8](repeating: 0x6B, count: 64 << 10)
            let longValue = [UInt8](repeating: 0x76, count: 4 << 20)
            let lines = [
                longKey + [0x6B, 9, 0x31], Array("v\t".utf8) + longValue + [0x76],
                longKey + [9] + longValue, Array("after\t1".utf8),
            ]
            let ended = try await run([lines[0]], into: cluster)
            #expect(ended.exitCode == 2)
            #expect(ended.errors.contains("tooLarge: line 1"), "\(ended.errors)")
            let skipped = try await run(lines, into: cluster, "--skip-bad")
            #expect(skipped.exitCode == 0, "\(skipped.errors)")
            // The largest of both fits into one of the smallest segments.
            #expect(skipped.errors.contains("read 4 written 2 skipped 0 refused 2"))
            let scanned = try await cluster.tenon("export", "--format", "tsv")
            #expect(scanned.output.split(separator: "\n").count == 2)
            let put = try await cluster.tenon(
                "put", "x", "-", input: String(decoding: longValue + [0x76], as: UTF8.self))
            #expect(put.exitCode == 2, "\(put.errors)")
        }
    }
}
