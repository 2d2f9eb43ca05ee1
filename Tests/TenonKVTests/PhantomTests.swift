import TenonCore
import TenonKV
import TenonStore
import Testing

/// The ranges that a transaction has scanned (Rule S10).
@Suite struct PhantomTests {
    private let tablet: TabletHarness
    private static let range = KeyInterval(lower: "b", upper: "f")

    init() throws { tablet = try TabletHarness() }

    private func scan(_ ranges: [KeyInterval] = [range], seeing keys: [Bytes] = []) -> Transaction {
        let conditions = keys.map { KeyCondition(key: $0, condition: .present) }
        return Transaction(conditions: conditions, scanned: ranges, then: [])
    }

    /// Returns whether the transaction succeeds; nil if it has not run.
    private func holds(_ transaction: Transaction) throws -> Bool? {
        let outcome = try tablet.apply(.transaction(transaction))[0]
        return if case .transaction(_, let succeeded, _) = outcome { succeeded } else { nil }
    }

    @discardableResult
    private func prepare(_ sequence: UInt64, _ part: Transaction) throws -> Outcome {
        let prepare = Prepare(
            age: Timestamp(1), participants: TabletHarness.participants, part: part, places: [])
        let session = tablet.header(sequence).session
        return try tablet.apply([Command(operation: .step(.prepare(prepare)), session: session)])[0]
    }

    @Test(arguments: [false, true])
    func `only a key with a value inside the range is a phantom`(isFlushed: Bool) throws {
        func holds(after operation: Operation, seeing keys: [Bytes]) throws -> Bool? {
            try tablet.apply(operation)
            if isFlushed { try tablet.flush() }
            return try self.holds(scan(seeing: keys))
        }
        try tablet.apply(.put("a", "1"), .put("f", "1"))
        #expect(try holds(after: .put("c", "1"), seeing: ["c"]) == true)
        #expect(try holds(after: .put("b", "1"), seeing: ["c"]) == false)
        #expect(try holds(after: .delete("b"), seeing: ["c"]) == true)
        #expect(try holds(after: .put("e", "1"), seeing: ["c"]) == false)
        #expect(try holds(after: .deleteRange(from: "a", to: nil), seeing: ["c"]) == false)
        #expect(try holds(after: .put("z", "1"), seeing: []) == true)
    }

    @Test func `a long search pauses, and finds the phantom behind all deleted keys`() throws {
        // Long keys count for many steps of a page.
        let keys = (0..<120).map { Bytes("c\($0)" + String(repeating: ".", count: 60_000)) }
        for key in keys { try tablet.apply(.delete(key)) }
        try tablet.apply(.put("e", "1"))
        var builder = CommandBatchBuilder(clusterVersion: .newest)
        for seen in [[], [Bytes("e")]] {
            builder.append(Bytes(Command(operation: .transaction(scan(seeing: seen))).encoded()))
        }
        let base = tablet.nextVersion
        let entry = Entry(
            index: tablet.state.appliedIndex.next, term: tablet.term, kind: .commands,
            payload: builder.finish(base: base))
        let reads = ReadSet(KeyRead.all(of: entry))
        var (progress, steps) = (ApplyProgress.more, 0)
        while case .more = progress {
            (progress, steps) = (try tablet.state.apply(entry, reads: reads), steps + 1)
        }
        let outcomes: [Outcome] = if case .done(let outcomes) = progress { outcomes } else { [] }
        #expect(steps > 2)
        #expect(outcomes.first == .transaction(version: base, succeeded: false, results: []))
        #expect(outcomes.last == .transaction(version: base.next, succeeded: true, results: []))
    }

    @Test func `a search loads its blocks, and a replay has the same outcomes`() throws {
        let keys = (100..<200).map { Bytes("c\($0)") }
        let value = Bytes(String(repeating: "v", count: 300))
        try tablet.apply(keys.map { Command(operation: .put($0, value)) })
        try tablet.flush()
        #expect(try holds(scan(seeing: keys)) == true)
        #expect(try holds(scan(seeing: keys.dropLast())) == false)
        let digest = tablet.state.logDigest
        try tablet.restart()
        #expect(tablet.state.logDigest == digest)
    }

    @Test func `a vote locks its ranges against writers, also after a restart`() throws {
        let vote = try prepare(1, scan())
        try tablet.flush()
        try tablet.restart()
        for operation in [Operation.put("b", "1"), .delete("e"), .deleteRange(from: "a", to: "c")] {
            #expect(try tablet.apply(operation) == [.notRun(.locked)])
        }
        #expect(try tablet.prepare(2, .put("c", "1")) == .notRun(.locked))
        #expect(try holds(scan()) == true)
        try tablet.commit(1, vote)
        #expect(try tablet.prepare(2, .put("c", "1")).decision != nil)
    }

    @Test func `a scan waits for an open transaction that writes in its range`() throws {
        let vote = try tablet.prepare(1, .put("c", "1"))
        #expect(try holds(scan()) == nil)
        try tablet.commit(1, vote)
        #expect(try prepare(2, scan()).decision?.succeeded == false)
    }

    @Test func `a scan waits for the deletion of a due value that it has seen`() throws {
        let put = Operation.putExpiring(key: "c", value: "1", lifetime: .seconds(1))
        try tablet.apply(.transaction(Transaction(conditions: [], then: [put])))
        tablet.wallMilliseconds += 2_000
        #expect(try holds(scan(seeing: ["c"])) == nil)
        try tablet.apply(.expire(tablet.state.metExpiries))
        #expect(try holds(scan(seeing: ["c"])) == false)
        #expect(try holds(scan()) == true)
    }

    @Test func `a write meets exactly the locks whose ranges it overlaps`() throws {
        var random = SeededGenerator(seed: 1)
        func draw() -> KeyInterval {
            let lower = UInt8(random.below(40))
            let upper = lower + 1 + UInt8(random.below(8))
            return KeyInterval(lower: [lower], upper: upper > 40 ? nil : [upper])
        }
        var open: [(id: TransactionID, ranges: [KeyInterval])] = []
        for sequence in UInt64(1)...150 {
            let (ranges, probe) = ([draw(), draw()].merged(), draw())
            try prepare(sequence, scan(ranges))
            open.append((tablet.header(sequence).id, ranges))
            if open.count > 4 { try tablet.apply(.step(.abort(open.removeFirst().id))) }
            let put = LockRequest(.put(probe.lower, ""))
            let atKey = open.filter { $0.ranges.contains { $0.contains(probe.lower) } }
            #expect(tablet.state.locks.holders(against: put) == Set(atKey.map(\.id)))
            let deletion = LockRequest(.deleteRange(from: probe.lower, to: probe.upper))
            let inRange = open.filter { $0.ranges.contains { !$0.clipped(to: probe).isEmpty } }
            #expect(tablet.state.locks.holders(against: deletion) == Set(inRange.map(\.id)))
        }
    }

    @Test func `ranges have a fixed format, and a leader refuses bad ranges`() throws {
        let command = Command(operation: .transaction(scan()))
        let golden: [UInt8] = [
            4, 0, 255, 255, 255, 255, 1, 0, 0, 0, 1, 0, 0, 0, 98, 1, 1, 0, 0, 0, 102,
        ]
        let bytes = Bytes(golden + [UInt8](repeating: 0, count: 12))
        #expect(command.encoded() == bytes.array)
        func check(_ bytes: Bytes) -> CheckedCommand? {
            try? StateMachine.validate(bytes, bounds: KeyInterval(upper: "m"), from: .leader)
        }
        #expect(check(bytes) != nil)
        for count in 0..<bytes.count { #expect(check(bytes[0..<count]) == nil) }
        let many = (100..<357).map { KeyInterval(lower: Bytes("\($0)"), upper: Bytes("\($0).")) }
        let bad: [[KeyInterval]] = [
            [KeyInterval(lower: "b")], [KeyInterval(lower: "c", upper: "c")],
            [Self.range, KeyInterval(lower: "e", upper: "g")], [Self.range, many[0]], many,
        ]
        for ranges in bad {
            #expect(check(Bytes(Command(operation: .transaction(scan(ranges))).encoded())) == nil)
        }
    }
}
