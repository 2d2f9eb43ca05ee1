import TenonCore
import TenonMemory
import Testing

/// Returns the error of a call that must fail.
func failure(
    sourceLocation: SourceLocation = #_sourceLocation, of body: () async throws -> Void
) async -> TenonError? {
    await #expect(throws: TenonError.self, sourceLocation: sourceLocation) { try await body() }
}

/// Runs a test in the keyspace `default`, which has a border at "m".
func withKeys(_ body: (Keyspace) async throws -> Void) async throws {
    try await withMemoryTenon(splitAt: ["m"]) { try await body($0.keyspace("default")) }
}

@Suite(.serialized) struct ClosureTests {
    @Test func `writers cannot starve a closure that only reads`() async throws {
        try await withKeys { keys in
            var runs = 0
            let sum = try await keys.transaction { tx in
                runs += 1
                let left = try await tx.get("a", as: Int.self) ?? 0
                try await keys.transaction(then: [.add(1, to: "a"), .add(-1, to: "z")])
                return try await tx.scan(prefix: "z").reduce(left) {
                    try $0 + $1.value.decoded(as: Int.self)
                }
            }
            #expect(sum == 0 && runs == 2)
        }
    }

    @Test func `a run at a version misses no write in a tablet that it meets late`() async throws {
        try await withKeys { keys in
            var runs = 0
            for _ in 0..<20 { try await keys.put("a", "0") }
            try await keys.put("z", "written")
            let seen = try await keys.transaction { tx in
                runs += 1
                _ = try await tx.getMany(["a", "b"])
                if runs == 1 { try await keys.put("a", "1") }
                if runs == 2 { try await keys.put("z", "newer") }
                return runs == 1 ? nil : try await tx.get("z")?.text
            }
            #expect(seen == "newer" && runs == 3)
        }
    }

    @Test func `a cancelled or late closure sends no commit`() async throws {
        try await withKeys { keys in
            let cancelled = await Task {
                await failure {
                    try await keys.transaction { tx in
                        tx.put("a", "1")
                        unsafe withUnsafeCurrentTask { unsafe $0?.cancel() }
                    }
                }
            }.value
            let late = await failure {
                try await keys.transaction(timeout: .zero) { $0.put("a", "1") }
            }
            #expect([cancelled?.kind, late?.kind] == [.cancelled, .unavailable])
            #expect([cancelled?.outcome, late?.outcome] == [.notApplied, .notApplied])
            let value = try await keys.get("a")
            #expect(value == nil)
        }
    }

    @Test func `a closure returns the version of its writes`() async throws {
        try await withKeys { keys in
            let written = try await keys.versionedTransaction { $0.put("a", "1") }.version
            #expect(try await keys.get("a")?.version == written)
            #expect(written != nil)
            #expect(try await keys.versionedTransaction { try await $0.get("a") }.version == nil)
        }
    }

    @Test func `a failure names its key`() async throws {
        try await withKeys { keys in
            try await keys.putMany(["a": "5", "z": "5"])
            let steps: [TransactionStep] = [
                .adjust("a", by: -1, within: 0...9), .adjust("z", by: 9, within: 0...9),
            ]
            let bound = await failure {
                try await keys.apply(if: [.key("b", .absent)], then: steps)
            }
            let taken = await failure {
                try await keys.apply(if: [.key("a", .absent)], then: steps)
            }
            let closure = await failure {
                try await keys.transaction { tx in
                    tx.adjust("a", by: 1, within: 0...9)
                    tx.adjust("z", by: -6, within: 0...9)
                }
            }
            #expect([bound, taken, closure].map { $0?.failedKey } == ["z", "a", "z"])
            #expect(bound?.current?.text == "5")
            #expect(try await keys.apply(then: [steps[0]]).succeeded)
            #expect(try await keys.getMany(["a", "z"]).map { $0?.text } == ["4", "5"])
        }
    }

    @Test func `an addition fails on the value that earlier steps leave`() async throws {
        try await withKeys { keys in
            try await keys.put("n", "5")
            let debit = TransactionStep.add(-1, to: "n", within: 0...9)
            let cleared = await failure {
                try await keys.apply(then: [.deleteRange(from: "n", to: "o"), debit])
            }
            #expect(cleared?.failedKey == "n")
        }
    }

    @Test func `a closure with thousands of reads can add, and names a failed addition`()
        async throws
    {
        try await withKeys { keys in
            let names = (0..<2_100).map { "k\($0)" }
            func add(_ amount: Int64) async throws {
                try await keys.transaction { tx in
                    _ = try await tx.getMany(names)
                    tx.add(amount, to: "sum", within: 0...1)
                }
            }
            try await add(1)
            #expect(await failure { try await add(1) }?.failedKey == "sum")
            let large = await failure {
                try await keys.apply(if: names.map { .key($0, .present) }, then: [.delete("a")])
            }
            #expect(large?.kind == .conditionFailed)
        }
    }

    @Test func `a transaction under a business key runs once, and keeps its result`() async throws {
        try await withKeys { keys in
            @Sendable func pay(_ amount: Int64, result: Int) async throws -> Int {
                try await keys.transaction(once: "payment", request: amount) { tx in
                    tx.add(amount, to: "a", within: 0...9)
                    return result
                }
            }
            #expect(await failure { _ = try await pay(10, result: 0) }?.kind == .conditionFailed)
            let results = try await Array(1...4).map(width: 4) { try await pay(2, result: $0) }
            #expect(Set(results).count == 1)
            #expect(await failure { _ = try await pay(3, result: 0) }?.kind == .keyReused)
            #expect(try await keys.get("a")?.text == "2")
        }
    }

    @Test func `a snapshot sees one instant, and only its prefixes`() async throws {
        try await withKeys { keys in
            for key in ["a", "z"] { try await keys.put(key, "old") }
            try await keys.snapshot { snapshot in
                try await keys.transaction(then: [.delete("a"), .put("n", "new"), .put("z", "new")])
                #expect(try await snapshot.scan().map(\.value.text) == ["old", "old"])
                #expect(try await snapshot.get("z")?.text == "old")
            }
            let outside = await failure {
                _ = try await keys.snapshot(of: ["a"]) { try await $0.get("z") }
            }
            #expect(outside?.kind == .invalid)
        }
    }

    @Test(arguments: [false, true])
    func `pages are full across a border, and their cursors never expire`(isReversed: Bool)
        async throws
    {
        try await withMemoryTenon(splitAt: ["c", "cc", "f"]) { tenon, cluster in
            let (keys, names) = (tenon.keyspace("default"), ["a", "b", "d", "e", "g", "h"])
            for name in names { try await keys.put(name, "") }
            var (pages, cursor) = ([[String?]](), PageCursor?.none)
            repeat {
                let page = try await keys.page(
                    ScanRange(isReversed: isReversed), limit: 3, after: cursor)
                pages.append(page.items.map(\.key.text))
                cursor = page.next.flatMap { PageCursor($0.description) }
                try await keys.put("a", "")
                try await cluster.advanceTime(by: .seconds(86_400))
            } while cursor != nil
            let all: [String?] = isReversed ? names.reversed() : names
            #expect(pages == [Array(all[..<3]), Array(all[3...])])
            let foreign = try await keys.page(ScanRange(), limit: 1).next
            let error = await failure {
                _ = try await keys.page(ScanRange(prefix: "b"), limit: 1, after: foreign)
            }
            #expect(error?.kind == .invalid)
        }
    }

    @Test func `no keys and an empty range have an empty result`() async throws {
        try await withKeys { keys in
            let values = try await keys.getMany([Bytes]())
            let count = try await keys.scan(from: "a", to: "a").reduce(0) { sum, _ in sum + 1 }
            let items = try await keys.transaction { try await $0.scan(from: "a", to: "a") }
            #expect(values.isEmpty && count == 0 && items.isEmpty)
        }
    }

    @Test func `a quiet watch reports its progress`() async throws {
        try await withMemoryTenon { tenon, cluster in
            let keys = tenon.keyspace("default")
            let watch = try await keys.watch(prefix: "order/").withProgress(every: .zero)
            let version = try await keys.put("other", "1")
            let clock = Task { for _ in 0..<5 { try await cluster.advanceTime(by: .seconds(6)) } }
            defer { clock.cancel() }
            let event = try await watch.first { $0.version >= version }
            #expect(event?.changes == [] && event?.position != watch.start)
        }
    }

    @Test func `a watch reports no progress before its interval has passed`() async throws {
        try await withMemoryTenon { tenon, cluster in
            let keys = tenon.keyspace("default")
            let watch = try await keys.watch(prefix: "order/").withProgress(every: .seconds(86_400))
            var events = watch.makeAsyncIterator()
            try await keys.put("other", "1")
            let clock = Task { for _ in 0..<5 { try await cluster.advanceTime(by: .seconds(6)) } }
            defer { clock.cancel() }
            while events.position == watch.start { try await events.receive() }
            clock.cancel()
            _ = await clock.result
            try await keys.put("order/1", "1")
            #expect(try await events.next()?.changes == [.put(key: "order/1", value: "1")])
        }
    }

    @Test func `the shortest lease of a lock is a second`() async throws {
        try await withKeys { keys in
            try await keys.put("lock", "another holder")
            for (lease, kind) in [(999, TenonError.Kind.invalid), (1_000, .conflict)] {
                let error = await failure {
                    try await keys.withLock(
                        "lock", lease: .milliseconds(lease), waitingAtMost: .zero
                    ) { _ in }
                }
                #expect(error?.kind == kind)
            }
        }
    }
}
