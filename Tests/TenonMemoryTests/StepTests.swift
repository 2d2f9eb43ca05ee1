import TenonCore
import TenonMemory
import Testing

/// The meaning of steps. The keys "a" and "b" share a tablet, and "z" lies in another one.
@Suite(.serialized) struct StepTests {
    private func texts(_ names: [String], in keys: Keyspace) async throws -> [String?] {
        try await keys.getMany(names).map { $0?.text }
    }

    @Test(arguments: ["b", "z"])
    func `a failed condition of a step fails its transaction`(payee: String) async throws {
        try await withKeys { keys in
            try await keys.put("a", "100")
            for debit: TransactionStep in [
                .put("a", "20", if: .value("50")), .delete("a", if: .absent),
            ] {
                let steps = [.put(payee, "30"), debit]
                let result = try await keys.transaction(then: steps, else: [.get("a")])
                #expect(!result.succeeded && result.results.map(\.storedValue?.text) == ["100"])
                let error = await failure { try await keys.apply(then: steps) }
                #expect(error?.failedKey == "a" && error?.current?.text == "100")
            }
            #expect(try await texts(["a", payee], in: keys) == ["100", nil])
            try await keys.apply(then: [.put("a", "70", if: .value("100")), .put(payee, "30")])
            #expect(try await texts(["a", payee], in: keys) == ["70", "30"])
        }
    }

    #if PLANTED_FAULTS
        @Test func `a skipped debit is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .failedStepSkipped
                try await withKeys { keys in
                    try await keys.transaction(then: [.put("a", "0", if: .present), .put("z", "9")])
                    let credit = try await keys.get("z")
                    precondition(credit != nil, "the planted fault has no effect")
                }
            }
        }
    #endif

    @Test(arguments: ["b", "z"])
    func `skipUnless skips only its step`(other: String) async throws {
        try await withKeys { keys in
            let result = try await keys.transaction(then: [
                .put("a", "1", skipUnless: .present), .put(other, "2"),
                .delete(other, skipUnless: .absent),
            ])
            #expect(result.succeeded && result.results[0] == .conditionFailed(current: nil))
            #expect(try await texts(["a", other], in: keys) == [nil, "2"])
        }
    }

    @Test(arguments: [.put("a", "1"), .add(1, to: "a"), .deleteAll()] as [TransactionStep])
    func `a condition after a write of its key is refused`(write: TransactionStep) async throws {
        try await withKeys { keys in
            let guarded = TransactionStep.put("a", "2", if: .absent)
            let error = await failure { try await keys.transaction(then: [write, guarded]) }
            #expect(error?.kind == .invalid)
            let result = try await keys.transaction(then: [.get("a"), guarded, write])
            #expect(result.succeeded)
        }
    }

    @Test(
        arguments: [
            .put("a", "1", if: .absent), .add(1, to: "a"), .adjust("a", by: 1, within: 0...1),
        ] as [TransactionStep])
    func `a step that can fail is the only write of else`(step: TransactionStep) async throws {
        try await withKeys { keys in
            let never = [KeyCondition.key("b", .present)]
            let error = await failure {
                try await keys.transaction(if: never, then: [], else: [step, .put("z", "1")])
            }
            #expect(error?.kind == .invalid)
            try await keys.transaction(if: never, then: [], else: [step, .get("z")])
            #expect(try await texts(["a", "z"], in: keys) == ["1", nil])
        }
    }

    @Test func `only deleteAll deletes all keys`() async throws {
        try await withKeys { keys in
            try await keys.apply(then: [.put("a", "1"), .put("z", "2")])
            let errors = [
                await failure { try await keys.deleteRange(prefix: "") },
                await failure { try await keys.deleteRange(prefix: TupleKey()) },
                await failure { try await keys.transaction(then: [.deleteRange(prefix: "")]) },
            ]
            #expect(errors.map { $0?.kind } == [.invalid, .invalid, .invalid])
            #expect(try await texts(["a", "z"], in: keys) == ["1", "2"])
            try await keys.deleteAll()
            #expect(try await texts(["a", "z"], in: keys) == [nil, nil])
        }
    }

    @Test func `concurrent additions and adjustments keep a lifetime`() async throws {
        try await withKeys { keys in
            try await keys.put("a", "0", expiresIn: .seconds(3_600))
            try await keys.add(1, to: "a")
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<20 {
                    group.addTask {
                        try await keys.apply(
                            then: [.adjust("a", by: 1), .adjust("z", by: 1)], timeout: .seconds(60))
                    }
                }
            }
            let sum = try await keys.getWithLifetime("a")
            #expect(sum?.stored.text == "21" && sum?.expiresIn != nil)
        }
    }

    @Test func `an event has its keys in the order of a scan`() async throws {
        try await withKeys { keys in
            var events = try await keys.watch(prefix: "").makeAsyncIterator()
            try await keys.apply(then: [
                .deleteRange(prefix: "d"), .put("c", "1"), .delete("a"), .put("b", "1"),
            ])
            #expect(try await events.next()?.changes.map(\.key) == ["d", "a", "b", "c"])
        }
    }
}
