import TenonCore
import TenonNodeSettings
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// Requests of principals to a simulated cluster.
extension SimulatedCluster {
    /// Returns a formed cluster whose nodes keep an audit log in tablet 3.
    static func secured(nodes: Int = 3, auditBytesMax: Int = 64 << 20, seed: UInt64 = 5) throws
        -> SimulatedCluster
    {
        var options = ClusterOptions(seed: seed)
        options.nodeCount = nodes
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts {
            host.adjust = {
                $0.auditSecret = Secret("secret")
                $0.auditBytesMax = auditBytesMax
            }
        }
        cluster.keyspaces[auditTablet] = .audit
        try #require(
            cluster.form()
                && cluster.run(within: .seconds(10)) { cluster.leader(of: auditTablet) != nil })
        return cluster
    }

    static let auditTablet = TabletID(3)

    /// Returns a client with a certificate of this moment.
    func client(_ holder: Holder, token: Bytes? = nil) -> SimulatedClient {
        let client = makeClient()
        client.credential = Credential(holder, serial: "01", issuedAt: wallTime)
        client.credential.token = token
        return client
    }

    /// Returns the client of a new principal with one rule for the keyspace `default`.
    func principal(
        _ name: String, may verbs: Verb..., under prefix: Bytes = "",
        _ adjust: (inout AccessRule) -> Void = { _ in }
    ) throws -> SimulatedClient {
        var rule = AccessRule(keyspaceName: "default", prefix: prefix, verbs: verbs)
        adjust(&rule)
        try change(.defineRole(AccessRole(name: name, rules: [rule]), isReplacing: false))
        try change(.grant(Grant(principal: name, role: name, until: .never)))
        return client(.client(name))
    }

    /// Gives an order as `admin`, and lets the new rules spread.
    func change(_ order: AccessOrder) throws {
        let result = call(.direct(.access(order)), tablet: .directory)
        try #require(result.isAnswered, "\(result)")
        run(for: .milliseconds(300))
    }

    func accessReport() throws -> AccessReport {
        guard case .answer(.document(let bytes)) = call(.accessReport, tablet: .directory) else {
            throw Refusal(.unavailable, "no report")
        }
        return try AccessReport(decoding: bytes)
    }

    func call(
        _ body: RequestBody, as client: SimulatedClient, tablet: TabletID = TabletID(2),
        at node: Int? = nil
    ) -> CallResult {
        var result: CallResult?
        client.start(body, tablet: tablet, within: .seconds(3), at: node.map { $0 - 1 }) {
            result = $0
        }
        _ = run(within: .seconds(4)) { result != nil }
        return result ?? .unknown(nil)
    }

    func put(_ key: Bytes, as client: SimulatedClient, at node: Int? = nil) -> CallResult {
        call(client.write(.put(key: key, value: "1", condition: .none)), as: client, at: node)
    }

    /// Confirms all batches for a time, as the servers would, and returns their events.
    @discardableResult
    func recordEvents(for span: TimeSpan = .seconds(2)) -> [AuditEvent] {
        var events: [AuditEvent] = []
        _ = run(within: span, every: .milliseconds(5)) {
            for host in hosts where !host.auditBatches.isEmpty {
                events += host.auditBatches.removeFirst()
                host.node?.auditRecorded()
            }
            return false
        }
        return events
    }
}

extension CallResult {
    var isAnswered: Bool { if case .answer = self { true } else { false } }

    var lastRefusal: Refusal? {
        switch self {
        case .answer: nil
        case .notApplied(let refusal), .unknown(let refusal): refusal
        }
    }

    var isDenied: Bool { lastRefusal?.reason == .denied }
}
