import TenonCore
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

/// The nodes to which a client sends requests.
@Suite struct DispatchTrustTests {
    /// Node 2 is removed. Nodes 3 and 5 have revocations through the time 10.
    @Test(arguments: [
        ("node/1", 10, true), ("client/admin", 10, false), ("node/2", 10, false),
        ("node/3", 10, false), ("node/3", 11, true),
        ("node/4", 10, true), ("node/5", 10, false),
    ])
    func `a client accepts members and newer nodes, unless they are revoked`(
        _ name: String, issuedAt: UInt64, isAccepted: Bool
    ) throws {
        var directory = Stage.directory(leaders: [1, 1])
        directory.nodes.remove(at: 1)
        directory.revokedNodes = [3, 5].map {
            Revocation(.node(NodeID($0)), issuedThrough: WallTime(milliseconds: 10))
        }
        var stage = try Stage()
        stage.dispatch.fetchDirectory(at: stage.now)
        stage.act()
        try stage.openAll()
        let question = try #require(stage.sent.first)
        let link = question.link
        let credential = Credential(
            try #require(Holder(name)), serial: "01", issuedAt: WallTime(milliseconds: issuedAt))
        _ = stage.dispatch.identified(
            link, incarnation: stage.dispatch.links[link].incarnation, as: credential, at: stage.now
        )
        try stage.answer(question, .directory(directory))
        #expect(stage.closed.contains(link) != isAccepted)
    }
}
