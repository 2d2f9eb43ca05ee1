import TenonSimulator
import Testing

@testable import TenonClient
@testable import TenonMemory

@Suite(.serialized) struct MemoryFaultTests {
    /// Adds 1 for 40 times, and returns the places of the calls with an unknown outcome.
    private func unknownAdditions(_ tenon: TenonClient) async throws -> [Int] {
        var unknown: [Int] = []
        for place in 0..<40 {
            do {
                try await tenon.keyspace("default").add(1, to: "counter")
            } catch let error as TenonError where error.outcome == .unknown {
                unknown.append(place)
            }
        }
        return unknown
    }

    @Test func `a lost answer is repeated or unknown, and its write runs once`() async throws {
        try await withMemoryTenon(seed: 7, faults: [.loseAnswers]) { tenon, cluster in
            let unknown = try await unknownAdditions(tenon)
            #expect(!unknown.isEmpty)
            #expect(cluster.count(of: .loseAnswers) > unknown.count)
            #expect(try await tenon.keyspace("default").get("counter")?.text == "40")
        }
    }

    @Test func `no fault happens while faults are suspended`() async throws {
        try await withMemoryTenon(seed: 7, faults: [.loseAnswers, .loseLeader]) { tenon, cluster in
            let calm = try await cluster.withoutFaults { try await unknownAdditions(tenon) }
            #expect(calm.isEmpty)
            #expect(cluster.count(of: .loseAnswers) + cluster.count(of: .loseLeader) == 0)
            let later = try await unknownAdditions(tenon)
            #expect(!later.isEmpty)
        }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a leader dies, another takes over, and each write runs once`(seed: UInt64) async throws {
        try await withMemoryTenon(seed: seed, faults: [.loseLeader]) { tenon, cluster in
            let leader = try await cluster.inspect { $0.leader() }
            var writes = 0
            while cluster.count(of: .loseLeader) == 0, writes < 4 {
                try await tenon.keyspace("default").add(1, to: "counter")
                writes += 1
            }
            #expect(try await cluster.inspect { $0.leader() } != leader)
            #expect(try await cluster.inspect { $0.startCount } == 4)
            #expect(try await tenon.keyspace("default").get("counter")?.text == "\(writes)")
        }
    }

    @Test func `the client is told to rerun some closures, but never twice in a row`() async throws
    {
        try await withMemoryTenon(faults: [.rerunClosures]) { tenon, cluster in
            let rerunsClosure = try #require(tenon.configuration.rerunsClosure)
            let reruns = (0..<20).map { _ in rerunsClosure() }
            #expect(reruns[0] || reruns[1])
            #expect(!zip(reruns, reruns.dropFirst()).contains { $0 && $1 })
            #expect(reruns.count { $0 } == cluster.count(of: .rerunClosures))
        }
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `concurrent transfers over tablets keep their sum under all faults`(seed: UInt64)
        async throws
    {
        try await withMemoryTenon(
            seed: seed, faults: [.rerunClosures, .loseAnswers, .loseLeader], splitAt: ["m"]
        ) { tenon, cluster in
            let accounts = tenon.keyspace("default")
            try await withThrowingDiscardingTaskGroup { group in
                for payer in 0..<3 {
                    group.addTask {
                        for number in 0..<4 { try await pay("\(payer)/\(number)", in: accounts) }
                    }
                }
            }
            let balances = try await accounts.getMany(["alice", "zoe"])
            #expect(balances.map { $0?.text } == ["-12", "12"])
            #expect(cluster.count(of: .loseLeader) > 0 && cluster.count(of: .loseAnswers) > 0)
        }
    }

    private func pay(_ payment: String, in accounts: Keyspace) async throws {
        while true {
            do {
                return try await accounts.transaction { tx in
                    guard try await tx.get("paid/\(payment)") == nil else { return }
                    tx.put("paid/\(payment)", "")
                    tx.add(-1, to: "alice")
                    tx.add(1, to: "zoe")
                }
            } catch let error as TenonError where error.outcome == .unknown {
                continue
            }
        }
    }
}
