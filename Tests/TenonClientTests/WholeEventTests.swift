import TenonCore
import TenonDispatch
import TenonWire
import Testing

/// A default watch of the tablets 1, 2 and 3, which begin at "", "h" and "p".
private struct Lanes {
    private(set) var progress: WatchProgress
    private var polls: [(poll: WatchProgress.Poll, tablet: Participant, request: WatchRequest)] = []

    static func tablets(at borders: [Bytes] = ["h", "p"], generation: Generation = .first)
        -> [TabletDescriptor]
    {
        ([""] + borders).enumerated().map { place, lower in
            TabletDescriptor(
                id: TabletID(UInt64(place) + 1), keyspace: .default, generation: generation,
                lower: lower, upper: borders.dropFirst(place).first)
        }
    }

    /// Begins after version 10. The tablets `answering` tell that they have had their keys by then.
    init(answering: [UInt64] = [1, 2, 3], logic: ClusterVersion = .newest) throws {
        progress = WatchProgress([.init(from: "", version: Timestamp(10))], isInOrder: false)
        progress.logic = logic
        progress.divide(among: Self.tablets())
        for tablet in answering { try answer(tablet, through: 10) }
    }

    mutating func divide(among tablets: [TabletDescriptor]) {
        progress.divide(among: tablets)
        polls = []
    }

    /// The tablets that are asked to reach a version, which can cost them a log entry.
    mutating func urged() -> [UInt64] {
        polls += progress.nextPolls()
        return polls.filter { $0.request.reaching != nil }.map(\.tablet.tablet.rawValue)
    }

    /// Answers the last request to a tablet. The changes have the version `through`.
    mutating func answer(
        _ tablet: UInt64, _ changes: [Change] = [], through: UInt64, with others: [UInt64] = [],
        of generation: Generation = .first, heldSince: UInt64 = 10, unknownThrough: UInt64 = 0
    ) throws {
        polls += progress.nextPolls()
        let asked = polls.remove(
            at: try #require(polls.lastIndex { $0.tablet.tablet == TabletID(tablet) }))
        let version = Timestamp(through)
        var batch = ChangeBatch(
            changes: changes.map { VersionedChange($0, at: version) }, through: version)
        if asked.request.asksForPartners {
            batch.partners = BatchPartners(
                keysHeldSince: Timestamp(heldSince), unknownThrough: Timestamp(unknownThrough),
                known: others.map {
                    .init(
                        Participant(tablet: TabletID($0), generation: generation), version: version)
                })
        }
        progress.received(batch, for: asked.poll)
    }

    mutating func event() -> [Change]? { progress.nextEvent()?.changes }
}

/// The waits with which a default watch keeps transactions whole (Rule D5).
@Suite struct WholeEventTests {
    private static let left = Change.delete(key: "a")
    private static let middle = Change.delete(key: "i")

    @Test func `a write of one tablet waits for no other tablet`() throws {
        var lanes = try Lanes()
        try lanes.answer(1, [Self.left], through: 20, with: [1])
        #expect(lanes.urged().isEmpty)
        #expect(lanes.event() == [Self.left])
    }

    @Test func `a transaction waits only for its partners`() throws {
        var lanes = try Lanes()
        try lanes.answer(1, [Self.left], through: 20, with: [1, 2])
        #expect(lanes.event() == nil)
        #expect(lanes.progress.position.map(\.version.rawValue) == [19, 10, 10])
        #expect(lanes.urged() == [2])
        try lanes.answer(2, [Self.middle], through: 20, with: [1, 2])
        #expect(lanes.event() == [Self.left, Self.middle])
    }

    @Test(arguments: [(9, Generation.first), (2, Generation.first.next)] as [(UInt64, Generation)])
    func `a partner that the directory lacks can have any keys`(
        tablet: UInt64, generation: Generation
    ) throws {
        var lanes = try Lanes()
        try lanes.answer(1, [Self.left], through: 20, with: [tablet], of: generation)
        #expect(lanes.urged() == [2, 3])
        #expect(lanes.progress.needsTablets)
        try lanes.answer(2, through: 20)
        #expect(lanes.event() == nil)
        try lanes.answer(3, through: 20)
        #expect(lanes.event() == [Self.left])
    }

    @Test func `changes from before a replica's start wait for all tablets`() throws {
        var lanes = try Lanes()
        try lanes.answer(1, [Self.left], through: 20, unknownThrough: 20)
        #expect(lanes.event() == nil)
        #expect(lanes.urged() == [2, 3])
    }

    @Test func `a transaction from before a split waits for the new tablet`() throws {
        var lanes = try Lanes(answering: [3])
        try lanes.answer(1, [Self.left], through: 20, heldSince: 30)
        #expect(lanes.event() == nil)
        try lanes.answer(2, through: 15, heldSince: 30)
        #expect(lanes.event() == nil)
        #expect(lanes.urged() == [2])
        try lanes.answer(2, [Self.middle], through: 20, heldSince: 30)
        #expect(lanes.event() == [Self.left, Self.middle])
    }

    @Test func `a part is still awaited after its tablet has changed`() throws {
        var lanes = try Lanes()
        try lanes.answer(1, [Self.left], through: 20, with: [2])
        var tablets = Lanes.tablets()
        tablets[1].generation = tablets[1].generation.next
        lanes.divide(among: tablets)
        try lanes.answer(2, through: 15)
        #expect(lanes.event() == nil)
        try lanes.answer(2, [Self.middle], through: 20)
        #expect(lanes.event() == [Self.left, Self.middle])
    }

    @Test func `the parts of a deleted range become one change, before all keys`() throws {
        var lanes = try Lanes()
        try lanes.answer(1, [.deleteRange(from: "b", to: "h"), Self.left], through: 20, with: [2])
        try lanes.answer(
            2, [.deleteRange(from: "h", to: "k"), Self.middle], through: 20, with: [1])
        #expect(lanes.event() == [.deleteRange(from: "b", to: "k"), Self.left, Self.middle])
    }

    @Test func `one tablet, or a cluster below version 7, is asked for no partners`() throws {
        for (borders, logic) in [([], .newest), (["h"], .oldestLive)] as [([Bytes], ClusterVersion)]
        {
            var progress = WatchProgress([.init(from: "", version: .zero)], isInOrder: false)
            progress.logic = logic
            progress.divide(among: Lanes.tablets(at: borders))
            let expected = Lanes.tablets(at: borders).map {
                WatchRequest(from: $0.lower, to: $0.upper, after: .zero)
            }
            #expect(progress.nextPolls().map(\.request) == expected)
        }
    }

    @Test func `a replica names only the partners of the versions in its batch`() {
        func tablet(_ id: UInt64) -> Participant { .init(tablet: TabletID(id), generation: .first) }
        var commits = CommitPartners(unknownThrough: Timestamp(15))
        for (id, version) in [(2, 19), (3, 25), (4, 40)] as [(UInt64, UInt64)] {
            commits.note(tablet(id), at: Timestamp(version))
        }
        let changes = [20, 30].map { VersionedChange(Self.left, at: Timestamp($0)) }
        let batch = ChangeBatch(changes: changes, through: Timestamp(35))
        let partners = commits.sharing(batch, of: tablet(1), keysHeldSince: .zero)
        #expect(partners.unknownThrough == .zero)
        #expect(partners.known.map(\.participant) == [1, 3, 4].map(tablet))
        #expect(partners.known.map(\.version.rawValue) == [30, 25, 30])
    }

    @Test func `partners keep their bytes on the wire`() throws {
        var batch = ChangeBatch(through: Timestamp(9))
        let partner = Participant(tablet: TabletID(3), generation: Generation(4))
        batch.partners = BatchPartners(
            keysHeldSince: Timestamp(1), unknownThrough: Timestamp(2),
            known: [.init(partner, version: Timestamp(5))])
        func number(_ low: UInt8) -> [UInt8] { [low, 0, 0, 0, 0, 0, 0, 0] }
        let fields: [[UInt8]] = [
            number(9), [2], number(1), number(2), [1, 0, 0, 0], number(3), number(4), number(5),
            [0, 0, 0, 0],
        ]
        let golden = fields.flatMap(\.self)
        var writer = ByteWriter()
        batch.encode(to: &writer)
        #expect(writer.take() == golden)
        for count in 0...golden.count {
            var reader = ByteReader(Bytes(Array(golden.prefix(count))))
            let decoded = try? ChangeBatch(from: &reader)
            #expect(decoded == (count == golden.count ? batch : nil))
        }
    }
}
