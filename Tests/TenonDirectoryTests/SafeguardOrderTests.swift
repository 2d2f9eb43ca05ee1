import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

/// Legal holds and the two-person rule in the directory (Rules H1 and H2).
final class SafeguardOrderTests {
    private var records = DirectoryRecords()
    private var time = WallTime(milliseconds: 1_000)
    private let drop = DirectoryOrder.dropKeyspace(name: "default")
    private let hold = DirectoryOrder.access(.safeguard(.hold(keyspace: "default", name: "case")))

    private static let guarded: [(DirectoryOrder, GuardedAction)] = [
        (.dropKeyspace(name: "other"), GuardedAction(.drop, "other")),
        (.key(.destroy(keyspace: "other", KeyspaceID(2))), GuardedAction(.destroy, "other")),
        (.key(.export), GuardedAction(.exportKey)),
        (.access(.trimAudit(before: 9)), GuardedAction(.trim, "9")),
        (.access(.safeguard(.setPersons([]))), GuardedAction(.switchOff)),
        (
            .access(.safeguard(.release(keyspace: "default", name: "case"))),
            GuardedAction(.release, "default", "case")
        ),
    ]

    init() throws {
        var change = DirectoryChange(try records.state)
        change.put(EncryptionPlan(cipher: .aes256GCM))
        records.take(change)
        for name in ["alice", "bob"] {
            try give(.access(.grant(Grant(principal: name, role: "security", until: .never))))
        }
        try give(.access(.safeguard(.setPersons(["alice", "bob"]))))
    }

    private func change(_ order: DirectoryOrder, by name: String = "alice", token: Bytes? = nil)
        throws -> DirectoryChange
    {
        var actor = Credential(.client(name), serial: "01", issuedAt: time)
        actor.token = token
        var change = try records.state.change(for: order, by: actor.holder, at: time)
        if !change.isEmpty {
            _ = try records.state.useApproval(of: order, by: actor, at: time, in: &change)
        }
        return change
    }

    private func give(_ order: DirectoryOrder, by name: String = "alice") throws {
        records.take(try change(order, by: name))
    }

    private func approval(_ action: GuardedAction = GuardedAction(.drop, "default"))
        -> DirectoryOrder
    {
        .access(.safeguard(.approve(action, .seconds(60))))
    }

    private func isRefused(_ order: DirectoryOrder, by name: String = "alice", token: Bytes? = nil)
        -> Bool
    {
        (try? change(order, by: name, token: token)) == nil
    }

    @Test(arguments: guarded)
    func `an action uses up the approval of another person`(
        order: DirectoryOrder, action: GuardedAction
    ) throws {
        try give(.createKeyspace(name: "other", KeyspaceSettings()))
        try give(hold)
        try give(approval(), by: "bob")
        try give(approval(action))
        #expect(isRefused(order))
        #expect(
            isRefused(approval(action), by: "admin")
                && isRefused(approval(action), by: "bob", token: "t"))
        try give(approval(action), by: "bob")
        #expect(isRefused(order, by: "admin") && isRefused(order, token: "t"))
        try give(order)
        #expect(try !records.state.rules.safeguards.approvals.contains { action.covers($0.action) })
        // The client repeats an order whose answer was lost. A second export is a new action.
        #expect(isRefused(order) == (action.kind == .exportKey))
    }

    @Test func `an approval ends with its time, a withdrawal, or the trust in its person`() throws {
        let ends: [AccessOrder?] = [
            nil, .safeguard(.withdraw(GuardedAction(.drop, "default"))),
            .revokeCertificates(Revocation(.client("bob"), issuedThrough: time)),
            .revoke(principal: "bob", role: nil),
        ]
        for end in ends {
            try give(approval(), by: "bob")
            #expect(!isRefused(drop))
            if let end { try give(.access(end)) } else { time = time.later(by: .seconds(60)) }
            #expect(isRefused(drop))
        }
        #expect(isRefused(.access(.safeguard(.setPersons(["alice", "admin"])))))
    }

    @Test func `of a hold and a drop only the first commits`() throws {
        try give(approval(), by: "bob")
        let (dropping, holding) = (try change(drop), try change(hold))
        var dropped = records
        dropped.take(try records.state.change(for: drop))
        #expect(try !dropped.allows(holding))
        records.take(holding)
        #expect(try records.state.rules.floor == records.state.rules.version)
        #expect(try !records.allows(dropping) && isRefused(drop))
        try give(approval(GuardedAction(.destroy, "default")), by: "bob")
        #expect(isRefused(.key(.destroy(keyspace: "default", .default))))
    }

    @Test func `a keyspace that is being dropped takes no approval for its successor`() throws {
        #expect(isRefused(approval(GuardedAction(.drop, "default").bound(to: KeyspaceID(2)))))
        try give(approval(), by: "bob")
        try give(drop)
        #expect(
            isRefused(approval()) && isRefused(approval(GuardedAction(.release, "default", "case")))
        )
    }

    @Test func `the formats of safeguards stay the same`() throws {
        try give(hold)
        try give(approval(GuardedAction(.trim, "9")), by: "bob")
        try give(.access(.safeguard(.setDefaultLifetime(keyspace: "default", .seconds(1)))))
        let directory = try records.state.directory
        let bytes = directory.safeguards.encoded()
        let golden: [String] = [
            "01000000 01000000 01e803000000000000 01000000 0400000063617365 00",
            "02000000 05000000616c696365 03000000626f62",
            "01000000 04 0100000039 03000000626f62 48ee000000000000",
        ]
        #expect(
            bytes.array.map { hexadecimal(UInt64($0), digits: 2) }.joined()
                == golden.joined().filter { $0 != " " })
        #expect((0..<bytes.count).allSatisfy { (try? Safeguards(decoding: bytes[0..<$0])) == nil })
        #expect(try Directory(decoding: directory.encoded()) == directory)
        let bound: [UInt8] = [2, 1, 0, 0, 0, 0x61, 1, 7, 0, 0, 0]
        #expect(try GuardedAction(decoding: Bytes(bound)).description == "destroy a --number 7")
    }
}
