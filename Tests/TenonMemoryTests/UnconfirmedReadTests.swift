import TenonCore
import TenonSimulator
import Testing

@testable import TenonMemory

/// Closures read without a quorum round, and stay strictly serializable (Rule S18).
@Suite(.serialized) struct UnconfirmedReadTests {
    struct Refused: Error {}

    /// Three nodes, which a test controls from the thread of their client.
    struct Rig {
        let keys: Keyspace
        let nodes: SimulatedCluster
        let leader: Int

        /// Runs `body` while the leader hears no follower.
        func withoutQuorum<Result>(_ body: () async throws -> Result) async rethrows -> Result {
            nodes.isolate(leader, fromClients: false)
            defer { nodes.heal() }
            return try await body()
        }

        /// Cuts the leader off, and writes values through its successor, unknown to the client.
        func writeBehindLeader(_ values: KeyValuePairs<String, String>) throws {
            nodes.isolate(leader, fromClients: false)
            for (key, value) in values { try #require(nodes.put(Bytes(key), Bytes(value)) != nil) }
        }
    }

    private func withRig(_ body: (Rig) async throws -> Void) async throws {
        try await withMemoryTenon(faults: [.loseLeader]) { tenon, cluster in
            try await cluster.withoutFaults {
                let keys = tenon.keyspace("default")
                let nodes = try #require(cluster.world.switchboard).cluster
                try await keys.put("a", "old")
                _ = try await keys.get("a")
                try await body(Rig(keys: keys, nodes: nodes, leader: try #require(nodes.leader())))
            }
        }
    }

    @Test func `reads that the commit checks need no follower`() async throws {
        try await withRig { rig in
            let start = rig.keys.now
            try await rig.keys.transaction { tx in
                try await rig.withoutQuorum {
                    _ = try await tx.getMany(["a", "b"])
                    _ = try await tx.get("c")
                    _ = try await tx.scan(prefix: "d")
                }
                // Each request takes a millisecond of virtual time, and an election far longer.
                #expect(rig.keys.now.since(start) < .milliseconds(20))
                tx.put("a", "new")
            }
            #expect(try await rig.keys.get("a")?.text == "new")
        }
    }

    @Test func `a closure with one read runs once, and sees the newest value`() async throws {
        try await withRig { rig in
            try rig.writeBehindLeader(["a": "new"])
            var seen: [String?] = []
            try await rig.keys.transaction { seen.append(try await $0.get("a")?.text) }
            #expect(seen == ["new"])
        }
    }

    @Test func `a client that knows no leader confirms its reads`() async throws {
        try await withRig { rig in
            try rig.writeBehindLeader(["a": "new"])
            rig.nodes.run(for: .seconds(1))
            // The former leader names no successor, and the call ends before its next attempt.
            _ = try? await rig.keys.get("a", timeout: .microseconds(1_500))
            var seen: [String?] = []
            try await rig.keys.transaction { tx in
                seen.append(try await tx.getMany(["a", "b"])[0]?.text)
            }
            #expect(seen == ["new"])
        }
    }

    enum Ending: CaseIterable { case writes, returns, throwsOwnError, throwsLockLost }

    @Test(arguments: Ending.allCases)
    func `a former leader costs one run, however the closure ends`(ending: Ending) async throws {
        try await withRig { rig in
            try rig.writeBehindLeader(["a": "new", "b": "new"])
            var seen: [[String?]] = []
            try await rig.keys.transaction { tx in
                seen.append(try await tx.getMany(["a", "b"]).map { $0?.text })
                guard seen.last != ["new", "new"] else { return }
                switch ending {
                case .writes: tx.put("c", "from old values")
                case .returns: return
                case .throwsOwnError: throw Refused()
                case .throwsLockLost: throw TenonError(.lockLost, .notApplied, "no job")
                }
            }
            #expect(seen == [["old", nil], ["new", "new"]])
            #expect(try await rig.keys.get("c") == nil)
        }
    }

    @Test func `a key that the scan of a former leader lacks causes another run`() async throws {
        try await withRig { rig in
            var counts: [Int] = []
            try await rig.keys.transaction { tx in
                _ = try await tx.get("a")
                if counts.isEmpty { try rig.writeBehindLeader(["card/1": ""]) }
                counts.append(try await tx.scan(prefix: "card/").count)
                tx.put("cards", "\(counts[counts.count - 1])")
            }
            let written = try await rig.keys.get("cards")?.text
            #expect(counts == [0, 1] && written == "1")
        }
    }

    /// Repeats a payment whose receipt a former leader lacks. Returns nil if the call fails.
    private func repeatedPayment() async throws -> Int? {
        var result: Int?
        try await withRig { rig in
            _ = try await rig.keys.transaction(once: "model", request: 1) { _ in 7 }
            let receipt = try #require(try await rig.keys.get("model")?.text)
            try rig.writeBehindLeader(["payment": receipt])
            result = try? await rig.keys.transaction(once: "payment", request: 1) { _ -> Int in
                throw Refused()
            }
        }
        return result
    }

    @Test func `a repeated payment finds the receipt that a former leader lacks`() async throws {
        #expect(try await repeatedPayment() == 7)
    }

    #if PLANTED_FAULTS
        @Test func `the planted trust in a former leader refuses a paid payment`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .unconfirmedReadTrusted
                let result = try await UnconfirmedReadTests().repeatedPayment()
                precondition(result == nil, "the planted fault has no effect")
            }
        }
    #endif
}
