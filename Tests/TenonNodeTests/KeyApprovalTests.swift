import TenonCore
import TenonSimulator
import TenonWire
import Testing

/// The two-person rule for the keys of backups, and for their destruction (Rule H2).
@Suite struct KeyApprovalTests {
    private let bank: EncryptedCluster

    init() throws {
        bank = try EncryptedCluster(nodes: 1)
        for (name, role) in [("bob", "auditor"), ("agent", "all-data")] {
            try give(.access(.grant(Grant(principal: name, role: role, until: .never))))
        }
        try give(.access(.safeguard(.setPersons(["admin", "bob"]))))
    }

    private func send(_ body: RequestBody, as name: String = "admin", token: Bytes? = nil)
        -> CallResult
    {
        bank.cluster.run(for: .milliseconds(300))
        return bank.cluster.call(
            body, as: bank.cluster.client(.client(name), token: token), tablet: .directory)
    }

    private func give(_ order: DirectoryOrder, as name: String = "admin") throws {
        let result = send(.direct(order), as: name)
        try bank.require(result.isAnswered, "\(order): \(result)")
    }

    private func approval(_ action: GuardedAction, seconds: Int = 60) -> DirectoryOrder {
        .access(.safeguard(.approve(action, .seconds(seconds))))
    }

    @Test("an agent gets keys from its second approval until the withdrawal")
    func approveAgent() throws {
        let (action, fetch) = (GuardedAction(.backup, "agent"), RequestBody.keys(.forBackup))
        try give(approval(action, seconds: 1), as: "bob")
        bank.cluster.run(for: .seconds(2))
        for _ in 1...2 { try give(approval(action, seconds: 3)) }
        try bank.require(
            send(.direct(.key(.enrolAgent)), as: "agent").isDenied, "one person suffices")
        try give(approval(action, seconds: 3), as: "bob")
        #expect(send(fetch, as: "agent").lastRefusal?.message.contains("not enrolled") == true)
        for _ in 1...2 { try give(.key(.enrolAgent), as: "agent") }
        try give(.access(.addToken(ServiceToken(digest: "t", principal: "agent", until: .never))))
        for name in ["admin", "agent"] { #expect(send(fetch, as: name, token: "t").isDenied) }
        #expect(send(.direct(.key(.enrolAgent))).isDenied)
        #expect(bank.cluster.directory?.encryption?.agents.map(\.name) == ["client/agent"])

        try give(.access(.revoke(principal: "bob", role: nil)))
        try give(approval(action, seconds: 1))
        try bank.restart(1)
        bank.cluster.run(for: .seconds(5))
        #expect(send(fetch, as: "agent").isAnswered)
        try give(.access(.safeguard(.withdraw(action))))
        #expect(send(fetch, as: "agent").isDenied)
    }

    @Test("an approval fits only one of the keyspaces that have had a name")
    func reuseName() throws {
        let (drop, destroy) = (GuardedAction(.drop, "default"), GuardedAction(.destroy, "default"))
        let old = DirectoryOrder.key(.destroy(keyspace: "default", .default))
        let new = DirectoryOrder.key(.destroy(keyspace: "default", KeyspaceID(2)))
        try give(approval(drop), as: "bob")
        try give(.dropKeyspace(name: "default"))
        try bank.require(bank.cluster.directoryComes { $0.keyspaces.isEmpty }, "no drop")
        for early in [drop, destroy, destroy.bound(to: KeyspaceID(2))] {
            try bank.require(!send(.direct(approval(early)), as: "bob").isAnswered, "\(early)")
        }
        try give(.createKeyspace(name: "default", KeyspaceSettings()))
        try give(approval(destroy), as: "bob")
        try bank.require(send(.direct(old)).isDenied, "the approval fits a namesake")
        try give(.access(.safeguard(.withdraw(destroy))))
        try give(approval(destroy.bound(to: .default)), as: "bob")
        #expect(send(.direct(new)).isDenied)
        try give(approval(destroy), as: "bob")
        for order in [old, new] { try give(order) }
    }
}
