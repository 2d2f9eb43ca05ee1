import TenonCore
import TenonDispatch
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// The probes, checks and pauses of reads over tablets, in a cluster (Rule S16).
///
/// The scenario `instants` adds splits, merges, skewed clocks and failures.
@Suite(.needs(.optimisedEngine)) struct CutTests {
    private let stage: CutStage
    private let key = CutStage.keys[0]
    private let pause = CutRequest.Pause(search: 1, number: 0, milliseconds: 300)

    init() throws { stage = try CutStage() }

    private var cluster: SimulatedCluster { stage.cluster }

    private func probe(_ pause: CutRequest.Pause? = nil) throws -> Timestamp {
        let answer = try #require(stage.cut(key, pause: pause).cut)
        #expect(answer.isSteady)
        return answer.point.version
    }

    private func isSteady(since version: Timestamp, _ pause: CutRequest.Pause? = nil) throws -> Bool
    {
        try #require(stage.cut(key, since: version, pause: pause).cut).isSteady
    }

    @Test func `a check fails if a key has changed, or may have changed`() throws {
        var version = try probe()
        #expect(try isSteady(since: version))
        stage.put("!other")
        // Only now does the tablet begin to keep its recent changes.
        #expect(try !isSteady(since: version))
        version = try probe()
        stage.put("!other")
        #expect(try isSteady(since: version))
        stage.put(key)
        #expect(try !isSteady(since: version))
        version = try probe()
        stage.write(.deleteRange(from: "!", to: "!b"), at: key)
        #expect(try !isSteady(since: version))
    }

    @Test func `an open transaction fails a check, and delays a probe`() throws {
        let (version, prepares) = (try probe(), stage.prepares(1, writing: [key, "Z"]))
        stage.start(prepares[0], at: key)
        #expect(try !isSteady(since: version))
        let waiting = stage.cut(key)
        #expect(waiting.result == nil)
        let vote = try #require(stage.start(prepares[1], at: "Z").vote)
        let answer = try #require(waiting.cut)
        #expect(answer.isSteady && answer.point.version >= vote.version)
    }

    @Test func `a stale probe states no age for a version below an open transaction`() throws {
        let vote = try #require(
            stage.start(stage.prepares(1, writing: [key, "Z"])[0], at: key).vote)
        var request = CutRequest(keys: [key])
        request.staleness = .any
        let old = try #require(stage.start(.cut(request), at: key).cut)
        #expect(old.point.version == vote.version.previous && old.point.age == .unknown)
    }

    @Test func `a probe with a bound for its age waits for an open transaction`() throws {
        let prepares = stage.prepares(1, writing: [key, "Z"])
        stage.start(prepares[0], at: key)
        var request = CutRequest(keys: [key])
        request.staleness = .within(milliseconds: 5_000)
        let waiting = stage.start(.cut(request), at: key)
        #expect(waiting.result == nil)
        let vote = try #require(stage.start(prepares[1], at: "Z").vote)
        let answer = try #require(waiting.cut)
        #expect(answer.isSteady && answer.point.version >= vote.version)
    }

    @Test func `a pause holds the writes of its keys until its check`() throws {
        // The writes of other keys displace all recent changes.
        try stage.leader(at: key).tablet.reads.watches.recentBytesMax = 0
        let version = try probe(pause)
        let (paused, other) = (stage.put(key), stage.put("!other"))
        #expect(paused.result == nil && other.outcome != nil)
        #expect(try isSteady(since: version, pause))
        #expect(paused.outcome != nil)
    }

    @Test func `a pause ends a transaction whose other prepare it may hold back`() throws {
        let prepares = stage.prepares(1, writing: [key, "Z"])
        stage.start(prepares[0], at: key)
        stage.cut("Z", pause: pause)
        let held = stage.start(prepares[1], at: "Z")
        #expect(held.result == nil)
        _ = try probe(pause)
        #expect(held.outcome == .declined)
    }

    @Test func `the pause of a lost reader ends, and the writers then have their turn`() throws {
        let endless = CutRequest.Pause(search: 1, number: 0, milliseconds: .max)
        let (version, write) = (try probe(endless), stage.put(key))
        let next = stage.cut(key, pause: CutRequest.Pause(search: 2, number: 0, milliseconds: 50))
        let time = try stage.wait(for: write)
        #expect(
            write.outcome != nil && (.milliseconds(900)...(.milliseconds(1_200))).contains(time))
        #expect(next.result == nil && stage.put(key).outcome != nil)
        #expect(try stage.wait(for: next) < .milliseconds(600))
        #expect(try !isSteady(since: version, endless))
    }

    @Test func `a new leader has no pause, and fails the check after a write`() throws {
        let long = CutRequest.Pause(search: 1, number: 0, milliseconds: 1_000)
        let (version, write) = (try probe(long), stage.put(key))
        let target = NodeID(UInt32(try stage.leader(at: "Z").node))
        stage.start(.transferLeadership(to: target), at: key)
        #expect(try stage.wait(for: write) < .milliseconds(400) && write.outcome != nil)
        #expect(try !isSteady(since: version, long))
    }

    @Test(arguments: [0, 60])
    func `searches and transactions on the same keys all advance`(roundTrip: Int) throws {
        cluster.distances.roundTrip = .milliseconds(roundTrip)
        let tablets = try #require(cluster.host(1).node?.describe().tablets)
        let parts = CutStage.keys.flatMap { key in
            tablets.filter { $0.id == cluster.tablet(holding: key) }.map {
                CutSearch.Part($0, ranges: [$0.keys])
            }
        }
        let programs = (0..<7).map { _ in RoundClient(cluster) }
        var (ends, mostFailures, number) = (programs.map { _ in 0 }, 0, UInt64(0))
        var ids = SeededGenerator(seed: 1)
        for place in 0..<3 {
            let keys = CutStage.keys.map { Bytes($0.array + [UInt8(place)]) }
            func transaction() -> [RequestBody] {
                number += 1
                return stage.prepares(number, writing: keys)
            }
            programs[place].send(transaction()) { replies, _ in
                if replies.allSatisfy({ $0.vote != nil }) { ends[place] += 1 }
                return transaction()
            }
        }
        for place in 3..<7 {
            var search = CutSearch(of: parts, for: .read, id: ids.next())
            programs[place].send(search.requests.map { .cut($0) }) { replies, time in
                search.take(replies.compactMap(\.cut), after: time)
                mostFailures = max(mostFailures, search.failures)
                if search.versions != nil {
                    ends[place] += 1
                    search = CutSearch(of: parts, for: .read, id: ids.next())
                }
                return search.requests.map { .cut($0) }
            }
        }
        let time = TimeSpan.milliseconds(1_000 + 200 * roundTrip)
        let haveAdvanced = cluster.run(within: time) { ends.allSatisfy { $0 >= 10 } }
        #expect(haveAdvanced && (1...3).contains(mostFailures), "\(ends), \(mostFailures)")
        withExtendedLifetime(programs) {}
    }

    /// Reads a cause and its effect in one tablet. The cause gets the higher version, because the
    /// clock of its other tablet is ahead, and this tablet learns of the commit late.
    private func readDuringInversion() throws -> [Bytes?] {
        let (own, fast) = (try stage.leader(at: key), try stage.leader(at: "~b"))
        let earlier = stage.prepares(1, writing: [key, "Z"])
        stage.start(earlier[0], at: key)
        let read = stage.start(.getMany(keys: [key, "!cause", "!effect"], at: nil), at: key)
        fast.tablet.clock.observe(Timestamp(cluster.wallTime.later(by: .milliseconds(400))))
        cluster.cut(from: fast.node, to: own.node)
        let keys: [Bytes] = ["!cause", "~b"]
        for (prepare, key) in zip(stage.prepares(2, writing: keys), keys) {
            try #require(stage.start(prepare, at: key).vote != nil)
        }
        try #require(stage.put("!effect").outcome != nil)
        stage.start(earlier[1], at: "Z")
        // Without a pause, this transaction keeps the keys locked.
        stage.start(stage.prepares(3, writing: [key, "Z"])[0], at: key)
        cluster.heal()
        try stage.wait(for: read)
        guard case .answer(.values(let values, _)) = read.result else { return [] }
        return values.map { $0?.bytes }
    }

    @Test func `a read in one tablet sees no write without its cause`() throws {
        #expect(try readDuringInversion() == ["new", "new", "new"])
    }

    /// Appends after the commit of another append, whose other tablet has a clock that is ahead.
    /// Returns whether the later append has the higher version (Rule S15).
    private func appendsInOrder() throws -> Bool {
        func append(_ tieBreaker: UInt32) -> Operation {
            .append(AppendedKey(prefix: key, tieBreaker: tieBreaker), value: "")
        }
        let (own, fast) = (try stage.leader(at: key), try stage.leader(at: "~b"))
        fast.tablet.clock.observe(Timestamp(cluster.wallTime.later(by: .milliseconds(400))))
        cluster.cut(from: fast.node, to: own.node)
        let steps = [append(1), .put(key: "~b", value: "paid", condition: .none)]
        let prepares = stage.prepares(1, of: steps, at: [key, "~b"])
        stage.start(prepares[0], at: key)
        let earlier = try #require(stage.start(prepares[1], at: "~b").vote).version
        let later = stage.write(
            .transaction(Transaction(conditions: [], then: [append(2)])), at: key)
        cluster.heal()
        try stage.wait(for: later)
        guard case .transaction(let version, _, _) = later.outcome else {
            throw Refusal(.invalid, "the later append has not run")
        }
        return version > earlier
    }

    @Test func `an append lies behind one whose commit its tablet has not learnt yet`() throws {
        #expect(try appendsInOrder())
    }

    #if PLANTED_FAULTS
        @Test func `an append that passes an earlier one is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .appendPassesEarlierOne
                let isInOrder = try CutTests().appendsInOrder()
                precondition(!isInOrder, "the planted fault has no effect")
            }
        }

        @Test func `a read that splits the real time is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .readSplitsRealTime
                let values = try CutTests().readDuringInversion()
                precondition(values == ["new", nil, "new"], "the read finds \(values)")
            }
        }
    #endif
}
