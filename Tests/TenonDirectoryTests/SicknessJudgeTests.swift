import TenonCore
import TenonDirectory
import TenonWire
import Testing

/// The verdicts about nodes that answer, from their reports alone (Rule R8).
struct SicknessJudgeTests {
    /// A judge that hears all nodes but the `silent` ones.
    private struct Court {
        var judge = SicknessJudge()
        var silent: Set<Int> = []
        var boot = BootNumber(1)
        private let directory: Directory
        private var now = Instant.zero

        init(nodes: Int = 3, witness: Int? = nil) {
            let all = (1...nodes).map { number in
                var node = Directory.Node(
                    id: NodeID(UInt32(number)), name: "n", address: "", locality: "")
                node.isWitness = number == witness
                return node
            }
            directory = Directory(nodes: all, keyspaces: [], tablets: [])
            pass(1)
        }

        /// Lets seconds pass with these reports. Returns the nodes that were sick at any time.
        @discardableResult
        mutating func pass(_ seconds: Int, _ reports: [Int: Vitals] = [:]) -> [Int] {
            var condemned: Set<Int> = []
            for _ in 0..<seconds {
                now = now + .seconds(1)
                for (node, vitals) in reports {
                    judge.take(vitals, from: NodeID(UInt32(node)), now: now)
                }
                judge.look(at: directory, now: now) { [silent, boot] in
                    silent.contains(Int($0.rawValue)) ? nil : boot
                }
                condemned.formUnion(sick)
            }
            return condemned.sorted()
        }

        var sick: [Int] {
            directory.nodes.filter { judge.isSick($0.id) }.map { Int($0.id.rawValue) }
        }
    }

    private static let throttled = Vitals(lostPercent: 70, lastingPercent: 60)
    private static let freezing = Vitals(lostPercent: 16, freezes: 3)
    private static let hung = Vitals(logWait: .seconds(6))
    private static let symptoms = [throttled, freezing, hung]

    @Test(arguments: symptoms)
    func `a node is sick while it alone has a symptom`(symptom: Vitals) {
        var court = Court()
        #expect(court.pass(1, [2: symptom]) == [2])
        #expect(court.judge.troubles(of: NodeID(2)) == (symptom == Self.hung ? .stalled : .slow))
        court.pass(13)
        #expect(court.sick == [])
    }

    @Test(arguments: symptoms)
    func `a symptom of most nodes condemns none, even if it ends unevenly`(symptom: Vitals) {
        var court = Court(nodes: 5)
        #expect(court.pass(600, [1: symptom, 2: symptom, 3: symptom]) == [])
        let fading = symptom == Self.hung ? Vitals(freezes: 1) : symptom
        #expect(court.pass(1, [2: fading, 3: fading]) + court.pass(20) == [])
    }

    @Test func `a node must be much slower than its peers`() {
        var court = Court()
        let busy = Vitals(lostPercent: 20)
        #expect(court.pass(60, [1: Self.throttled, 2: busy, 3: busy]) == [])
    }

    @Test func `one or two long pauses are no sickness`() {
        var court = Court()
        #expect(
            court.pass(60, [1: Vitals(logWait: .seconds(2), lostPercent: 33, freezes: 2)]) == [])
    }

    @Test func `silent nodes and witnesses do not count as well`() {
        var court = Court(nodes: 5, witness: 5)
        court.silent = [3, 4]
        #expect(court.pass(60, [1: Self.throttled, 2: Self.throttled]) == [])
        #expect(court.pass(5, [1: Self.throttled]) == [1])
    }

    @Test func `each relapse doubles the time of a verdict, and a restart ends it`() {
        var court = Court()
        for hold in [10, 20, 40] {
            court.pass(1, [1: Self.throttled])
            court.pass(hold - 1, [1: Vitals()])
            #expect(court.sick == [1])
            court.pass(1)
            #expect(court.sick == [])
        }
        court.pass(1, [1: Self.throttled])
        court.boot = BootNumber(2)
        #expect(court.pass(1) == [])
    }

    @Test func `a second node that falls sick beside the first one is no wandering load`() {
        var court = Court(nodes: 5)
        court.pass(5, [1: Self.throttled])
        #expect(court.pass(1, [1: Self.throttled, 2: Self.throttled]) == [1, 2])
    }
}
