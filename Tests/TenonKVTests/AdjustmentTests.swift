import TenonCore
import TenonKV
import Testing

extension Operation {
    fileprivate static func adjust(_ amount: Int64, _ bounds: ClosedRange<Int64> = 0 ... .max)
        -> Operation
    {
        .add(Addition(key: "n", amount: amount, bounds: bounds).shared)
    }
}

/// Transactions that share the lock of a number, in one tablet (Rule S14).
@Suite struct AdjustmentTests {
    private let tablet: TabletHarness
    private let locked = Outcome.notRun(.locked)

    init() throws {
        tablet = try TabletHarness()
        try tablet.apply(.put("n", "100"))
    }

    private func run(_ steps: Operation...) throws -> Outcome {
        try tablet.apply(.transaction(Transaction(conditions: [], then: steps)))[0]
    }

    private func abort(_ sequence: UInt64) throws {
        try tablet.apply(.step(.abort(tablet.header(sequence).id)))
    }

    @Test func `debits share the lock while the balance covers all of them`() throws {
        #expect(try tablet.prepare(1, .adjust(-60)).decision?.succeeded == true)
        #expect(try tablet.prepare(2, .adjust(-40)).decision?.succeeded == true)
        #expect(try tablet.prepare(3, .adjust(50)).decision?.succeeded == true)
        #expect(try tablet.prepare(4, .adjust(-1)) == locked)
        // Without a bound of its own, a debit could still break the bounds of the holders.
        #expect(try run(.adjust(-1, .min ... .max)) == locked)
        try abort(2)
        #expect(try tablet.prepare(4, .adjust(-1)).decision?.succeeded == true)
    }

    @Test func `a debit that must fail does not wait, and keeps its reason`() throws {
        try tablet.prepare(1, .adjust(10))
        #expect(try tablet.prepare(2, .adjust(-110)) == locked)
        #expect(try tablet.prepare(3, .adjust(-112)).decision?.succeeded == false)
        #expect(try tablet.prepare(4, .adjust(2)) == locked)
        #expect(try tablet.prepare(5, .adjust(1)).decision?.succeeded == true)
    }

    @Test func `every other use of the key excludes adjustments, in both orders`() throws {
        var expiring = Addition(key: "n", amount: 1).shared
        expiring.lifetime = .seconds(1)
        let uses: [Operation] = [
            .get(key: "n"), .put("n", "1"), .add(Addition(key: "n", amount: 1)), .add(expiring),
        ]
        for (sequence, use) in zip(UInt64(1)..., uses) {
            try tablet.prepare(sequence, use)
            #expect(try run(.adjust(1)) == locked)
            try abort(sequence)
        }
        try tablet.prepare(9, .adjust(1))
        for use in uses + [.deleteRange(from: "a", to: nil)] {
            #expect(try run(use) == locked && run(.adjust(1), use) == locked)
        }
        let scan = Transaction(conditions: [], scanned: [.everything], then: [])
        #expect(try tablet.apply(.transaction(scan)) == [locked])
    }

    @Test func `a transaction that also reads the key sees its own adjustment`() throws {
        guard case .voted(let vote) = try tablet.prepare(1, .adjust(5), .get(key: "n")) else {
            throw DecodingError.malformed("no vote")
        }
        #expect(vote.results.map(\.result.storedValue?.bytes) == [nil, "105"])
    }

    @Test(arguments: ["text", String(repeating: "1", count: 100), "\(Int64.max)"])
    func `an adjustment fails on a value that has no sum`(value: String) throws {
        try tablet.apply(.put("n", Bytes(value)))
        let vote = try tablet.prepare(1, .adjust(.max), .adjust(.max), .adjust(.min))
        #expect(vote.decision?.succeeded == false)
        try tablet.flush()
        try tablet.restart()
        #expect(try tablet.prepare(2, .adjust(1)).decision?.succeeded == false)
        try tablet.commit(1, vote, succeeded: false)
        #expect(try tablet.value("n") == Bytes(value))
    }

    @Test func `a pool delays an expiry, and takes no holder once the value is due`() throws {
        // From logic version 7 on, a value that expires has no pool.
        tablet.logic = .pagedTables
        _ = try run(.putExpiring(key: "n", value: "7", lifetime: .seconds(1)))
        let vote = try tablet.prepare(1, .adjust(1))
        tablet.wallMilliseconds += 2_000
        #expect(try tablet.prepare(2, .adjust(1)) == locked)
        try tablet.apply(.expire(tablet.state.metExpiries))
        try tablet.commit(1, vote)
        #expect(try tablet.value("n") == "8")
    }

    @Test func `the amounts behind a stuck holder are bounded, also after a restart`() throws {
        let key = Bytes([UInt8](repeating: 1, count: Limits.keyBytesMax))
        let step = Operation.add(Addition(key: key, amount: 1).shared)
        try tablet.prepare(1, step)
        #expect(try (0..<40).count { _ in try run(step) != locked } == 31)
        try tablet.flush()
        try tablet.restart()
        #expect(try run(step) == locked)
        try abort(1)
        #expect(try tablet.value(key) == "31")
    }

    @Test func `an adjustment has a fixed format`() throws {
        let command = Command(
            operation: .transaction(Transaction(conditions: [], then: [.adjust(2, 1...3)])))
        let numbers: [UInt8] = [2, 1, 3].flatMap { [$0, 0, 0, 0, 0, 0, 0, 0] }
        let head: [UInt8] = [4, 0, 0, 0, 0, 0, 1, 0, 0, 0, 21, 1, 0, 0, 0, 110]
        let golden = head + numbers + [0, 0, 0, 0]
        var reader = ByteReader(golden)
        #expect(try Command(from: &reader) == command && command.encoded() == golden)
        let checked = try StateMachine.validate(Bytes(golden), bounds: .everything, from: .leader)
        #expect(checked.keysRead.count == 1)
    }

    @Test(arguments: UInt64(1)...6)
    func `random commits, aborts and restarts equal a serial run in the order of versions`(
        seed: UInt64
    ) throws {
        typealias Run = (additions: [Addition], decision: Decision)
        var random = SeededGenerator(seed: seed)
        var (open, done): ([(sequence: UInt64, run: Run)], [Run]) = ([], [])
        for sequence in UInt64(1)...250 {
            let additions = (0..<2).map { _ in
                Addition(
                    key: "n", amount: Int64(random.below(41)) - 20,
                    bounds: Int64(random.below(60))...140 + Int64(random.below(60))
                ).shared
            }
            let steps = additions.map(Operation.add)
            if random.below(4) == 0, case .transaction(let at, let succeeded, _) = try run(steps[0])
            {
                done.append(([additions[0]], Decision(version: at, succeeded: succeeded)))
            } else if let vote = try tablet.prepare(sequence, steps[0], steps[1]).decision {
                open.append((sequence, (additions, vote)))
            }
            if random.below(12) == 0 { try tablet.flush() }
            if random.below(12) == 0 { try tablet.restart() }
            while open.count > (sequence == 250 ? 0 : Int(random.below(12))) {
                var (number, ended) = open.remove(at: Int(random.below(UInt64(open.count))))
                // The versions are dense, so many commits get the version of another commit.
                let span = tablet.state.lastVersion.rawValue - ended.decision.version.rawValue
                ended.decision.version = ended.decision.version.advanced(by: random.below(span + 1))
                if random.below(5) == 0 { try abort(number) } else { done.append(ended) }
                try tablet.apply(.step(.commit(tablet.header(number).id, ended.decision)))
            }
        }
        var (balance, balances): (Bytes, [Timestamp: Bytes]) = ("100", [:])
        for (additions, decision) in done.sorted(by: { $0.decision.version < $1.decision.version })
        {
            let sum: Bytes? = additions.reduce(balance) { value, addition in
                value.flatMap { addition.sum(with: StoredValue(bytes: $0, version: .zero)) }
            }
            try #require(decision.succeeded == (sum != nil))
            balance = sum ?? balance
            balances[decision.version] = balance
        }
        #expect(try balances.allSatisfy { try tablet.value("n", at: $0.key) == $0.value })
        #expect(balances.count > 50 && balances.count < done.count)
    }

    @Test func `a claim excludes the same requests as a lock`() throws {
        let steps: [Operation] = [
            .get(key: "n"), .put("n", "1"), .adjust(1), .put("z", "1"),
            .deleteRange(from: "n", to: "q"),
        ]
        let parts =
            steps.map { Transaction(conditions: [], then: [$0]) }
            + [
                Transaction(
                    conditions: [], scanned: [KeyInterval(lower: "a", upper: "p")], then: [])
            ]
        for (sequence, part) in zip(UInt64(1)..., parts) {
            let prepare = Prepare(
                age: Timestamp(1), participants: TabletHarness.participants, part: part,
                places: part.then.map { _ in 0 })
            let session = tablet.header(sequence).session
            try tablet.apply([Command(operation: .step(.prepare(prepare)), session: session)])
            for other in parts.map(Operation.transaction) + [.deleteRange(from: "m", to: "o")] {
                let pair = [LockRequest(.transaction(part)), LockRequest(other)]
                let isLocked = !tablet.state.locks.holders(against: pair[1]).isEmpty
                for (claimed, asked) in zip(pair, pair.reversed()) {
                    var claims = KeyClaims()
                    claims.addKeys(of: claimed)
                    claims.addRanges(of: claimed)
                    #expect(claims.conflicts(with: asked) == isLocked)
                }
            }
            try abort(sequence)
        }
    }
}
