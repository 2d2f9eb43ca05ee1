import FoundationEssentials
import TenonClient
import TenonCore
import TenonLocalCluster
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

/// The model of the drill `everything` accepts a right history, and names each wrong change of it.
struct MixedModelTests {
    private var history = MixedHistory()

    /// A transfer at 10 ms, a lock from 20 to 120, a lifetime from 30 to 80, and a deletion at 50.
    init() {
        history.leases = ["lock": .milliseconds(100)]
        history.writes = [
            .init(
                steps: [.add(-5, to: "a"), .add(5, to: "b"), .put("c", "note")],
                outcome: .applied(at(10)), ticks: 1...2),
            .init(
                steps: [.put("t", "token", lifetime: .milliseconds(50))],
                lock: item("lock", "me", 20), outcome: .applied(at(30)), ticks: 3...4),
        ]
        history.deletions = [
            .init(keys: KeyInterval(lower: "c", upper: "d"), versions: [at(50)], ticks: 5...6)
        ]
        report(10, put("a", "-5"), put("b", "5"), put("c", "note"))
        report(20, put("lock", "me"))
        report(30, put("t", "token"))
        report(50, .deleteRange(from: "c", to: "d"))
        report(80, .delete(key: "t"))
        report(120, .delete(key: "lock"))
    }

    private func at(_ time: UInt64) -> Version { Version(WallTime(milliseconds: time)) }
    private func put(_ key: Bytes, _ value: Bytes) -> Change { .put(key: key, value: value) }

    private func item(_ key: Bytes, _ value: Bytes, _ time: UInt64 = 10) -> Item {
        Item(key: key, value: StoredValue(bytes: value, version: at(time)))
    }

    /// Sets the changes that both watches report at a time.
    private mutating func report(_ time: UInt64, _ changes: Change...) {
        let others = history.orderedEvents.filter { $0.version != at(time) }
        history.orderedEvents = (others + [(at(time), changes)]).sorted { $0.version < $1.version }
        history.resumedEvents = history.orderedEvents
    }

    private var problems: Set<String> {
        Set(MixedModel(judging: history).violations.map { String($0.prefix { $0 != ":" }) })
    }

    private mutating func scan(_ pages: [Item]..., at time: UInt64 = 60, isReversed: Bool = false) {
        history.reads = [
            .init(
                keys: KeyInterval(lower: "a", upper: "d"), isReversed: isReversed,
                pages: pages.map { (at(time), $0) }, ticks: 7...8)
        ]
    }

    @Test mutating func `a scan has each current key once and in order`() {
        let (first, second) = (item("a", "-5"), item("b", "5"))
        scan([first], [], [second])
        #expect(problems == [])
        scan([second], [first], isReversed: true)
        #expect(problems == [])
        scan([first], [first, second])
        #expect(problems == ["a scan repeats or misplaces a key"])
        for only in [first, second] {
            scan([only])
            #expect(problems == ["a read misses a key"])
        }
        scan([first, second, item("c", "note")])
        #expect(problems == ["a read has a wrong value"])
        scan([first, second, item("c", "note")], at: 40)
        #expect(problems == ["a read is stale"])
        history.reads[0].ticks = 5...8
        #expect(problems == [])
    }

    @Test mutating func `a scan shows all of a transfer, or nothing`() {
        history.writes.append(
            .init(
                steps: [.add(-1, to: "a"), .add(1, to: "b")], outcome: .applied(at(70)),
                ticks: 7...9))
        report(70, put("a", "-6"), put("b", "6"))
        scan([item("a", "-6", 70)], [item("b", "6", 70)], at: 75)
        #expect(problems == [])
        history.reads[0].pages[0] = (at(60), [item("a", "-5")])
        #expect(problems == ["a scan shows a part of a write"])
    }

    @Test mutating func `a write happens as its outcome says`() {
        history.writes[0].outcome = .unknown
        #expect(problems == [])
        history.writes[0].outcome = .notApplied
        #expect(problems == ["a value comes from no accepted write"])
        report(10)
        history.writes[0].outcome = .unknown
        #expect(problems == [])
        history.writes[0].outcome = .applied(at(10))
        #expect(problems == ["an acknowledged write is lost"])
        #expect(MixedModel(judging: history).lost == 1)
    }

    @Test mutating func `an unknown write happens wholly and once`() {
        history.writes[0].outcome = .unknown
        report(15, put("a", "-10"), put("b", "10"), put("c", "note"))
        #expect(problems == ["a value comes from no accepted write"])
        report(15)
        report(10, put("a", "-5"), put("c", "note"))
        #expect(problems == ["a write has happened in part"])
    }

    @Test mutating func `an append has one key, with the version of its write`() {
        func key(_ time: UInt64, _ tieBreaker: UInt32 = 7) -> Bytes {
            AppendedKey(prefix: "e", tieBreaker: tieBreaker).completed(at: at(time))
        }
        history.writes.append(
            .init(steps: [.append("1", to: "e")], outcome: .applied(at(40)), ticks: 5...6))
        report(40, put(key(40), "1"))
        #expect(problems == [])
        report(40, put(key(40), "1"), put(key(40, 8), "1"))
        #expect(problems == ["a value comes from no accepted write"])
        report(40, put(key(39), "1"))
        #expect(problems.contains("an acknowledged write is lost"))
    }

    @Test mutating func `writes keep their order in real time`() {
        history.writes.append(
            .init(steps: [.put("c", "x")], outcome: .applied(at(5)), ticks: 3...4))
        report(5, put("c", "x"))
        #expect(problems == ["a write is ordered before an earlier write"])
    }

    @Test mutating func `a range deletion removes its keys, and no others`() {
        report(50)
        #expect(problems == ["a range deletion has left a key"])
        history.deletions[0].versions = nil
        #expect(problems == [])
        report(50, .deleteRange(from: "b", to: "d"))
        #expect(problems == ["a value has vanished"])
        report(50, .deleteRange(from: "c", to: "d"))
        #expect(problems == [])
        history.writes.append(.init(steps: [.put("c", "x")], outcome: .unknown, ticks: 7...8))
        report(60, put("c", "x"))
        report(70, .deleteRange(from: "c", to: "d"))
        #expect(problems == ["a value has vanished"])
    }

    @Test mutating func `a range deletion has one version`() {
        history.deletions[0].versions = [at(50), at(51)]
        #expect(problems == ["a range deletion is not atomic"])
    }

    @Test mutating func `no value expires early`() {
        report(79, .delete(key: "t"))
        #expect(problems == ["a value expires early"])
    }

    @Test mutating func `a lock has one holder for its whole lease`() {
        report(25, put("lock", "other"))
        #expect(problems == ["a lock has two holders", "a write has passed without its lock"])
        report(25)
        history.writes.append(history.writes[1])
        history.writes[2].outcome = .conditionFailed(at(130))
        #expect(problems == [])
        report(119, .delete(key: "lock"))
        #expect(problems == ["a lock is lost within its lease"])
        history.writes[1].lock = item("lock", "me", 21)
        #expect(problems.contains("a lock has a wrong token"))
    }

    @Test mutating func `a watch reports each change once`() {
        history.resumedEvents.append(history.resumedEvents[0])
        #expect(problems == ["a watch repeats a change"])
        history.resumedEvents.removeLast(2)
        #expect(problems == ["two watches differ"])
        history.resumedEvents = history.orderedEvents
        history.orderedEvents.swapAt(0, 1)
        #expect(problems == ["an ordered watch reports version \(at(10)) after \(at(20))"])
    }

    @Test mutating func `a watch reports a transaction in one event`() {
        let (version, changes) = history.resumedEvents.removeFirst()
        history.resumedEvents.insert(
            contentsOf: [(version, [changes[0]]), (version, Array(changes[1...]))], at: 0)
        #expect(problems == ["a watch shows a part of a write"])
    }

    @Test mutating func `a restore has the values and lifetimes of its version`() {
        history.copies = [
            .init(
                name: "it", version: at(60), values: ["a": "-5", "b": "5", "lock": "me"],
                expiring: ["lock"], readBefore: at(80))
        ]
        #expect(problems == [])
        history.copies[0].readBefore = at(79)
        #expect(problems == ["it has a wrong value"])
        history.copies[0].values["t"] = "token"
        #expect(problems == ["it has a wrong lifetime"])
    }

    @Test func `a round fails if a kind of load or fault never happened`() {
        var history = history
        history.counts = Dictionary(uniqueKeysWithValues: MixedActivity.allCases.map { ($0, 1) })
        func judged(_ error: String? = nil) -> DrillReport {
            EverythingFigures(rounds: [.init(seed: 7, history, brokenBy: error)])
                .report
        }
        #expect(judged().verdict == .passed)
        #expect(judged("n1 has ended").verdict == .failed)
        history.counts[.merge] = nil
        #expect(judged().failures == ["seed 7: the round had no merge"])
    }

    @Test func `a race report in the log of a node is found`() throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "\(UUID())").path
        defer { try? LocalFile.remove(folder) }
        let line = "WARNING: ThreadSanitizer: data race (pid=7)"
        for (node, text) in [("n1", "started\n"), ("n2", "started\n\(line)\n")] {
            try LocalFile.makeFolder("\(folder)/\(node)")
            try LocalFile.write(text, to: "\(folder)/\(node)/log")
        }
        #expect(try EverythingDrill.sanitizerReports(in: folder) == ["n2/log: \(line)"])
    }
}
