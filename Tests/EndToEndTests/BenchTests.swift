import Foundation
import TenonTestTraits
import Testing

@Suite("Benchmarks", .serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct BenchTests {
    @Test func `a benchmark stores its keys again if their values have another size`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            for size in ["100", "1000"] {
                let run = try await cluster.tenon(
                    "bench", "--workload", "get", "--value-size", size, "--keys", "100",
                    "--clients", "4", "--client-threads", "3", "--seconds", "0.2", "--keep-keys")
                #expect(run.exitCode == 0, "\(run.output)\(run.errors)")
            }
            let misspelt = try await cluster.failure(
                "bench", "--workload", "put", "--keyspace", "absent", "--seconds", "0.2")
            #expect(misspelt.contains("absent"))
        }
    }

    @Test func `a benchmark changes no other key, and leaves none of its own`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            try await cluster.succeed("put", "sh/0000000000000000", "100")
            let bench = ["bench", "--key-prefix", "sh/", "--keys", "20", "--clients", "2"]
            for workload in ["get", "put", "transfer", "conditional-put", "closure", "payment"] {
                let run = try await cluster.tenon(
                    arguments: bench + ["--workload", workload, "--seconds", "0.1"])
                #expect(run.exitCode == 0, "\(run.output)\(run.errors)")
            }
            let jobs = try await cluster.tenon(
                "bench", "--workload", "job", "--clients", "2", "--seconds", "0.1")
            #expect(jobs.exitCode == 0, "\(jobs.output)\(jobs.errors)")
            let lasting = try await cluster.tenon(
                arguments: bench + ["--workload", "put", "--seconds", "0.1", "--keep-keys"])
            #expect(lasting.exitCode == 2 && lasting.errors.contains("without keys"))
            #expect(try await cluster.succeed("scan") == "sh/0000000000000000\t100\n")

            try await cluster.succeed("keyspace", "ttl", "default", "1h")
            let expiring = try await cluster.tenon(
                arguments: bench + ["--workload", "get", "--seconds", "0.1"])
            #expect(expiring.exitCode == 2 && expiring.errors.contains("default TTL"))
        }
    }

    @Test func `gets fill the gaps that earlier puts have left`() async throws {
        try await TestCluster.with(nodes: 1) { cluster in
            let bench = [
                "bench", "--keys", "1100", "--clients", "1", "--seconds", "0.1", "--keep-keys",
            ]
            #expect(
                try await cluster.tenon(arguments: bench + ["--workload", "get"]).exitCode == 0)
            // This is the state after puts that have missed key 1, which the sample omits.
            #expect(try await cluster.tenon("delete", "5692161d100b05e5").exitCode == 0)
            try await cluster.succeed("put", "tenon-bench", "")
            #expect(
                try await cluster.tenon(arguments: bench + ["--workload", "get"]).exitCode == 0)
            #expect(try await cluster.succeed("scan", "--count") == "1101\n")
        }
    }

    @Test func `nodes with I/O threads keep every value of clients on several threads`()
        async throws
    {
        try await TestCluster.with(options: ["io-threads=2"]) { cluster in
            let run = try await cluster.tenon(
                "bench", "--workload", "mixed", "--value-size", "70000", "--keys", "20",
                "--clients", "4", "--client-threads", "2", "--connections", "3", "--seconds", "0.2",
                "--json")
            #expect(run.exitCode == 0, "\(run.output)\(run.errors)")
            #expect(run.output.contains(#""clientThreads":2,"#))
            #expect(run.output.contains(#""connections":3,"#))
        }
    }

    @Test func `an aging workload finds exactly its live records, also after an earlier run`()
        async throws
    {
        try await TestCluster.with(nodes: 1) { cluster in
            let runs = [
                ("queue", 9), ("queue", 2), ("sessions", 3), ("window", 3), ("daily-set", 6),
            ]
            for (workload, history) in runs {
                let run = try await cluster.tenon(
                    "bench", "--workload", workload, "--keys", "241", "--history", "\(history)",
                    "--clients", "2", "--client-threads", "2", "--rest", "10ms", "--json",
                    "--keep-keys")
                #expect(run.exitCode == 0, "\(run.output)\(run.errors)")
                #expect(run.output.contains(#""verified":true"#))
            }
        }
    }

    @Test func `rare transfers keep the sum, and their rate counts the whole run`() async throws {
        struct Report: Decodable {
            let seconds: Double
            let sumChange: Int
        }
        try await TestCluster.with(nodes: 1) { cluster in
            let run = try await cluster.tenon(
                "bench", "--workload", "transfer", "--keys", "600", "--clients", "1", "--rate", "4",
                "--seconds", "0.25", "--json")
            let report = try JSONDecoder().decode(Report.self, from: Data(run.output.utf8))
            #expect(report.seconds >= 0.25)
            #expect(report.sumChange == 0)
        }
    }
}
