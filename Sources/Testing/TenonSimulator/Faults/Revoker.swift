internal import TenonCore
internal import TenonNode
internal import TenonPeerWire
internal import TenonRaft
internal import TenonWire

extension Check {
    /// After the cluster has confirmed a revocation, no new request of the principal succeeds.
    package static let revocationsHold = Check("revocations hold")
    /// A leader proposes a rules floor only if a majority of voters has saved the rules.
    package static let floorsFollowRules = Check("floors follow saved rules")
}

/// Grants and revokes the rights of guests that never stop reading and writing (Rule P1).
///
///     grant ─▶ pause ─▶ revoke ─▶ wait for the report ─▶ pause ─▶ next guest
///                       └── one node gets no new rules, and is made a leader ──┘
final class Revoker {
    /// A principal with its client.
    private final class Guest {
        let name: String
        let client: SimulatedClient
        /// Whether the directory's leader has reported that all tablets follow the revocation.
        var isRevoked = false

        init(_ name: String, _ cluster: SimulatedCluster) {
            self.name = name
            client = cluster.makePatientClient(named: name)
        }
    }

    private static let patience = TimeSpan.milliseconds(500)
    private static let pace = TimeSpan.milliseconds(20)
    /// The time for which a guest tries its luck after its revocation.
    private static let watchTime = TimeSpan.seconds(3)

    private unowned let cluster: SimulatedCluster
    private let officer: SimulatedClient
    private let mover: SimulatedClient
    private var draws: SeededGenerator
    private var guest: Guest?
    private var guestCount = 0
    private var isOver = false
    /// The newest rules that each node has ever had on disk.
    private var saved: [NodeID: Timestamp] = [:]
    /// The highest floor that a leader of each tablet has proposed.
    private var proposed: [TabletID: Timestamp] = [:]
    private(set) var failure: CheckFailure?

    init(_ cluster: SimulatedCluster, seed: UInt64) {
        self.cluster = cluster
        officer = cluster.makePatientClient()
        mover = cluster.makePatientClient()
        draws = SeededGenerator(seed: seed ^ 0x4E70_CA7E)
    }

    /// Whether the last revocation is confirmed.
    var isSettled: Bool { guest?.isRevoked ?? true }

    func begin() {
        cluster.afterTurn = { [unowned self] in checkFloors(on: $0) }
        inviteGuest()
        moveLeaders()
    }

    /// Lets the current revocation end, and begins no other.
    func end() {
        isOver = true
        for host in cluster.hosts { host.missesRules = false }
    }

    private func fail(_ check: Check, _ message: String) {
        failure = failure ?? CheckFailure(check, message)
    }

    private func later(_ pause: TimeSpan = Revoker.pace, _ body: @escaping (Revoker) -> Void) {
        cluster.schedule(after: pause) { [weak self] in self.map(body) }
    }

    private var tablets: [TabletDescriptor] {
        cluster.newestDirectory?.tablets.filter { $0.keyspace == .default } ?? []
    }

    // MARK: The officer

    private func inviteGuest() {
        guard !isOver else { return }
        for host in cluster.hosts { host.missesRules = false }
        guestCount += 1
        let guest = Guest("guest-\(guestCount)", cluster)
        self.guest = guest
        visit(as: guest)
        order(.grant(Grant(principal: guest.name, role: AccessRole.allData.name, until: .never))) {
            revoker, _ in
            revoker.later(.milliseconds(300)) { $0.revoke(guest) }
        }
    }

    private func revoke(_ guest: Guest) {
        // A node with a replica of tablet 1 reads the rules from there.
        let outsiders = cluster.hosts.filter { $0.node?.probeRules.hasDirectory == false }
        if !outsiders.isEmpty, !isOver { draws.pick(outsiders).missesRules = true }
        order(.revoke(principal: guest.name, role: nil)) { $0.awaitReport(of: guest, since: $1) }
    }

    /// Repeats an order until it commits, and passes on the version of the commit.
    private func order(_ order: AccessOrder, then next: @escaping (Revoker, Timestamp) -> Void) {
        officer.start(.direct(.access(order)), tablet: .directory, within: .seconds(5)) {
            [unowned self] result in
            if case .answer(.outcome(.transaction(let version, true, _), _)) = result {
                return next(self, version)
            }
            later { $0.order(order, then: next) }
        }
    }

    private func awaitReport(of guest: Guest, since version: Timestamp) {
        officer.start(.accessReport, tablet: .directory, within: .seconds(5)) {
            [unowned self] result in
            guard case .answer(.document(let bytes)) = result,
                let report = try? AccessReport(decoding: bytes),
                report.directoryVersion >= version, report.tabletsBehind.isEmpty
            else { return later { $0.awaitReport(of: guest, since: version) } }
            guest.isRevoked = true
            later(Revoker.watchTime) { $0.inviteGuest() }
        }
    }

    /// Keeps leadership away from the uninformed node until the revocation is confirmed, and then
    /// moves leadership there.
    private func moveLeaders() {
        guard !isOver else { return }
        let uninformed = cluster.hosts.first(where: \.missesRules)
        let candidates = tablets.filter { tablet in
            let isLedThere = cluster.leader(of: tablet.id).map(cluster.host) === uninformed
            return isLedThere != isSettled
                && tablet.voters.contains { $0.node == uninformed?.nodeID }
        }
        guard let uninformed, !candidates.isEmpty else {
            return later(.milliseconds(100)) { $0.moveLeaders() }
        }
        let tablet = draws.pick(candidates)
        let target = isSettled ? uninformed.nodeID : draws.pick(tablet.voters).node
        mover.start(.transferLeadership(to: target), tablet: tablet.id, within: Revoker.patience) {
            [unowned self] _ in
            later(.milliseconds(100)) { $0.moveLeaders() }
        }
    }

    // MARK: The guests

    /// Reads or writes the first key of a tablet at its leader. No workload uses this key.
    private func visit(as guest: Guest) {
        guard self.guest === guest, !isOver else { return }
        guard case let all = tablets, !all.isEmpty else { return later { $0.visit(as: guest) } }
        let tablet = draws.pick(all)
        let key = tablet.lower.isEmpty ? "!" : tablet.lower
        let (isWrite, wasRevoked) = (draws.below(2) == 0, guest.isRevoked)
        let body =
            isWrite
            ? guest.client.write(.put(key: key, value: "guest", condition: .none))
            : .get(key: key, at: nil)
        let leader = cluster.leader(of: tablet.id).map { $0 - 1 }
        guest.client.start(body, tablet: tablet.id, within: Revoker.patience, at: leader) {
            [unowned self] result in
            if wasRevoked, case .answer = result {
                fail(
                    .revocationsHold,
                    "\(guest.name) could \(isWrite ? "write" : "read") in tablet "
                        + "\(tablet.id) after its revocation"
                )
            }
            later { $0.visit(as: guest) }
        }
    }

    // MARK: Floors

    private func checkFloors(on host: SimulatedHost) {
        guard let probe = host.node?.probeRules else { return }
        saved[host.nodeID] = max(saved[host.nodeID] ?? .zero, probe.saved)
        for (tablet, floor, membership) in probe.proposedFloors
        where floor > proposed[tablet] ?? .zero {
            proposed[tablet] = floor
            let isSaved = membership.hasQuorum { voter in
                membership.node(of: voter).flatMap { saved[$0] } ?? .zero >= floor
            }
            if !isSaved {
                fail(
                    .floorsFollowRules,
                    "tablet \(tablet) gets floor \(floor) before its voters have the rules")
            }
        }
    }
}

extension SimulatedCluster {
    /// Whether frames for a peer contain access rules.
    static func containsRules(_ bytes: [UInt8]) -> Bool {
        var decoder = FrameDecoder()
        decoder.append(bytes)
        do {
            while let frame = try decoder.next(), frame.kind == .peerMessages {
                var reader = ByteReader(frame.body)
                _ = try reader.uint64()  // The sender's log position.
                while !reader.isAtEnd {
                    var message = ByteReader(
                        try reader.lengthPrefixedBytes("message", atMost: Limits.frameBytesMax))
                    if case .cluster(.access(.rules)) = try NodeMessage(from: &message) {
                        return true
                    }
                }
            }
        } catch {
            preconditionFailure("a node sent its peer unreadable bytes: \(error)")
        }
        return false
    }
}
