import TenonCore
import TenonKV
import Testing

@testable import TenonReplica

/// The turns of readers and writers (Rule S16).
@Suite struct WritePausesTests {
    private var pauses = WritePauses()
    private let read = LockRequest(
        reads: ["a"], writes: [], scanned: [KeyInterval(lower: "m", upper: "p")])

    private func at(_ milliseconds: Int) -> Instant { Instant.zero + .milliseconds(milliseconds) }
    private func search(_ id: UInt64) -> WritePauses.Owner { .search(id, number: 0) }
    private func write(_ key: Bytes) -> LockRequest { LockRequest(reads: [], writes: [key]) }

    /// Begins a pause of 100 ms after version 10.
    @discardableResult
    private mutating func begin(_ owner: WritePauses.Owner, at time: Int) -> Bool {
        pauses.begin(
            owner, for: read, after: Timestamp(10), lasting: .milliseconds(100), now: at(time))
    }

    private mutating func delays(_ request: LockRequest) -> Bool {
        pauses.delay(request, now: at(0)) != nil
    }

    @Test mutating func `a pause delays only the writes of its keys`() {
        begin(search(1), at: 0)
        let deletion = LockRequest(
            reads: [], writes: [], ranges: [KeyInterval(lower: "", upper: "b")])
        let requests = [write("a"), write("n"), deletion, write("b"), write("p"), read]
        #expect(requests.map { delays($0) } == [true, true, true, false, false, false])
    }

    @Test mutating func `the writers get half of the time for which they have waited`() {
        begin(search(1), at: 0)
        _ = delays(write("a"))
        let begun = [begin(search(2), at: 4), begin(search(3), at: 5)]
        #expect(begun == [true, false])
        let steps = [
            pauses.end(search(1)), pauses.beginWritersTurn(now: at(50)),
            pauses.endExpired(now: at(104)), pauses.beginWritersTurn(now: at(104)),
        ]
        #expect(steps == [true, false, true, true])
        #expect(pauses.nextEnd == at(156) && pauses.mustWait(search(0), now: at(155)))
        let ends = [pauses.endWritersTurn(now: at(155)), pauses.endWritersTurn(now: at(156))]
        #expect(ends == [false, true] && pauses.isIdle)
    }

    @Test mutating func `a search waits for no higher one, and then ends with it at the latest`() {
        begin(search(5), at: 0)
        _ = delays(write("a"))
        let local = WritePauses.Owner.request(.init(1), RequestID(1))
        let owners = [search(6), local, search(4), .search(5, number: 1)]
        #expect(owners.map { begin($0, at: 60) } == [false, false, true, true])
        _ = pauses.endExpired(now: at(100))
        #expect(pauses.isEmpty)
    }

    @Test mutating func `a pause knows the last change of its own keys`() {
        begin(search(1), at: 0)
        pauses.note(applied: write("n"), through: Timestamp(20))
        pauses.note(applied: write("z"), through: Timestamp(30))
        #expect(pauses.isUnchanged(read, of: search(1), since: Timestamp(20)))
        #expect(!pauses.isUnchanged(read, of: search(1), since: Timestamp(19)))
        #expect(!pauses.isUnchanged(read, of: search(2), since: Timestamp(20)))
        let other = LockRequest(reads: ["z"], writes: [])
        #expect(!pauses.isUnchanged(other, of: search(1), since: Timestamp(20)))
    }

    @Test mutating func `the number of pauses is bounded`() {
        let begun = (0...WritePauses.countMax).map { begin(search(UInt64($0)), at: 0) }
        #expect(begun.firstIndex(of: false) == WritePauses.countMax)
    }
}
