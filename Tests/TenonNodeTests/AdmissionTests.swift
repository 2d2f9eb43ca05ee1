import TenonCore
@testable import TenonWaiting
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonRequestGate

@Suite struct AdmissionTests {
    /// Some answers come very late or never, and quotas change meanwhile.
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `each request starts or is refused once and in time, and no place is lost`(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var admission = Admission<Int>(waitMax: .milliseconds(200), windowMin: 64)
        var (waiting, running) = (Set<Int>(), [AdmissionTicket]())
        var longest = 0
        for step in 0..<5_000 {
            let now = Instant.zero + .milliseconds(step)
            if step % 700 == 0 {
                let interval: TimeSpan? = random.below(2) == 0 ? nil : .milliseconds(9)
                admission.adopt([(KeyspaceID(1), 1 + Int(random.below(9)), interval)], now: now)
            }
            if step < 3_000 {
                let (client, cost) = (random.below(4), 1 + Int(random.below(16)))
                let flow = admission.flow(
                    of: "\(client)", on: ConnectionID(client),
                    in: KeyspaceID(1 + UInt32(random.below(2))), isWrite: random.below(2) == 0)
                if let ticket = admission.start(cost, in: flow, now: now) {
                    running.append(ticket)
                } else if admission.enqueue(
                    step, cost: cost, in: flow, timeout: .seconds(5), now: now) == nil
                {
                    waiting.insert(step)
                }
                if !running.isEmpty, random.below(4) == 0 {
                    let place = Int(random.below(UInt64(running.count)))
                    admission.finish(running.remove(at: place), isServed: true)
                }
            }
            let started = admission.takeStartable(now: now)
            running += started.map(\.ticket)
            let late = step % 100 == 0 ? admission.runUpkeep(now: now).map(\.item) : []
            for item in started.map(\.item) + late {
                longest = waiting.remove(item) == nil ? .max : max(longest, step - item)
            }
        }
        #expect((100...500).contains(longest))
        #expect(waiting.isEmpty && !admission.hasWaiting && !admission.wantsTurn)
        #expect(!running.isEmpty && admission.runningCost == 0)
    }

    @Test func `a stopped queue sends no client away for longer than its requests can wait`() {
        var admission = Admission<Int>(waitMax: .milliseconds(200), windowMin: 8)
        let flow = admission.flow(of: "a", on: ConnectionID(1), in: KeyspaceID(1), isWrite: false)
        #expect(admission.start(32, in: flow, now: .zero) != nil)
        for item in 0..<9 {
            _ = admission.enqueue(item, cost: 32, in: flow, timeout: .seconds(5), now: .zero)
        }
        let later = Instant.zero + .milliseconds(150)
        #expect(admission.takeStartable(now: later).isEmpty)
        let excess = admission.enqueue(9, cost: 1, in: flow, timeout: .seconds(5), now: later)
        #expect(excess?.wait == .milliseconds(500))
    }

    private func cost(of operation: Operation) throws -> Int {
        let body = RequestBody.write(command: Bytes(Command(operation: operation).encoded()))
        return try #require(body.admissionCost)
    }

    private func payroll(_ count: Int) -> Operation {
        let steps = (0..<count).map { Operation.add(Addition(key: Bytes("a/\($0)"), amount: 1)) }
        return .transaction(Transaction(conditions: [], then: steps))
    }

    @Test func `a long transaction costs one to two puts for each step, up to a bound`() throws {
        #expect(try cost(of: payroll(2)) == 1)
        for count in [16, 32, 48] {
            #expect((count...2 * count).contains(try cost(of: payroll(count))))
        }
        #expect(try cost(of: payroll(100)) == 65)
    }

    @Test(arguments: [(1_000, 1), (40 << 10, 11), (1 << 20, 128)])
    func `a put costs by its size, and has no steps`(bytes: Int, expected: Int) throws {
        let value = Bytes([UInt8](repeating: 0, count: bytes))
        #expect(try cost(of: .put(key: "k", value: value, condition: .none)) == expected)
    }

    @Test(arguments: [(5, 4), (20, 3), (60, 1)])
    func `a keyspace far above its rate gets the whole rate in groups`(interval: Int, size: Int) {
        var admission = Admission<Int>(waitMax: .milliseconds(200), windowMin: 1_024)
        admission.adopt([(.default, 1, .milliseconds(interval))], now: .zero)
        let flow = admission.flow(of: "", on: ConnectionID(1), in: .default, isWrite: true)
        var groups: [Int] = []
        for step in 1_000..<2_600 {
            let now = Instant.zero + .milliseconds(step)
            _ = admission.enqueue(step, cost: 1, in: flow, timeout: .seconds(5), now: now)
            guard step < 2_000 || admission.nextDeadline <= now else { continue }
            let started = admission.takeStartable(now: now)
            if step >= 2_000 { groups.append(started.count) }
        }
        #expect(groups == Array(repeating: size, count: 600 / interval / size))
    }

    /// Returns the pauses during 1,000 refusals, among which other requests may pass.
    private func pauses(otherEvery period: Int = .max, gap: Int = 1, wait: Int) -> [Int] {
        var streak = ExcessStreak()
        return (1...1_000).compactMap { step in
            let now = Instant.zero + .milliseconds(5_000 + step * gap)
            streak.noteArrival()
            guard step % period != 0 else { return nil }
            streak.noteExcess(now: now)
            return streak.beginPause(wait: .milliseconds(wait), now: now)?.wholeMilliseconds
        }
    }

    @Test func `a connection pauses only while it sends nothing but excess`() {
        #expect(pauses(wait: 900) == Array(repeating: 20, count: 40))
        #expect(pauses(wait: 50) == Array(repeating: 5, count: 160))
        #expect(pauses(otherEvery: 150, wait: 900).isEmpty)
        #expect(pauses(gap: 300, wait: 900).isEmpty)
    }

    @Test func `the window grows with the served work, and returns to its least size`() {
        var window = AdmissionWindow(sizeMin: 100, span: .milliseconds(100))
        for round in 1...40 {
            window.note(served: round <= 20 ? 5_000 : 0)
            window.update(now: .zero + .milliseconds(100 * round))
            if round == 20 { #expect((4_900...5_000).contains(window.size)) }
        }
        #expect(window.size == 100)
    }
}
