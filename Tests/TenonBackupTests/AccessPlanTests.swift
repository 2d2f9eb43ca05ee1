import TenonCore
import TenonWire
import Testing

@testable import TenonBackup

/// The orders of a restore, as the directory's own code judges them.
@Suite struct AccessPlanTests {
    private let now = WallTime(milliseconds: 1_700_000_000_000)

    private func cluster(_ rules: AccessRules = .founding, sender: Credential = .insecure) throws
        -> ClusterModel
    {
        try ClusterModel(
            Directory(nodes: [], keyspaces: [], tablets: []), rules: rules, at: now, sender: sender)
    }

    private func certificate(_ holder: Holder) -> Credential {
        Credential(holder, serial: "1", issuedAt: now)
    }

    /// Returns the rules after each order.
    private func restore(_ rules: AccessRules, in cluster: ClusterModel) throws -> [AccessRules] {
        var cluster = cluster
        let plan = AccessPlan(rules, of: [], in: cluster)
        return try (plan.revocations + plan.rights).map { order in
            try cluster.apply(.access(order))
            return cluster.rules
        }
    }

    @Test func `a replaced invitation stays revoked, and its number stays usable`() throws {
        var old = try cluster()
        for _ in 0..<2 { try old.apply(.access(.invite(node: "n4"))) }
        let rules = try #require(try restore(old.rules, in: cluster()).last)
        #expect(rules.revocations == [Revocation(.node(NodeID(1)), issuedThrough: now)])
    }

    @Test func `a revoked client never has a right, wherever a restore stops`() throws {
        var wanted = AccessRules.founding
        wanted.grants.append(Grant(principal: "laptop", role: "all-data", until: .never))
        wanted.revocations = [Revocation(.client("laptop"), issuedThrough: now)]
        for rules in try restore(wanted, in: cluster()) {
            #expect(Principal(certificate(.client("laptop")), by: rules, at: now).rights.isEmpty)
            let resumed = try #require(try restore(wanted, in: cluster(rules)).last)
            #expect(Set(resumed.grants) == Set(wanted.grants))
        }
    }

    @Test func `rules that fill the reserve for revocations are restored`() throws {
        var wanted = AccessRules.founding
        let rule = AccessRule(
            keyspaceName: "*", prefix: Bytes(String(repeating: "k", count: 1_000)), verbs: [.read])
        while wanted.encoded().count < 222 << 10 {
            if wanted.roles.last?.rules.count ?? 50 == 50 {
                wanted.roles.append(AccessRole(name: "r\(wanted.roles.count)", rules: []))
            }
            wanted.roles[wanted.roles.count - 1].rules.append(rule)
        }
        wanted.revocations = (0..<30).map {
            Revocation(.client(String(repeating: "c", count: 60) + "\($0)"), issuedThrough: now)
        }
        try #require(wanted.encoded().count > 224 << 10)
        #expect(try restore(wanted, in: cluster()).last?.revocations == wanted.revocations)
    }

    @Test func `the sender gives up its rights last`() throws {
        var (present, wanted) = (AccessRules.founding, AccessRules.founding)
        present.grants.append(Grant(principal: "installer", role: "security", until: .never))
        wanted.grants = [Grant(principal: "officer", role: "security", until: .never)]
        #expect(try restore(wanted, in: cluster(present)).last?.grants == wanted.grants)
    }

    @Test func `a sender who loses the role security learns who has it`() throws {
        let cluster = try cluster(sender: certificate(.client("admin")))
        var wanted = AccessRules.founding
        #expect(AccessPlan(wanted, of: [], in: cluster).notes == [])
        wanted.grants = [Grant(principal: "sam", role: "security", until: .never)]
        let note = try #require(AccessPlan(wanted, of: [], in: cluster).notes.first)
        #expect(note.contains("admin no role") && note.contains("`tenon cert client sam`"))
    }

    @Test func `a sender that the backup revokes is refused`() throws {
        var wanted = AccessRules.founding
        wanted.revocations = [Revocation(.client("admin"), issuedThrough: now)]
        let error = #expect(throws: BackupError.self) {
            try restore(wanted, in: cluster(sender: certificate(.client("admin"))))
        }
        #expect(error?.description.contains("tenon cert client admin") == true)
    }

    @Test func `verify reports rules that a new cluster refuses`() async throws {
        let (source, target) = (ModelCluster(seed: 1), MemoryTarget())
        try await source.create("a")
        var agent = try await BackupAgent(from: source, to: target, .init())
        _ = try await agent.runRound()
        var manifest = try await Catalog(of: target).manifests[0]
        var settings = try await manifest.readSettings(from: target)
        settings.rules?.grants = []
        manifest.settings = try await RoundFiles(
            of: manifest.through, run: 0, fileBytes: 1, in: target
        ).write(settings.encoded())
        var catalog = Catalog(.files, label: nil)
        catalog.append(manifest, named: try manifest.encoded().name)
        #expect(try await catalog.verify(in: target).first?.contains("role security") == true)
    }
}
