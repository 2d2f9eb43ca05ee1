import TenonCore
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

/// A client follows the higher term of a pair (Rules B8, B10). Cluster 9 has the endpoints 1 to 3,
/// and its partner 7 has the endpoint 4.
struct SideTests {
    private static let partnerLink = 3

    /// Welcomes the links that the client opens.
    private static func open(_ stage: inout Stage, partnerTerm: UInt32) {
        while let link = stage.opened.popLast() {
            let incarnation = stage.dispatch.links[link].incarnation
            stage.dispatch.connected(link, incarnation: incarnation, at: stage.now)
            stage.act()
            if link == partnerLink {
                stage.welcome(link, cluster: 7, as: NodeID(1), term: partnerTerm, partner: 9)
            } else {
                stage.welcome(link, term: 1, partner: 7)
            }
        }
    }

    /// Returns a client that uses cluster 9.
    private static func settled() throws -> Stage {
        var stage = try Stage(nodes: 4)
        stage.dispatch.fetchDirectory(at: stage.now)
        stage.act()
        open(&stage, partnerTerm: 0)
        stage.pass(.milliseconds(150))
        open(&stage, partnerTerm: 0)
        let question = try #require(stage.sent.last)
        try #require(question.link != partnerLink)
        try stage.answer(question, .directory(Stage.directory()))
        stage.sent = []
        return stage
    }

    /// Refuses a write, and lets the promoted partner answer. Its tablet 2 is of another keyspace.
    private static func changeSides(
        _ stage: inout Stage, during work: Call.Work = .write(.delete(key: "a", condition: .none))
    ) throws -> RequestID {
        stage.pass(.milliseconds(100))
        let write = stage.submit(work, .key(keyspace: "default", "a"))
        let refusal = Answer.refusal(Refusal(.notPrimary, "standby"))
        try stage.answer(try #require(stage.sent.last), refusal)
        var directory = Stage.directory(leaders: [1, 1])
        directory.nodes = [.init(id: NodeID(1), name: "n1", address: "10.0.0.4:1", locality: "")]
        directory.keyspaces.append(.init(id: KeyspaceID(2), name: "other"))
        directory.tablets[0].id = TabletID(4)
        directory.tablets.append(
            TabletDescriptor(
                id: TabletID(2), keyspace: KeyspaceID(2), generation: .first, lower: "", upper: nil,
                leader: NodeID(1)))
        for _ in 0..<4 {
            open(&stage, partnerTerm: 2)
            stage.pass(.milliseconds(40))
            for question in stage.sent where question.link == partnerLink {
                if question.request.body == .describe {
                    try stage.answer(question, .directory(directory))
                }
            }
        }
        return write
    }

    private static func reachesPartner(_ stage: inout Stage) throws -> Bool {
        let write = try changeSides(&stage)
        return stage.sent.contains {
            $0.id == write && $0.link == partnerLink && $0.request.header.tablet == TabletID(4)
        }
    }

    @Test func `a refused write goes to the promoted partner, by its directory`() throws {
        var stage = try Self.settled()
        let isFollowing = try Self.reachesPartner(&stage)
        #expect(isFollowing)
    }

    @Test func `a write without an answer ends as unknown, and never reaches the partner`() throws {
        var stage = try Self.settled()
        let silent = stage.put("z")
        _ = try Self.changeSides(&stage)
        #expect(stage.error(of: silent)?.outcome == .unknown)
        #expect(!stage.sent.contains { $0.id == silent && $0.link == Self.partnerLink })
    }

    @Test func `a refused prepare fails, so that no transaction has votes of both sides`() throws {
        var stage = try Self.settled()
        let part = Transaction(conditions: [], then: [.get(key: "k")])
        let tablets = [2, 3].map { Participant(tablet: TabletID($0), generation: .first) }
        let prepare = Prepare(age: Timestamp(1), participants: tablets, part: part, places: [0])
        let id = try Self.changeSides(&stage, during: .write(.step(.prepare(prepare))))
        #expect(stage.error(of: id)?.kind == .sessionExpired)
        #expect(!stage.sent.contains { $0.id == id && $0.link == Self.partnerLink })
    }

    @Test func `the number of an old tablet leads to no other keyspace`() throws {
        var stage = try Self.settled()
        _ = try Self.changeSides(&stage)
        let old = stage.submit(
            .write(.deleteRange(from: "", to: "m")), .part(TabletID(2), .first, of: "default"))
        #expect(stage.error(of: old)?.kind == .moved)
    }

    @Test(arguments: [true, false])
    func `a request that was clipped to other keys ends as moved`(hasSameKeys: Bool) throws {
        var stage = try Self.settled()
        _ = try Self.changeSides(&stage)
        var tablet = Stage.directory().tablets[1]
        if !hasSameKeys { tablet.lower = "f" }
        let scan = ScanRequest(from: tablet.lower, to: nil, limit: 9)
        let id = stage.submit(.ask(.scan(scan)), .clipped(to: tablet, of: "default"))
        #expect(stage.error(of: id)?.kind == (hasSameKeys ? nil : .moved))
    }

    @Test func `a client that gets directories all the time still asks the partner`() throws {
        var stage = try Self.settled()
        for _ in 0..<30 {
            stage.pass(.milliseconds(200))
            stage.dispatch.install(Stage.directory(), at: stage.now)
            stage.act()
        }
        #expect(stage.opened.contains(Self.partnerLink))
    }

    @Test func `a client that knows only a standby fails at once`() throws {
        var stage = try Stage()
        try stage.settle()
        let write = stage.put("a")
        try stage.openAll()
        try stage.answer(try #require(stage.sent.last), .refusal(Refusal(.notPrimary, "use b")))
        #expect(stage.error(of: write)?.message == "use b")
    }

    #if PLANTED_FAULTS
        @Test func `a client that keeps the lower term is found`() async {
            await #expect(processExitsWith: .success) {
                var stage = try SideTests.settled()
                unsafe plantedFault = .lowerTermKept
                let isFollowing = try SideTests.reachesPartner(&stage)
                precondition(!isFollowing, "the fault has no effect")
            }
        }
    #endif
}
