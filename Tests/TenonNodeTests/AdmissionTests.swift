import TenonCore
import Testing

@testable import TenonNode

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
