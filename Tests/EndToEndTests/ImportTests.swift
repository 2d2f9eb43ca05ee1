import Foundation
import TenonTestTraits
import Testing

@Suite("Imports", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct ImportTests {
    /// Runs an import of `lines` from a file.
    private func run(
        _ lines: [[UInt8]], into cluster: TestCluster, _ arguments: String...
    ) async throws -> Binary.Result {
        let path = cluster.folder + "/input-\(UUID().uuidString)"
        try Data(lines.flatMap { $0 + [10] }).write(to: URL(fileURLWithPath: path))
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

    @Test("All records arrive while their tablet is split, and the last of equal keys can win")
    func splitMeanwhile() async throws {
        try await TestCluster.with { cluster in
            let lines = (0..<60_000).map { Array("k\($0 % 50_000)\t\($0)".utf8) }
            async let imported = run(
                lines, into: cluster, "--in-flight", "2000", "--accept", "repeated-keys",
                "--replace")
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

    @Test func `a scan prints all keys, also as JSON`() async throws {
        struct Page: Decodable {
            struct Item: Decodable { let key: String }
            let items: [Item]
            let page: String?
        }
        try await TestCluster.with(nodes: 1) { cluster in
            let lines = (1_000..<3_100).map { "k\($0)\t1" }
            #expect(try await run(lines.map { Array($0.utf8) }, into: cluster).exitCode == 0)
            for border in ["a", "k25", "t"] {
                try await cluster.succeed("tablet", "split", "default", "--at", border)
            }
            #expect(try await cluster.succeed("scan") == lines.map { $0 + "\n" }.joined())
            func page(_ text: String) throws -> Page {
                try JSONDecoder().decode(Page.self, from: Data(text.utf8))
            }
            let whole = try page(await cluster.succeed("scan", "--json"))
            #expect(whole.items.map(\.key) == (1_000..<3_100).map { "k\($0)" } && whole.page == nil)
            #expect(
                try page(await cluster.succeed("scan", "--json", "--prefix", "x")).items.isEmpty)
            #expect(try page(await cluster.succeed("scan", "--json", "--limit", "5")).page != nil)
        }
    }

    @Test func `a file is checked before the first write, and a stream stops at its doubt`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            let good = (100..<300).map { "k\($0)\t1" }
            let ends = [
                "k100\t2": "--accept repeated-keys", "z\tx\\ny": "--dialect export",
                "z\t1\texpiresAt=2001-01-01T00:00:00Z": "--accept expired",
            ]
            for (end, option) in ends {
                let lines = (good + [end]).map { Array($0.utf8) }
                let ended = try await run(lines, into: cluster, "--in-flight", "8")
                #expect(ended.exitCode == 2 && ended.errors.contains(option), "\(ended.errors)")
                #expect(try await cluster.succeed("scan", "--count") == "0\n")
            }
            let stream = try await cluster.tenon(
                "import", "-", "--in-flight", "8",
                input: (good + ["k100\t2", "z\t1\n"]).joined(separator: "\n"))
            #expect(stream.exitCode == 3 && stream.errors.contains("line 201"), "\(stream.errors)")
            #expect(try await cluster.succeed("get", "k100") == "1\n")
            #expect(try await cluster.tenon("get", "z").exitCode == 1)
        }
    }

    @Test func `an import replaces another value only on request`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed("tablet", "split", "default", "--at", "c")
            try await cluster.succeed("put", "b", "newer")
            let text = "a\t1\nb\t2\nc\t3\texpiresAt=2100-01-01T00:00:00Z\n"
            let lines = text.split(separator: "\n").map { Array($0.utf8) }
            let file = try await run(lines, into: cluster)
            #expect(file.exitCode == 2 && file.errors.contains("--replace"), "\(file.errors)")
            #expect(try await cluster.succeed("scan") == "b\tnewer\n")
            let stream = try await cluster.tenon("import", "-", input: "a\t1\nb\t2\n")
            #expect(stream.exitCode == 2 && stream.errors.contains("line 2"), "\(stream.errors)")

            let absent = try await run(lines, into: cluster, "--if-absent")
            #expect(
                absent.errors.contains("written 2 skipped 0 refused 0 kept 1"), "\(absent.errors)")
            #expect(try await cluster.succeed("scan") == "a\t1\nb\tnewer\nc\t3\n")
            #expect(try await cluster.tenon("get", "c", "--ttl").errors.contains("expires in"))

            #expect(try await run(lines, into: cluster, "--replace").exitCode == 0)
            #expect(try await cluster.succeed("get", "b") == "2\n")
            // A repetition finds only equal values, and gives the permanent one no TTL.
            try await cluster.succeed("put", "c", "3")
            #expect(try await run(lines, into: cluster).errors.contains("written 3 skipped 0"))
            #expect(try await !cluster.tenon("get", "c", "--ttl").errors.contains("expires in"))
        }
    }

    @Test func `a stream continues after a record that has just expired`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let end = Date(timeIntervalSinceNow: -2).formatted(.iso8601)
            let text = "a\t1\nb\t2\texpiresAt=\(end)\nc\t3\n"
            let ended = try await cluster.tenon("import", "-", input: text)
            #expect(ended.exitCode == 0, "\(ended.errors)")
            #expect(try await cluster.succeed("get", "c") == "3\n")
        }
    }

    @Test func `stored values that exceed one read are all compared`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let value = [UInt8](repeating: 0x76, count: 3 << 19)
            let large = ["b", "c", "d"].map { Array("\($0)\t".utf8) + value }
            #expect(try await run(large, into: cluster).exitCode == 0)
            let small = ["e", "d", "a", "c", "b"].map { Array("\($0)\t1".utf8) }
            let refused = try await run(small, into: cluster)
            #expect(refused.errors.contains("line 2: the key"), "\(refused.errors)")
            let kept = try await run(small, into: cluster, "--if-absent")
            #expect(kept.errors.contains("written 2 skipped 0 refused 0 kept 3"), "\(kept.errors)")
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
            #expect(ended.errors.contains("line 1: the key has over"), "\(ended.errors)")
            let skipped = try await run(lines, into: cluster, "--skip-bad")
            #expect(skipped.exitCode == 0, "\(skipped.errors)")
            // The largest of both fits into one of the smallest segments.
            #expect(skipped.errors.contains("read 4 written 2 skipped 2 refused 0"))
            let scanned = try await cluster.tenon("export", "--format", "tsv")
            #expect(scanned.output.split(separator: "\n").count == 2)
            let put = try await cluster.tenon(
                "put", "x", "-", input: String(decoding: longValue + [0x76], as: UTF8.self))
            #expect(put.exitCode == 2, "\(put.errors)")
        }
    }
}
