import TenonCore
import Testing

@testable import TenonPeerWire
@testable import TenonReplica

/// The messages that end a transaction, and their cost (Rule S10).
@Suite struct VoteExchangeTests {
    private static func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    @Test(arguments: [2, 4, 32], [false, true])
    func `each further tablet costs four brief messages`(count: Int, isReversed: Bool) throws {
        var tablets = VotingTablets(count)
        for place in 0..<count {
            try tablets.vote(isReversed ? count - 1 - place : place)
            try tablets.deliverAll()
        }
        // No time has passed, so no lock has waited for a repetition.
        #expect(tablets.stages.allSatisfy { $0 == .committed })
        try tablets.run(for: .seconds(2))
        #expect(tablets.stages.allSatisfy { $0 == .forgotten })
        #expect(tablets.sent.count == 4 * (count - 1))
        #expect(tablets.sent.allSatisfy { $0.count <= 65 })
    }

    @Test func `the later of two voters commits without waiting for an answer`() throws {
        var tablets = VotingTablets(2)
        try tablets.vote(0)
        try tablets.deliverAll()
        try tablets.vote(1)
        #expect(tablets.stages == [.open, .committed])
    }

    @Test(arguments: [4, 32])
    func `the end of a dead client's transaction costs messages in proportion`(count: Int) throws {
        var tablets = VotingTablets(count)
        for place in 0..<count / 2 { try tablets.vote(place) }
        try tablets.run(for: .milliseconds(1_100))
        #expect(Set(tablets.stages) == [.aborted, .declined])
        // Each of ten rounds has a question and an answer for a tablet.
        #expect(tablets.sent.count <= 25 * count)
    }

    @Test func `a missing vote is demanded after exactly a second`() throws {
        var tablets = VotingTablets(2)
        try tablets.vote(0)
        try tablets.run(for: .milliseconds(900))
        #expect(tablets.stages == [.open, .unasked])
        try tablets.tick()
        try tablets.deliverAll()
        #expect(tablets.stages == [.aborted, .declined])
    }

    @Test(arguments: 0..<4)
    func `a no vote frees all locks without a repetition`(declining: Int) throws {
        var tablets = VotingTablets(4)
        for place in 0..<4 { try tablets.vote(place, isYes: place != declining) }
        try tablets.deliverAll()
        #expect(tablets.isOver)
    }

    @Test func `a no vote frees the locks although the collector gets no prepare`() throws {
        var tablets = VotingTablets(3)
        try tablets.vote(1)
        try tablets.vote(2, isYes: false)
        try tablets.run(for: .milliseconds(100))
        #expect(tablets.stages == [.declined, .aborted, .declined])
    }

    @Test(arguments: [0, 2])
    func `all voters find the tablet that does not answer, and only this one`(down: Int) throws {
        var tablets = VotingTablets(4)
        tablets.stages[down] = .silent
        for place in 0..<4 { try tablets.vote(place) }
        try tablets.run(for: .milliseconds(2_200))
        for place in 0..<4 where place != down {
            #expect(tablets.silent(at: place) == [tablets.header.participants[down].tablet])
        }
    }

    @Test(arguments: [VotingTablets.Stage.silent, .deleted])
    func `a commit reaches all, although the collector has told only one tablet`(
        collector: VotingTablets.Stage
    ) throws {
        var tablets = VotingTablets(4)
        for place in 0..<4 { try tablets.vote(place) }
        for vote in exchange(&tablets.wire, with: []) { try tablets.deliver(vote) }
        tablets.wire.removeLast(2)
        tablets.stages[VotingTablets.collector] = collector
        try tablets.run(for: .seconds(4))
        let end: VotingTablets.Stage = collector == .deleted ? .forgotten : .committed
        try Self.check(tablets.stages.dropFirst().allSatisfy { $0 == end }, "locks end")
    }

    @Test func `an early vote for another list of participants does not count`() throws {
        var (before, after) = (VotingTablets(2), VotingTablets(2, generation: Generation(2)))
        try before.vote(0)
        try after.deliver(before.wire[0])
        try after.vote(1)
        #expect(after.stages == [.unasked, .open])
    }

    @Test func `a brief vote keeps its bytes, and no part of it is a message`() throws {
        var tablets = VotingTablets(2)
        try tablets.vote(0)
        var expected = ByteWriter()
        expected.uint8(36)
        tablets.header.id.encode(to: &expected)
        for word in [tablets.header.participants.digest, 2, 3] { expected.uint64(word) }
        let bytes = expected.take() + [3, 0, 0, 0, 0, 0, 1, 100, 0, 0, 0, 0, 0, 0, 0, 1]
        #expect(tablets.sent == [bytes])
        for count in 0..<bytes.count {
            var reader = ByteReader(Array(bytes.prefix(count)))
            #expect(throws: DecodingError.self) { try NodeMessage(from: &reader) }
        }
    }

    /// Lets a tablet vote, change its leader or upgrade. Or delivers, repeats or loses a message.
    private static func disturb(_ tablets: inout VotingTablets, _ draws: inout SeededGenerator)
        throws
    {
        let place = Int(draws.below(UInt64(tablets.stages.count)))
        switch draws.below(20) {
        case 0..<5: try tablets.vote(place, isYes: draws.below(20) > 0)
        case 5: try tablets.changeLeader(of: place)
        case 6: try tablets.tick()
        case 7: for _ in 0..<draws.below(12) { try tablets.tick() }
        case let fate:
            guard !tablets.wire.isEmpty else { return }
            let index = Int(draws.below(UInt64(tablets.wire.count)))
            let message = fate == 8 ? tablets.wire[index] : tablets.wire.remove(at: index)
            if fate < 17 { try tablets.deliver(message) }
        }
    }

    @Test func `losses and new leaders leave one outcome`() throws {
        var commits = 0
        for seed in 0..<300 as Range<UInt64> {
            var draws = SeededGenerator(seed: seed)
            var tablets = VotingTablets(2 + Int(seed % 4))
            for _ in 0..<80 { try Self.disturb(&tablets, &draws) }
            try tablets.run(for: .seconds(5))
            try Self.check(tablets.isOver, "locks end")
            if tablets.stages.contains(.forgotten) { commits += 1 }
        }
        #expect((50...280).contains(commits))
    }

    @Test func `a tablet remembers its commit while another one is open`() throws {
        var tablets = VotingTablets(3)
        for place in 0..<3 { try tablets.vote(place) }
        for vote in exchange(&tablets.wire, with: []) { try tablets.deliver(vote) }
        for _ in 0..<30 {
            while !tablets.wire.isEmpty {
                let message = tablets.wire.removeFirst()
                if message.to != TabletID(4) { try tablets.deliver(message) }
            }
            try tablets.tick()
        }
        #expect(tablets.stages == [.committed, .committed, .open])
        try tablets.run(for: .seconds(3))
        #expect(tablets.isOver)
    }

    #if PLANTED_FAULTS
        @Test func `the tests find their planted faults`() async {
            await #expect(processExitsWith: .success) {
                let tests = VoteExchangeTests()
                BrokenPromise.find(.unanimityAssumed, breaking: "a commit has all votes") {
                    try tests.`losses and new leaders leave one outcome`()
                }
                BrokenPromise.find(
                    .commitSettledEarly, breaking: "a commit is remembered until all have it"
                ) {
                    try tests.`a tablet remembers its commit while another one is open`()
                }
                BrokenPromise.find(.collectorAwaited, breaking: "locks end") {
                    try tests
                        .`a commit reaches all, although the collector has told only one tablet`(
                            collector: .silent)
                }
                BrokenPromise.find(.earlyVoteFitsAnyList, breaking: "a commit has all votes") {
                    try tests.`an early vote for another list of participants does not count`()
                }
            }
        }
    #endif
}
