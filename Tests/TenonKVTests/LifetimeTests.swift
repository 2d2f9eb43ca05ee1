import TenonCore
import TenonKV
import TenonStore
import Testing

/// The lifetimes that reads and commands see (Rule S12).
@Suite struct LifetimeTests {
    private let tablet: TabletHarness

    init() throws { tablet = try TabletHarness() }

    private func put(_ key: Bytes, seconds: Int) -> Operation {
        .putExpiring(key: key, value: "1", lifetime: .seconds(seconds))
    }

    private func add(keeps: Bool, seconds: Int?) -> Operation {
        var addition = Addition(key: "a", amount: 1)
        (addition.keepsLifetime, addition.lifetime) = (keeps, seconds.map(TimeSpan.seconds))
        return .add(addition)
    }

    @discardableResult
    private func run(_ steps: Operation...) throws -> Outcome {
        try tablet.apply(.transaction(Transaction(conditions: [], then: steps)))[0]
    }

    private func secondsLeft(_ key: Bytes) throws -> UInt64? {
        let blocks = PinnedBlocks()
        return try TabletHarness.load(blocks) { tablet.state.getWithDue(key, blocks: blocks) }
            .get().due.map { ($0.wallTime.milliseconds - tablet.wallMilliseconds) / 1_000 }
    }

    /// Counts both kinds of rows, of which each expiry has one.
    private func rowCount() throws -> Int {
        var (count, rest) = (0, Optional(StoreRange(from: .system([4]), to: .system([6]))))
        while let range = rest {
            let blocks = PinnedBlocks()
            let page = try TabletHarness.load(blocks) {
                tablet.store.scan(range, at: .newest, blocks: blocks)
            }
            (count, rest) = (count + page.items.count, page.rest)
        }
        return count
    }

    private func tidy() throws {
        let blocks = PinnedBlocks()
        for _ in 0..<20 {
            switch try tablet.state.strayExpiries(blocks: blocks) {
            case .needs(let read): blocks.add(try read.run())
            case .ready(let strays): try tablet.apply(.expire(strays))
            }
        }
        #expect(!tablet.state.expiries.needsReview)
    }

    private func reopen() throws {
        try tablet.flush()
        try tablet.restart()
    }

    @discardableResult
    private func run(_ operation: Operation, under terms: LifeCycleTerms) throws -> Outcome {
        var command = Command(operation: operation)
        command.impose(terms)
        return try tablet.apply([command])[0]
    }

    @Test func `each write without a lifetime gets the default, and leaves no old expiry`() throws {
        let steps: [Operation] = [
            add(keeps: false, seconds: nil), .put("b", "1"), put("c", seconds: 3),
        ]
        for seconds in [7, 9] {
            let terms = LifeCycleTerms(defaultLifetime: .seconds(seconds))
            try run(.transaction(Transaction(conditions: [], then: steps)), under: terms)
            try run(.put("d", "1"), under: terms)
            try run(.put("e", "1", if: .absent), under: terms)
            try reopen()
        }
        #expect(try ["a", "b", "c", "d", "e"].map(secondsLeft) == [9, 9, 3, 9, 7])
        #expect(try rowCount() == 10)
    }

    @Test func `an append gets the default lifetime, and reads no row`() throws {
        try run(put("a", seconds: 3))
        try reopen()
        let key = AppendedKey(prefix: "log/", tieBreaker: 1)
        let completed = key.completed(at: tablet.nextVersion)
        try run(
            .transaction(Transaction(conditions: [], then: [.append(key, value: "1")])),
            under: LifeCycleTerms(defaultLifetime: .seconds(7)))
        #expect(try secondsLeft(completed) == 7)
    }

    @Test func `under a hold no value is due`() throws {
        try run(put("a", seconds: 1))
        tablet.wallMilliseconds += 1_000
        try run(.get(key: "a"))
        let (due, held) = (tablet.state.metExpiries, LifeCycleTerms(isHeld: true))
        try run(.expire(due), under: held)
        let value = try #require(try tablet.get("a").get().value)
        #expect(
            try run(.put("a", "2", if: .absent), under: held) == .conditionFailed(current: value))
        try tablet.apply(.expire(due))
        #expect(try tablet.value("a") == nil)
    }

    @Test func `a client cannot choose the terms of its command`() {
        var command = Command(operation: .put("a", "1"), session: .of(1, firstIssue: .zero))
        command.impose(LifeCycleTerms(isHeld: true))
        #expect(throws: CommandRefusal.self) {
            try StateMachine.validate(Bytes(command.encoded()), bounds: .everything)
        }
    }

    @Test func `no command reads or locks a due value`() throws {
        try run(put("a", seconds: 1))
        try reopen()
        tablet.wallMilliseconds += 1_000
        let waits = Outcome.notRun(.locked)
        #expect(
            try tablet.apply(.put("a", "2", if: .present), .delete("a", if: .value("1"))) == [
                waits, waits,
            ])
        #expect(try run(.get(key: "a")) == waits && run(add(keeps: true, seconds: 1)) == waits)
        #expect(try tablet.apply(.delete("a")) == [waits])
        #expect(try run(.delete("a")) == waits)
        #expect(try tablet.prepare(1, .put("a", "2")) == waits)
        #expect(try tablet.prepare(1, if: [KeyCondition(key: "a", condition: .present)]) == waits)
        try tablet.apply(.expire(tablet.state.metExpiries))
        #expect(try tablet.value("a") == nil && rowCount() == 0)
    }

    @Test(
        arguments: [
            (false, nil, nil, 7), (true, nil, nil, 7), (false, 60, 60, 60), (true, 60, 60, 7),
        ] as [(Bool, Int?, UInt64?, UInt64?)])
    func `an addition keeps or sets a lifetime`(
        keeps: Bool, seconds: Int?, ifNew: UInt64?, ifExpiring: UInt64?
    ) throws {
        let step = add(keeps: keeps, seconds: seconds)
        try run(step)
        #expect(try secondsLeft("a") == ifNew)
        try run(put("a", seconds: 10))
        tablet.wallMilliseconds += 3_000
        try run(step, step)
        #expect(try secondsLeft("a") == ifExpiring && tablet.value("a") == "3")
        try tablet.apply(.put("a", "5"))
        #expect(try secondsLeft("a") == nil)
        try run(step)
        #expect(try secondsLeft("a") == ifNew)
    }

    private static let adjustment = Operation.add(Addition(key: "a", amount: 1).shared)

    @Test func `below logic version 7 a plain addition drops the lifetime`() throws {
        tablet.logic = .pagedTables
        try run(put("a", seconds: 10))
        try run(add(keeps: false, seconds: nil))
        #expect(try secondsLeft("a") == nil)
        #expect(try lifetimeAfterAdjustment() == nil)
    }

    private func lifetimeAfterAdjustment() throws -> UInt64? {
        try run(put("a", seconds: 10))
        let vote = try tablet.prepare(1, Self.adjustment)
        try reopen()
        try tablet.commit(1, vote)
        return try secondsLeft("a")
    }

    @Test func `an adjustment keeps a lifetime, and then shares no lock`() throws {
        #expect(try lifetimeAfterAdjustment() == 10)
        try run(Self.adjustment)
        #expect(try secondsLeft("a") == 10 && tablet.value("a") == "3")
        let vote = try tablet.prepare(2, Self.adjustment)
        #expect(try tablet.prepare(3, Self.adjustment) == .notRun(.locked))
        try tablet.commit(2, vote)
        try tablet.apply(.put("a", "5"))
        try tablet.prepare(4, Self.adjustment)
        #expect(try tablet.prepare(5, Self.adjustment).decision?.succeeded == true)
    }

    #if PLANTED_FAULTS
        @Test func `a pool that drops a lifetime is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .poolDropsLifetime
                let left = try LifetimeTests().lifetimeAfterAdjustment()
                precondition(left == nil, "the planted fault has no effect")
            }
        }
    #endif

    @Test func `a late commit keeps the due time, also after a restart`() throws {
        try run(put("a", seconds: 10))
        let vote = try tablet.prepare(1, add(keeps: true, seconds: 60))
        try reopen()
        tablet.wallMilliseconds += 3_000
        try tablet.commit(1, vote)
        #expect(try secondsLeft("a") == 7 && tablet.value("a") == "2" && rowCount() == 2)
    }

    @Test func `a refreshed value has one expiry, and a deleted value has none`() throws {
        for round in 0..<30 {
            tablet.wallMilliseconds += 1_000
            try run(put("a", seconds: 86_400), put("b", seconds: 86_400))
            if round % 7 == 0 { try reopen() }
        }
        #expect(try rowCount() == 4)
        try tablet.apply(.delete("a"))
        try run(.delete("b"))
        #expect(try rowCount() == 0)
    }

    @Test func `the longest keys have lifetimes of their own`() throws {
        let stem = [UInt8](repeating: 7, count: Limits.keyBytesMax - 1)
        let keys = [stem, stem + [0], stem + [1]].map { Bytes($0) }
        try run(put(keys[0], seconds: 1), put(keys[1], seconds: 2), put(keys[2], seconds: 3))
        try reopen()
        try tablet.apply(.delete(keys[1]))
        #expect(try keys.map(secondsLeft) == [1, nil, 3])
    }

    @Test func `an upgrade adopts old lifetimes, and drops the replaced ones`() throws {
        tablet.logic = .backups
        for seconds in [30, 10, 20] { try run(put("a", seconds: seconds)) }
        #expect(try rowCount() == 3 && secondsLeft("a") == nil)
        #expect(tablet.state.expiries.isAdopting)
        try reopen()
        #expect(tablet.state.expiries.isAdopting)
        tablet.logic = .ttlRows
        try tidy()
        #expect(try rowCount() == 2 && secondsLeft("a") == 20)
        #expect(!tablet.state.expiries.isAdopting)
        try reopen()
        #expect(tablet.state.expiries.isAdopting, "logic version 4 cannot store the progress")
        tablet.logic = .rangeTransactions
        try tidy()
        for _ in 1...2 {
            try reopen()
            #expect(!tablet.state.expiries.isAdopting, "a restart delays no addition")
        }
    }

    @Test func `after a split, a tablet keeps only the expiries of its own keys`() throws {
        try run(put("a", seconds: 10), put("x", seconds: 10))
        let split = TabletSplit(
            tablet: TabletHarness.tablet, generation: .first, configuration: .first, at: "m",
            newTablet: TabletID(3), members: [Member(replica: ReplicaID(1), node: NodeID(1))])
        try tablet.apply(payload: split.encoded(), kind: .split)
        try tidy()
        #expect(try rowCount() == 2 && secondsLeft("a") == 10)
    }
}
