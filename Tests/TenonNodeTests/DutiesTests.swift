import TenonCore
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonRequestGate

/// Every request with every role. `CertificateLifeTests` does the same for the requests that the
/// server handles before the node.
@Suite struct DutiesTests {
    private typealias Row = (body: RequestBody, tablet: TabletID, allowed: [String])

    private static let duties = ["operator", "security", "auditor", "custodian", "monitor"]
    private static let callers = duties + ["all-data", "nobody", "node"]
    private let scan = RequestBody.scan(ScanRequest(from: "", to: nil, limit: 10))

    private func orders() -> [Row] {
        let ofOperators: [DirectoryOrder] = [
            .drain(node: "x"), .undrain(node: "x"), .site(SiteOrder(.drain, "x")),
            .remove(node: "x", replacement: nil),
            .createKeyspace(name: "", KeyspaceSettings()),
            .alterKeyspace(name: "x", KeyspaceSettings()), .dropKeyspace(name: "x"),
            .moveReplica(TabletID(9), from: "x", to: "y"), .splitTablet(TabletID(9), at: "m"),
            .recordDrill(
                DrillRecord(name: "x", level: .node, hasPassed: true, gap: .zero, lost: 0)),
        ]
        let ofSecurity: [AccessOrder] = [
            .defineRole(AccessRole(name: "x", rules: []), isReplacing: false), .dropRole("x"),
            .grant(Grant(principal: "x", role: "auditor", until: .never)),
            .revoke(principal: "x", role: nil),
            .addToken(ServiceToken(digest: "x", principal: "x", until: .never)),
            .revokeTokens(principal: "x"),
            .revokeCertificates(Revocation(.client("x"), issuedThrough: WallTime(milliseconds: 1))),
            .invite(node: "x"), .setAudit(keyspace: "default", .off), .trimAudit(before: 1),
        ]
        let join = DirectoryOrder.join(
            name: "", address: "", locality: "", folder: FolderID(high: 1, low: 1))
        return ofOperators.map { (.direct($0), .directory, ["operator"]) }
            + ofSecurity.map { (.direct(.access($0)), .directory, ["security"]) } + [
                (.direct(join), .directory, ["node"]),
                (.direct(.access(.inviteSuccessor(node: "x"))), .directory, []),
                (.direct(.access(.consentToSuccessor(node: "x"))), .directory, ["operator"]),
            ]
    }

    private func otherRequests() -> [Row] {
        let rows: [(RequestBody, [String])] = [
            (.describe, Self.callers), (.status, Self.duties),
            (.monitor(.report), Self.duties + ["node"]), (.monitor(.metrics), Self.duties),
            (.monitor(.events), Self.duties), (.monitor(.slowOperations), Self.duties),
            (.monitor(.log), Self.duties),
            (.accessReport, ["security", "auditor"]), (.activity, ["all-data"]),
            (.direct(.standby(.unpair)), ["security"]),
            (.direct(.standby(.step(.yield, from: .zero))), ["operator"]),
            (.direct(.standby(.mirror(.founding, run: 0))), []),
            (.direct(.key(.rewrap)), ["security"]), (.keys(.export), ["security"]),
            (.keys(.list), Self.duties), (.keys(.forBackup), ["all-data"]),
            (.direct(.key(.enrolAgent)), ["all-data"]),
            (.keys(.beginExport), ["security"]), (.keys(.confirmExport), ["security"]),
            (.direct(.key(.custody(.notePlace(.init(host: "h", location: "b"))))), ["all-data"]),
            (.security(.receipt(ofDestroyed: .default)), Self.duties),
            (.transferLeadership(to: NodeID(9)), ["operator"]), (.contentDigest, ["operator"]),
            (.acceptClock, ["operator"]),
            (.injectFault(FaultOrder(.clientsCut)), ["operator"]), (.clearFaults, ["operator"]),
            (.security(.showCertificate), Self.duties), (.security(.createKey), ["security"]),
            (.security(.installCertificate("")), ["security"]),
            (.security(.installAuthorities("")), ["security"]),
            (
                .security(.authorize(.init(keyspace: .default, .insecure, isLogin: true))),
                ["all-data"]
            ),
            (.security(.auditHead), ["security", "auditor"]),
            (.security(.digest(key: "a")), ["auditor"]),
        ]
        return rows.map { ($0, .directory, $1) }
    }

    private func dataRequests(_ client: SimulatedClient) -> [Row] {
        let writes: [TenonCore.Operation] = [
            .put(key: "a", value: "1", condition: .none), .delete(key: "a", condition: .none),
            .deleteRange(from: "", to: nil),
            .transaction(Transaction(conditions: [], then: [.get(key: "a")])),
            .transaction(Transaction(conditions: [], then: [])),
            .put(key: AuditKeys.key(1), value: "1", condition: .absent),
            .transaction(AuditKeys.trim(before: 5)),
        ]
        let (gets, audit): ([RequestBody], _) = (
            [.get(key: "a", at: nil), .getMany(keys: ["a"], at: nil), .getMany(keys: [], at: nil)],
            SimulatedCluster.auditTablet
        )
        let all = writes.map(client.write) + gets + [scan]
        var rows: [Row] =
            all.map { ($0, TabletID(2), ["all-data"]) } + all.map { ($0, .directory, []) }
        rows += writes.map { (client.write($0), audit, []) } + gets.map { ($0, audit, ["auditor"]) }
        return rows + [
            (scan, audit, ["auditor", "node"]),
            (client.write(.transaction(AuditKeys.append("record", as: 1))), audit, ["node"]),
            (client.write(.transaction(AuditKeys.trim(before: 1))), audit, ["security"]),
        ]
    }

    @Test(arguments: callers)
    func `a role may send exactly its own requests`(_ role: String) throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        if AccessRules.founding.role(named: role) != nil {
            try cluster.change(.grant(Grant(principal: "p", role: role, until: .never)))
        }
        let client = cluster.client(role == "node" ? .node(NodeID(1)) : .client("p"))
        let node = try #require(cluster.host(1).node)
        for (body, tablet, allowed) in orders() + otherRequests() + dataRequests(client) {
            let before = node.counters.requestsDenied
            let result = cluster.call(body, as: client, tablet: tablet)
            let isDenied = result.isDenied && node.counters.requestsDenied > before
            #expect(isDenied != allowed.contains(role), "\(body) to tablet \(tablet): \(result)")
        }
    }

    @Test func `a node that presents a token has only the rights of the token`() throws {
        let cluster = try SimulatedCluster.secured()
        _ = try cluster.principal("p", may: .write, under: "a/")
        try cluster.change(.addToken(ServiceToken(digest: "t", principal: "p", until: .never)))
        let gateway = cluster.client(.node(NodeID(1)), token: "t")
        #expect(cluster.put("a/1", as: gateway).isAnswered)
        #expect(cluster.put("b", as: gateway).isDenied)
        #expect(cluster.call(scan, as: gateway, tablet: SimulatedCluster.auditTablet).isDenied)
        #expect(!cluster.put("a/1", as: cluster.client(.node(NodeID(1)), token: "u")).isAnswered)
        try cluster.change(.revokeTokens(principal: "p"))
        #expect(!cluster.put("a/1", as: gateway).isAnswered)
    }

    @Test func `a writer learns no value from conditions or transactions`() throws {
        let cluster = try SimulatedCluster.secured()
        let client = try cluster.principal("p", may: .write, under: "a/")
        #expect(cluster.put("a/1", as: client).isAnswered)
        let forbidden: [TenonCore.Operation] = [
            .put(key: "b", value: "", condition: .none),
            .put(key: "a/1", value: "", condition: .absent),
            .delete(key: "a/1", condition: .value("1")),
            .deleteRange(from: "a/", to: "b"),
            .transaction(
                Transaction(conditions: [KeyCondition(key: "a/1", condition: .present)], then: [])),
            .transaction(Transaction(conditions: [], then: [], else: [.get(key: "a/1")])),
        ]
        for operation in forbidden {
            #expect(cluster.call(client.write(operation), as: client).isDenied, "\(operation)")
        }
    }

    @Test func `a header with an allowed keyspace does not open the tablet of another`() throws {
        let cluster = try SimulatedCluster.secured()
        let client = try cluster.principal("p", may: .read)
        let leader = try #require(cluster.leader(of: SimulatedCluster.auditTablet))
        let header = RequestHeader(
            epoch: .first, timeoutMilliseconds: 1_000, keyspace: .default,
            tablet: SimulatedCluster.auditTablet, generation: .first)
        let request = Request(header: header, body: .getMany(keys: [], at: nil))
        let answer = cluster.ask(leader, request, as: client.credential)
        let refusal: Refusal? = if case .refusal(let refusal)? = answer { refusal } else { nil }
        #expect(refusal?.reason == .staleDescriptor)
    }

    @Test func `scans end at the limit, and exports do not`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        for number in 0..<8 { #expect(cluster.put(Bytes("k\(number)"), "1") != nil) }
        func counts(_ verb: Verb) throws -> [Int?] {
            let client = try cluster.principal(verb.name, may: verb) { $0.scanItemsPerHour = 12 }
            return (0..<3).map { _ in
                guard case .answer(.page(let items, _, _)) = cluster.call(scan, as: client) else {
                    return nil
                }
                return items.count
            }
        }
        #expect(try counts(.scan) == [8, 4, nil])
        #expect(try counts(.export) == [8, 8, 8])
    }

    @Test func `each scanned range of a transaction counts against the limit`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let client = try cluster.principal("clerk", may: .scan) { $0.scanItemsPerHour = 5 }
        let ranges = [KeyInterval(lower: "a", upper: "b"), KeyInterval(lower: "c", upper: "d")]
        let probe = Operation.transaction(Transaction(conditions: [], scanned: ranges, then: []))
        let hasRun = (0..<3).map { _ in
            if case .answer(.outcome) = cluster.call(client.write(probe), as: client) {
                true
            } else {
                false
            }
        }
        #expect(hasRun == [true, true, false])
    }

    @Test func `scans under way cannot exceed the limit, and the next hour begins anew`() {
        let budgets = ScanBudgets()
        let verdicts = [0, 0, 3_600].map {
            budgets.reserve(10, for: "p", limit: 10, now: .zero + .seconds($0))
        }
        #expect(
            verdicts.map { if case .granted = $0 { true } else { false } } == [true, false, true])
    }
}
