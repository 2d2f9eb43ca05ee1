internal import TenonCore
internal import TenonNode
internal import TenonWire

extension Check {
    /// After the cluster has confirmed a legal hold, no value vanishes (Rule H1).
    package static let holdsKeepValues = Check("holds keep values")
    /// No person takes a guarded action alone (Rule H2).
    package static let twoPersonsAgree = Check("two persons agree")
    /// A keyspace that requires signatures takes no write without one (Rule H3).
    package static let writesSigned = Check("writes are signed")
}

extension ScenarioCatalogue {
    /// Seven nodes, so that two of them do not read the rules from tablet 1.
    static let safeguards = Scenario(
        name: "safeguards", summary: "Legal holds, approvals and signatures while leaders change.",
        mix: FaultMix(
            weights: [
                (.crash, 3), (.powerCut, 2), (.isolate, 2), (.handOver, 3), (.resetClients, 2),
            ],
            lasts: .milliseconds(50)...(.seconds(1))),
        nodeCount: 7, tabletCount: 1, operationsPerSecond: 30, hasSafeguards: true)
}

/// Tries the safeguards of a keyspace with a short default lifetime, in rounds:
///
///     put ─▶ hold ─▶ a node without the hold leads ─▶ delete, get ─▶ release ─▶ the value expires
final class Custodian {
    private typealias Step = (Custodian) -> Void

    private static let keyspace = "vault"
    private static let lifetime = TimeSpan.milliseconds(1_500)

    private unowned let cluster: SimulatedCluster
    private let admin: SimulatedClient
    private let alice: SimulatedClient
    private let bob: SimulatedClient
    private var round = 0
    private var isOver = false
    /// Whether the last round has ended.
    private(set) var isSettled = false
    private(set) var failure: CheckFailure?

    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        admin = cluster.makePatientClient()
        alice = cluster.makePatientClient(named: "alice")
        bob = cluster.makePatientClient(named: "bob")
    }

    func begin() {
        guard tablet != nil else {
            let order = DirectoryOrder.createKeyspace(
                name: Self.keyspace, KeyspaceSettings(replicas: 7))
            return call(.direct(order), as: admin) { custodian, _ in custodian.later { $0.begin() }
            }
        }
        let grants: [AccessOrder] = [
            ("alice", Duty.security.rawValue), ("bob", Duty.auditor.rawValue),
            ("alice", AccessRole.allData.name),
        ]
        .map { .grant(Grant(principal: $0, role: $1, until: .never)) }
        let settings: [SafeguardOrder] = [
            .setPersons(["alice", "bob"]),
            .setDefaultLifetime(keyspace: Self.keyspace, Self.lifetime),
            .requireSignatures(keyspace: Self.keyspace, true),
        ]
        enforce(grants.map { ($0, admin) } + settings.map { (.safeguard($0), alice) }) {
            $0.writeUnsigned()
        }
    }

    /// Lets the current round end, and begins no other.
    func end() { isOver = true }

    // MARK: Rounds

    private var hold: String { "case-\(round)" }
    private var key: Bytes { Bytes("record-\(round)") }

    private func writeUnsigned() {
        call(alice.write(.put(key: key, value: "1", condition: .none)), as: alice) {
            custodian, answer in
            if case .outcome(.written, _) = answer {
                custodian.fail(.writesSigned, "a put had no signature")
            }
            custodian.awaitExpiry()
        }
    }

    private func beginRound() {
        guard !isOver else { return isSettled = true }
        round += 1
        call(alice.write(.put(key: key, value: "1", condition: .none)), as: alice) { custodian, _ in
            custodian.placeHold()
        }
    }

    private func placeHold() {
        let outsider = cluster.hosts.first {
            $0.node?.probeRules.hasDirectory == false && $0 !== leader
        }
        outsider?.missesRules = true
        enforce([(.safeguard(.hold(keyspace: Self.keyspace, name: hold)), alice)]) { custodian in
            custodian.read { custodian, exists in
                // Faults can delay the hold beyond the lifetime.
                guard exists else { return custodian.releaseAlone() }
                let transfer = RequestBody.transferLeadership(to: outsider?.nodeID ?? NodeID(1))
                custodian.call(transfer, as: custodian.admin) { custodian, _ in
                    custodian.later(Self.lifetime * 2) { $0.checkValue() }
                }
            }
        }
    }

    private func checkValue() {
        call(alice.write(.delete(key: key, condition: .none)), as: alice) { custodian, _ in
            custodian.read { custodian, exists in
                if !exists {
                    custodian.fail(.holdsKeepValues, "\(custodian.key) is gone under its hold")
                }
                custodian.releaseAlone()
            }
        }
    }

    private func releaseAlone() {
        for host in cluster.hosts { host.missesRules = false }
        enforce([(approval(toRelease: hold), alice)]) { custodian in
            let order = SafeguardOrder.release(keyspace: Self.keyspace, name: custodian.hold)
            custodian.call(.direct(.access(.safeguard(order))), as: custodian.alice) {
                custodian, answer in
                if case .outcome(.transaction(_, true, _), _) = answer {
                    custodian.fail(.twoPersonsAgree, "alice has released a hold alone")
                }
                custodian.awaitExpiry()
            }
        }
    }

    /// Ends holds and signatures, which a late copy of an order can bring back. Then waits until the
    /// round's value has expired.
    private func awaitExpiry() {
        let own = tablet.flatMap { directory?.safeguards[$0.keyspace] }
        var orders: [(AccessOrder, SimulatedClient)] = []
        for hold in own?.holds ?? [] {
            orders.append((approval(toRelease: hold), bob))
            orders.append((.safeguard(.release(keyspace: Self.keyspace, name: hold)), alice))
        }
        if own?.requiresSignatures == true {
            orders.append((.safeguard(.requireSignatures(keyspace: Self.keyspace, false)), alice))
        }
        enforce(orders) { custodian in
            custodian.read { custodian, exists in
                custodian.later {
                    exists || own == nil || !orders.isEmpty ? $0.awaitExpiry() : $0.beginRound()
                }
            }
        }
    }

    private func approval(toRelease hold: String) -> AccessOrder {
        .safeguard(.approve(GuardedAction(.release, Self.keyspace, hold), Approval.lifetimeMax))
    }

    // MARK: Calls

    private var directory: Directory? { cluster.newestDirectory }

    private var tablet: TabletDescriptor? {
        directory?.keyspace(named: Self.keyspace).flatMap {
            directory?.tablet(of: $0.id, holding: key)
        }
    }

    private var leader: SimulatedHost? {
        tablet.flatMap { cluster.leader(of: $0.id) }.map(cluster.host)
    }

    private func fail(_ check: Check, _ message: String) {
        failure = failure ?? CheckFailure(check, message)
    }

    private func later(_ pause: TimeSpan = .milliseconds(30), _ step: @escaping Step) {
        cluster.schedule(after: pause) { [weak self] in self.map(step) }
    }

    private func call(
        _ body: RequestBody, as client: SimulatedClient,
        then next: @escaping (Custodian, Answer?) -> Void
    ) {
        var id = TabletID.directory
        switch body {
        case .direct, .accessReport: break
        default:
            guard let tablet else { return next(self, nil) }
            (id, cluster.keyspaces[tablet.id]) = (tablet.id, tablet.keyspace)
        }
        client.start(body, tablet: id, within: .seconds(1)) { [unowned self] result in
            if case .answer(let answer) = result { next(self, answer) } else { next(self, nil) }
        }
    }

    /// Reads until a leader answers, and passes on whether the round's key has a value.
    private func read(then next: @escaping (Custodian, Bool) -> Void) {
        leader?.missesRules = false
        call(.get(key: key, at: nil), as: alice) { custodian, answer in
            guard case .value(let value, _) = answer else {
                return custodian.later { $0.read(then: next) }
            }
            next(custodian, value != nil)
        }
    }

    /// Gives all orders until they commit in a row, and waits until the keyspace follows them.
    private func enforce(
        _ orders: [(AccessOrder, SimulatedClient)], from place: Int = 0,
        since version: Timestamp = .zero,
        then next: @escaping Step
    ) {
        guard place < orders.count else { return awaitReport(since: version, then: next) }
        call(.direct(.access(orders[place].0)), as: orders[place].1) { custodian, answer in
            guard case .outcome(.transaction(let version, true, _), _) = answer else {
                return custodian.later { $0.enforce(orders, then: next) }
            }
            custodian.enforce(orders, from: place + 1, since: version, then: next)
        }
    }

    private func awaitReport(since version: Timestamp, then next: @escaping Step) {
        leader?.missesRules = false
        call(.accessReport, as: admin) { custodian, answer in
            guard case .document(let bytes) = answer,
                let report = try? AccessReport(decoding: bytes),
                report.directoryVersion >= version, let id = custodian.tablet?.id,
                !report.tabletsBehind.contains(id)
            else { return custodian.later { $0.awaitReport(since: version, then: next) } }
            next(custodian)
        }
    }
}
