import TenonCore
import TenonMemory
import Testing

@Suite(.serialized) struct QueueTests {
    struct Broken: Error {}

    let queue = TenonQueue<Int>("jobs", attemptsMax: 2, retryPause: .zero)

    func fill(_ keys: Keyspace, with numbers: Range<Int>) async throws {
        try await keys.transaction { tx in
            for number in numbers { try tx.enqueue(number, in: queue) }
        }
    }

    /// Consumes in the background, and returns the first `count` reports of the handlers.
    func reports<Report: Sendable>(
        _ count: Int, of keys: Keyspace, consumers: Int = 1, lease: Duration = .seconds(600),
        attemptsMax: Int = 2,
        _ handler: @escaping @Sendable (TenonQueue<Int>.Job, (Report) -> Void) async throws -> Void
    ) async -> [Report] {
        let queue = TenonQueue<Int>(queue.name, attemptsMax: attemptsMax, retryPause: .zero)
        let (stream, sink) = AsyncStream.makeStream(of: Report.self)
        return await withTaskGroup { group in
            for _ in 0..<consumers {
                group.addTask {
                    try? await keys.consume(queue, workers: consumers, lease: lease) { job in
                        try await handler(job) { sink.yield($0) }
                    }
                    sink.finish()
                }
            }
            defer { group.cancelAll() }
            return await stream.prefix(count).reduce(into: []) { $0.append($1) }
        }
    }

    @Test func `a single worker gets the messages in order, also later ones`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 0..<70)
            let seen: [Int] = await reports(73, of: keys) { job, report in
                if job.message == 69 { try await fill(keys, with: 70..<73) }
                report(job.message)
            }
            #expect(seen == Array(0..<73))
        }
    }

    @Test func `rival consumers finish each job once`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 0..<60)
            let seen: [Int] = await reports(60, of: keys, consumers: 3) { job, report in
                try await keys.transaction { tx in
                    try await tx.finish(job)
                    tx.adjust("sum", by: Int64(job.message))
                }
                report(job.message)
            }
            #expect(seen.sorted() == Array(0..<60))
            #expect(try await keys.page(ScanRange(), limit: 9).items.map(\.value.text) == ["1770"])
        }
    }

    @Test func `a failing job is kept with its reason, and is tried again under its ID`()
        async throws
    {
        try await withKeys { keys in
            try await fill(keys, with: 7..<8)
            let ids = Locked<Set<String>>([])
            let failing = Task {
                try await keys.consume(queue) { job in
                    ids.withLock { _ = $0.insert(job.id) }
                    throw Broken()
                }
            }
            _ = try await keys.watch(queue.failed, after: WatchPosition(after: .zero)).first { _ in
                true
            }
            failing.cancel()
            #expect(await failure { try await failing.value }?.kind == .cancelled)
            let failed = try await keys.failedJobs(of: queue)
            #expect(failed.map(\.json) == ["7"] && failed.map(\.reason) == ["Broken()"])
            for _ in 0..<2 { try await keys.retry(failed[0], in: queue) }
            #expect(try await keys.page(ScanRange(), limit: 9).items.count == 1)
            let jobs: [TenonQueue<Int>.Job] = await reports(1, of: keys) { $1($0) }
            #expect(jobs.map { [$0.message, $0.attempt] } == [[7, 1]])
            #expect(Set(jobs.map(\.id)) == ids.withLock { $0 })
        }
    }

    @Test func `all failed jobs are listed, unless the call has a limit`() async throws {
        try await withKeys { keys in
            let count = Keyspace.pageLimit + 1
            try await keys.putMany(
                (0..<count).map { (key: TupleKey(queue.name, "failed", $0, "why"), value: "\($0)") }
            )
            #expect(try await keys.failedJobs(of: queue).count == count)
            #expect(try await keys.failedJobs(of: queue, limit: 2).map(\.json) == ["0", "1"])
        }
    }

    @Test func `a job goes to another worker when its lease ends`() async throws {
        try await withMemoryTenon { tenon, cluster in
            let keys = tenon.keyspace("default")
            try await fill(keys, with: 7..<8)
            typealias Job = TenonQueue<Int>.Job
            let rules = QueueRules(
                keys: QueueKeys(name: queue.name), attemptsMax: 2, retryPause: .zero,
                lease: .seconds(600))
            let desk = QueueDesk(of: rules, in: keys)
            let abandoned = try await desk.claim(limit: 1, after: nil, blocks: false).jobs
            try await cluster.advanceTime(by: .seconds(601))
            let jobs: [Job] = await reports(1, of: keys) { job, report in
                let isHeld = try await desk.extend(abandoned[0].key)
                #expect(!isHeld)
                report(job)
            }
            #expect(jobs.map(\.attempt) == [2] && jobs.map(\.id) == abandoned.map(\.id))
        }
    }

    @Test func `a stopped worker returns its job at once, with its attempt`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 7..<8)
            typealias Job = TenonQueue<Int>.Job
            let stopped: [Job] = await reports(1, of: keys, attemptsMax: 1) { job, report in
                report(job)
                for await _ in AsyncStream(Int.self, { _ in }) {}
                throw CancellationError()
            }
            let returned = try await keys.page(queue.leased, limit: 9).items
            try #require(try returned.map { try TupleKey(bytes: $0.key).parts[2] } == [.integer(0)])
            let jobs: [Job] = await reports(1, of: keys, attemptsMax: 1) { job, report in
                let stale = await failure {
                    try await keys.transaction { try await $0.finish(stopped[0]) }
                }
                #expect(stale?.kind == .lockLost)
                report(job)
            }
            #expect(jobs.map(\.attempt) == [1] && jobs.map(\.id) == stopped.map(\.id))
        }
    }

    @Test func `a message waits for its due time, and holds no other one back`() async throws {
        try await withMemoryTenon { tenon, cluster in
            let keys = tenon.keyspace("default")
            try await keys.transaction { tx in
                try await tx.enqueue(3, in: queue, after: .seconds(7_200))
                try await tx.enqueue(2, in: queue, after: .seconds(3_600))
                try tx.enqueue(1, in: queue)
            }
            #expect(await reports(1, of: keys) { $1($0.message) } == [1])
            #expect(try await keys.page(queue.scheduled, limit: 9).values(as: Int.self) == [2, 3])
            try await cluster.advanceTime(by: .seconds(3_601))
            #expect(await reports(1, of: keys) { $1([$0.message, $0.attempt]) } == [[2, 1]])
            #expect(try await keys.page(ScanRange(), limit: 9).values(as: Int.self) == [3])
        }
    }

    @Test func `a running handler renews its lease`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 7..<8)
            let renewals = TupleKey(queue.name, "renewed").prefixRange
            let seen: [Int] = await reports(1, of: keys, lease: .milliseconds(90)) { job, report in
                _ = try await keys.watch(renewals, after: WatchPosition(after: .zero))
                    .first { _ in true }
                report(job.attempt)
            }
            #expect(seen == [1])
            #expect(try await keys.page(ScanRange(), limit: 9).items.isEmpty)
        }
    }

    @Test func `no worker takes a job whose lease is renewed`() async throws {
        @Sendable func key(_ state: String, _ number: Int) -> TupleKey {
            TupleKey(queue.name, state, 0, number, 1)
        }
        try await withKeys { keys in
            // The first read of the consumer finds only renewed leases.
            try await keys.transaction { tx in
                for number in 0...70 { tx.put(key("leased", number), "\(number)") }
                for number in 0..<70 { tx.put(key("renewed", number), "\(UInt64.max)") }
            }
            let seen: [Int] = await reports(2, of: keys) { job, report in
                if job.message == 70 { try await keys.put(key("renewed", 5), "1") }
                report(job.message)
            }
            #expect(seen == [70, 5])
            #expect(try await keys.get(key("renewed", 5)) == nil)
        }
    }

    /// Consumes with one worker until the handler of `last` hangs. Then runs `body`, and cancels.
    func hang(
        at last: Int, in keys: Keyspace, attemptsMax: Int = 2, _ body: () async throws -> Void = {}
    ) async throws {
        let queue = TenonQueue<Int>(queue.name, attemptsMax: attemptsMax)
        let (hangs, sink) = AsyncStream.makeStream(of: Int.self)
        try await withThrowingTaskGroup { group in
            group.addTask {
                defer { sink.finish() }
                try await keys.consume(queue) { job in
                    guard job.message == last else { return }
                    sink.yield(last)
                    for await _ in AsyncStream(Int.self, { _ in }) {}
                }
            }
            defer { group.cancelAll() }
            for await _ in hangs { break }
            try await body()
        }
    }

    @Test func `a quick worker needs far fewer claims than messages`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 0..<400)
            let claims = try await keys.watch(queue.waiting)
            let seen: [Int] = await reports(400, of: keys) { $1($0.message) }
            try #require(seen == Array(0..<400))
            var sizes: [Int] = []
            for try await claim in claims {
                sizes.append(claim.changes.count)
                if sizes.reduce(0, +) >= 400 { break }
            }
            #expect(sizes.count < 100 && sizes.allSatisfy { $0 <= 65 }, "\(sizes)")
            #expect(try await keys.page(ScanRange(), limit: 9).items.isEmpty)
        }
    }

    @Test func `the successor of a cancelled worker continues in order`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 0..<200)
            try await hang(at: 100, in: keys) {
                let held = try await keys.page(queue.leased, limit: 200).values(as: Int.self)
                #expect(held.contains { $0 > 100 })
            }
            let seen: [[Int]] = await reports(99, of: keys) { $1([$0.message, $0.attempt]) }
            #expect(seen == (101..<200).map { [$0, 1] })
        }
    }

    @Test func `a rival gets the messages behind a slow handler`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 0..<60)
            try await hang(at: 30, in: keys) {
                let seen: [[Int]] = await reports(29, of: keys) { $1([$0.message, $0.attempt]) }
                #expect(Set(seen) == Set((31..<60).map { [$0, 1] }))
            }
        }
    }

    @Test func `the only attempt of a message is not claimed ahead`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 0..<20)
            try await hang(at: 10, in: keys, attemptsMax: 1) {
                let waiting = try await keys.page(queue.waiting, limit: 20).values(as: Int.self)
                #expect(waiting == Array(11..<20))
            }
        }
    }

    @Test(arguments: [1, 2, 3] as [UInt64])
    func `lost answers and slow jobs cost a single worker neither order nor attempts`(seed: UInt64)
        async throws
    {
        try await withMemoryTenon(seed: seed, faults: [.loseAnswers]) { tenon, cluster in
            let keys = tenon.keyspace("default")
            try await cluster.withoutFaults { try await fill(keys, with: 0..<150) }
            let seen: [[Int]] = await reports(150, of: keys) { job, report in
                let end = keys.now + .milliseconds(job.message == 40 ? 150 : 0)
                while keys.now < end { _ = try await keys.get("other") }
                report([job.message, job.attempt])
            }
            #expect(seen == (0..<150).map { [$0, 1] } && cluster.count(of: .loseAnswers) > 0)
        }
    }

    @Test func `each job of a batch has its own outcome`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 0..<90)
            let seen: [[Int]] = await reports(90, of: keys) { job, report in
                if job.message % 30 == 20, job.attempt == 1 { throw Broken() }
                report([job.message, job.attempt])
            }
            #expect(Set(seen) == Set((0..<90).map { [$0, $0 % 30 == 20 ? 2 : 1] }))
            #expect(try await keys.page(ScanRange(), limit: 9).items.isEmpty)
        }
    }

    @Test func `a queue needs one attempt, and no more`() async throws {
        try await withKeys { keys in
            try await fill(keys, with: 7..<8)
            let never = TenonQueue<Int>(queue.name, attemptsMax: 0)
            #expect(await failure { try await keys.consume(never) { _ in } }?.kind == .invalid)
            #expect(await reports(1, of: keys, attemptsMax: 1) { $1($0.message) } == [7])
        }
    }
}
