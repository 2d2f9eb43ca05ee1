import Foundation
import TenonClient
import TenonTestTraits
import Testing

/// Transactions over tablets, watches, expiry and locks on real nodes.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct CoordinationTests {
    /// Runs `body` on three tablets. The keys `!…` and `~…` are in different tablets.
    private func withKeys(nodes: Int = 3, _ body: (TestCluster, Keyspace) async throws -> Void)
        async throws
    {
        try await TestCluster.with(nodes: nodes, tablets: 3, options: [Patience.retention]) {
            cluster in
            try await withTenonClient(
                endpoints: cluster.endpoints.split(separator: ",").map(String.init),
                certificates: cluster.certificates, configuration: Patience.client
            ) { try await body(cluster, $0.keyspace("default")) }
        }
    }

    private func repeated(_ count: Int, _ body: @escaping @Sendable (Int) async throws -> Void)
        async throws
    {
        try await withThrowingDiscardingTaskGroup { group in
            for number in 0..<count { group.addTask { try await body(number) } }
        }
    }

    @Test func `256 writers of the same two keys all succeed, and none overdraws`() async throws {
        try await withKeys { cluster, keys in
            try await keys.put("!alice", "500")
            try await repeated(256) { _ in
                for _ in 0..<2 {
                    try await keys.transaction(then: [
                        .add(-1, to: "!alice", within: 0 ... .max), .add(1, to: "~bob"),
                    ])
                }
            }
            #expect(try await keys.getMany(["!alice", "~bob"]).map { $0?.text } == ["0", "500"])
            try await cluster.succeed("verify")
        }
    }

    @Test func `a counter keeps its first lifetime, and begins again after it`() async throws {
        try await withKeys(nodes: 1) { cluster, keys in
            let hour = Duration.seconds(3_600)
            try await keys.add(1, to: "!n", lifetime: .keep(orSet: hour))
            try await keys.transaction(
                then: ["!n", "~n"].map { .add(1, to: $0, lifetime: .keep(orSet: hour * 9)) })
            let kept = try #require(try await keys.getWithLifetime("!n"))
            #expect(kept.stored.text == "2" && (hour / 2...hour).contains(kept.expiresIn ?? .zero))
            #expect(try await keys.getWithLifetime("~n")?.expiresIn ?? .zero > hour)
            try await cluster.succeed("get", "!n", "--lifetime")
            try await keys.add(1, to: "!n", lifetime: .set(.milliseconds(1)))
            while try await keys.add(1, to: "!n", lifetime: .keep) > 1 { continue }
            #expect(try await keys.getWithLifetime("!n")?.expiresIn == nil)
        }
    }

    private struct Poor: Error {}

    @Test func `closures that read and write two tablets lose no update`() async throws {
        try await withKeys(nodes: 1) { _, keys in
            try await repeated(16) { _ in
                try await keys.transaction { tx in
                    let counts = try await tx.getMany(["!a", "~b"]).map {
                        Int($0?.text ?? "0") ?? 0
                    }
                    tx.put("!a", "\(counts[1] + 1)")
                    tx.put("~b", "\(counts[0] + 1)")
                }
            }
            await #expect(throws: Poor.self) {
                try await keys.transaction { tx in
                    tx.add(1, to: "!a")
                    #expect(try await tx.get("!a")?.text == "17")
                    throw Poor()
                }
            }
            let error = await #expect(throws: TenonError.self) {
                try await keys.transaction { tx in
                    tx.put("!a", try await tx.get("~b")?.text ?? "")
                    tx.add(-17, to: "~b", within: 0 ... .max)
                }
            }
            #expect(error?.kind == .conditionFailed)
            #expect(try await keys.getMany(["!a", "~b"]).map { $0?.text } == ["16", "16"])
        }
    }

    @Test func `a watch gets each change once and in order, through a kill, a split and a move`()
        async throws
    {
        try await withKeys { cluster, keys in
            let watch = try await keys.watch(prefix: "", inOrder: true)
            let writer = Task {
                for number in 1... {
                    let steps = ["!a", "!z", "~b"].map { TransactionStep.put($0, "\(number)") }
                    // The task of a write is not cancelled, so each outcome is known.
                    _ = try await Task { try await keys.transaction(then: steps) }.value
                    if Task.isCancelled { break }
                }
            }
            async let seen = follow(watch)
            try await cluster.restart(cluster.killLeader())
            try await cluster.succeed("tablet", "split", "default", "--at", "!m")
            try await cluster.cluster("add")
            try await cluster.succeed("node", "remove", "n1")
            writer.cancel()
            try await writer.value
            try await keys.put("~end", "")
            let (count, middle) = try await seen
            #expect(try await keys.get("!a")?.text == "\(count)")
            let resumed = try await keys.watch(
                prefix: "", after: WatchPosition(bytes: middle.bytes), inOrder: true)
            #expect(try await follow(resumed, after: 2).count == count)
        }
    }

    /// Checks that each event has one whole transaction with the next number. Returns the last
    /// number, and the position after number 2.
    private func follow(_ watch: Watch, after start: Int = 0) async throws
        -> (count: Int, middle: WatchPosition)
    {
        var (number, middle) = (start, watch.start)
        for try await event in watch {
            if event.changes.first?.key == "~end" { break }
            number += 1
            let expected = ["!a", "!z", "~b"].map { Change.put(key: $0, value: Bytes("\(number)")) }
            try #require(event.changes == expected)
            if number == 2 { middle = event.position }
        }
        return (number, middle)
    }

    @Test func `an expired value is a deletion for watches, histories and mirrors`() async throws {
        try await withKeys(nodes: 1) { cluster, keys in
            let first = try await keys.put("!a", "1")
            try await keys.put("~b", "2")
            let (items, changes) = try await keys.mirror(prefix: "")
            try await cluster.succeed("put", "!a", "brief", "--expires-in", "300ms")
            #expect(try await items.reduce(into: []) { $0.append($1.value.text) } == ["1", "2"])
            #expect(
                try await changes.prefix(2).reduce(into: []) { $0 += $1.changes }
                    == [.put(key: "!a", value: "brief"), .delete(key: "!a")])
            #expect(try await keys.history(of: "!a").map(\.bytes) == ["1", "brief", nil])
            let lines = try await cluster.tenon(
                "watch", "--key", "!a", "--after", "\(first)", "--limit", "2")
            #expect(
                lines.output.contains("\tput\t!a\tbrief\n") && lines.output.contains("\tdelete\t"))
        }
    }

    @Test func `a watch from before the history floor ends with an error`() async throws {
        try await withKeys(nodes: 1) { cluster, keys in
            try await cluster.succeed("keyspace", "alter", "default", "--retention", "1s")
            let version = try await keys.put("!a", "1")
            try await keys.put("!a", "2")
            #expect(await Eventually.holds { (try? await keys.get("!a", at: version)) == nil })
            let error = await #expect(throws: TenonError.self) {
                for try await _ in try await keys.watch(key: "!a", after: .init(after: version)) {
                    break
                }
            }
            #expect(error?.kind == .historyGone)
        }
    }

    @Test func `the holder of a lock is paused, another takes over, and the first cannot write`()
        async throws
    {
        try await withKeys { cluster, keys in
            let isRenewed = try await Eventually.holds(doublingSeconds: 2) {
                try await takeOverLock(leaseSeconds: $0, in: cluster, keys)
            }
            #expect(isRenewed)
        }
    }

    /// Returns false if the holder loses its lock even before the pause.
    private func takeOverLock(leaseSeconds: Int, in cluster: TestCluster, _ keys: Keyspace)
        async throws -> Bool
    {
        let file = "\(cluster.folder)/held-\(leaseSeconds)"
        let script = "echo $$ $TENON_LOCK_TOKEN $TENON_LOCK_VALUE > \(file); exec sleep 600"
        let holder = try RunningProcess(
            [
                "lock", "!lock", "--lease", "\(leaseSeconds)s", "--timeout", "\(Patience.seconds)s",
                "--", "sh", "-c", script,
            ], environment: cluster.environment)
        defer { holder.kill() }
        var words: [String] = []
        let isDecided = await Eventually.holds {
            let text = try? String(contentsOfFile: file, encoding: .utf8)
            words = (text ?? "").split(whereSeparator: \.isWhitespace).map(String.init)
            return words.count == 3 || !holder.isRunning
        }
        try #require(isDecided)
        func expectEarlyLoss() async {
            let early = await holder.finish()
            #expect(early.errors.contains("lockLost"), "\(early.errors)")
        }
        // The lease counts from the request, so it can end before the job begins.
        guard words.count == 3 else {
            await expectEarlyLoss()
            return false
        }
        // The holder renews its lock for longer than the lease.
        do {
            try await keys.withLock("!lock", waitingAtMost: .seconds(leaseSeconds + 1)) { _ in }
            await expectEarlyLoss()
            return false
        } catch let error as TenonError {
            #expect(error.kind == .conflict)
        }
        let (process, job) = (holder.pid, try #require(pid_t(words[0])))
        kill(process, SIGSTOP)
        defer { kill(process, SIGCONT) }
        try await keys.withLock("!lock", lease: Patience.time) { [words] lock in
            #expect(lock.token.rawValue > UInt64(words[1]) ?? .max)
            let late = try await keys.transaction(
                if: [.key("!lock", .value(words[2]))], then: [.put("~report", "first")])
            let own = try await keys.transaction(
                if: [lock.condition], then: [.put("~report", "second")])
            #expect(!late.succeeded && own.succeeded)
        }
        #expect(await Eventually.holds { kill(job, 0) != 0 }, "the job outlives the lease")
        kill(process, SIGCONT)
        let first = await holder.finish()
        #expect(first.exitCode == 3 && first.errors.contains("lockLost"), "\(first.errors)")
        #expect(
            try await keys.getMany(["!lock", "~report"]).map { $0?.text } == [nil, "second"])
        return true
    }
}
