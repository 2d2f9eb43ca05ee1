import Testing

@testable import TenonEtcd

@Suite struct IdleLeaseTests {
    /// A cut-over and the leases of its etcd, under virtual time.
    private struct Bench {
        private static let roundTrip = Duration.milliseconds(5)

        private let lifetimes: [Int64: Int64]
        private var ends: [Int64: ContinuousClock.Instant]
        private(set) var leases: IdleLeases
        private(set) var now: ContinuousClock.Instant
        /// The least time that a lease had left at a look.
        private(set) var margin = Duration.seconds(1_000_000)
        private(set) var withClient: Set<Int64> = []

        init(_ lifetimes: [Int64: Int64]) {
            let start = ContinuousClock.now
            let ids = lifetimes.sorted { $0.value < $1.value }.map(\.key)
            (self.lifetimes, leases, now) = (lifetimes, IdleLeases(ids), start)
            ends = lifetimes.mapValues { start + .seconds($0) }
        }

        mutating func renew(_ id: Int64) { ends[id] = now + .seconds(lifetimes[id] ?? 0) }

        mutating func resetMargin() { margin = .seconds(1_000_000) }

        /// Runs a round and the pause after it. Returns the leases that got a look.
        @discardableResult
        mutating func round(ofAll: Bool = false) -> Set<Int64> {
            var seen: Set<Int64> = []
            leases.beginRound(at: now, ofAll: ofAll)
            while let id = leases.next(at: now) {
                seen.insert(id)
                look(at: id)
            }
            now += IdleLeases.pause
            return seen
        }

        mutating func pass(seconds: Int64) {
            let end = now + .seconds(seconds)
            while now < end { round() }
        }

        private mutating func look(at id: Int64) {
            let asked = now
            now += Self.roundTrip
            let left = (ends[id] ?? now) - now
            margin = min(margin, left)
            let verdict = leases.note(
                id, seconds: lifetimes[id] ?? 0, left: left.components.seconds, asked: asked,
                answered: now)
            switch verdict {
            case .leave: break
            case .hasClient: withClient.insert(id)
            case .renew:
                now += Self.roundTrip
                renew(id)
                leases.noteRenewal(of: id, at: now)
            }
        }
    }

    @Test(arguments: [2, 5, 20] as [Int64])
    func `a short lease outlasts the rounds over many long leases`(seconds: Int64) {
        var lifetimes: [Int64: Int64] = [0: seconds]
        for id: Int64 in 1...5_000 { lifetimes[id] = 3_600 }
        var bench = Bench(lifetimes)
        for ofAll in [false, true] {
            let count = bench.round(ofAll: ofAll).count
            #expect(count == lifetimes.count)
        }
        bench.round()
        #expect(bench.margin > .milliseconds(500))
        #expect(bench.withClient.isEmpty)
        #expect((1...5_000).allSatisfy { bench.leases.secondsUntilIdle($0, at: bench.now) != nil })
    }

    @Test func `a round ends although short leases always need a renewal`() {
        var lifetimes: [Int64: Int64] = [:]
        for id: Int64 in 1...500 { lifetimes[id] = id <= 300 ? 2 : 3_600 }
        var bench = Bench(lifetimes)
        let count = bench.round().count
        #expect(count == lifetimes.count)
    }

    @Test(arguments: [10, 60, 3_600] as [Int64])
    func `a lease is idle after 60 percent, and then keeps half of its lifetime`(seconds: Int64) {
        var bench = Bench([1: seconds])
        bench.pass(seconds: seconds * 3 / 5)
        #expect(bench.leases.secondsUntilIdle(1, at: bench.now) != nil)
        bench.pass(seconds: seconds / 10)
        #expect(bench.leases.secondsUntilIdle(1, at: bench.now) == nil)
        bench.resetMargin()
        bench.pass(seconds: 2 * seconds)
        #expect(bench.margin > .seconds(seconds) / 2)
        #expect(bench.withClient.isEmpty)
    }

    @Test(arguments: [3, 9] as [Int64])
    func `a client's renewal shows, also on a lease that was idle`(after seconds: Int64) {
        var bench = Bench([1: 10, 2: 10])
        bench.pass(seconds: seconds)
        bench.renew(2)
        bench.round(ofAll: true)
        #expect(bench.withClient == [2])
    }
}
