internal import TenonCore
internal import TenonNode
internal import TenonRaft
internal import TenonReplica
internal import TenonWire

/// Keeps one node after another away until its repair has reached a drawn step, and then brings the
/// node back (Rule R1). The other faults of the run continue meanwhile.
final class RepairOutages {
    /// The steps of a repair, in their order.
    static let steps: [Mark] = [
        .returnedBeforeRepair, .returnedToTarget, .returnedToLearner, .returnedToJointVoters,
        .returnedBeforeReport, .returnedAfterRepair,
    ]

    private struct Outage {
        let node: NodeID
        let step: Mark
        /// The tablets that had a voter on the node.
        let tablets: [TabletID]
        let since: Instant
        let heal: () -> Void
    }

    /// The time between two looks at a repair. A joint configuration lasts longer.
    private static let pace = TimeSpan.milliseconds(1)
    private static let pause = TimeSpan.milliseconds(200)
    /// The time after the delay at which a node returns, even if the step has not come.
    private static let patience = TimeSpan.seconds(3)

    private unowned let cluster: SimulatedCluster
    private unowned let injector: ScheduleRunner
    private let client: SimulatedClient
    private let delay: TimeSpan
    private let end: Instant
    private var draws: SeededGenerator

    /// Returns nil if the scenario has no repairs.
    init?(_ injector: ScheduleRunner, _ scenario: Scenario, seed: UInt64) {
        guard let milliseconds = scenario.setting[.repairMilliseconds] else { return nil }
        self.injector = injector
        cluster = injector.cluster
        client = injector.cluster.makePatientClient()
        delay = .milliseconds(milliseconds)
        end = injector.cluster.now + scenario.span
        draws = SeededGenerator(seed: seed ^ 0x4E9A_1400)
    }

    private var directory: Directory? { cluster.newestDirectory }

    /// Sets the delay, and then begins the next outage.
    func begin() {
        guard cluster.now + delay < end else { return }
        if let directory, directory.repair.delay == delay {
            if let outage = strike(in: directory) {
                return cluster.schedule(after: delay) { [self] in watch(outage) }
            }
        } else if client.isIdle {
            client.start(.direct(.repair(.delay(delay))), tablet: .directory, within: delay) { _ in
            }
        }
        cluster.schedule(after: Self.pause) { [self] in begin() }
    }

    private func strike(in directory: Directory) -> Outage? {
        let host = draws.pick(cluster.hosts)
        let held = directory.tablets.filter { $0.voters.contains { $0.node == host.nodeID } }
        guard host.isRunning, !held.isEmpty else { return nil }
        let target = FaultTarget.nodes([Int(host.id.rawValue)])
        // A paused process acts at once when it returns, and with its old beliefs.
        let faults: [Fault] = [
            .crash(target), .powerCut(target, .random), .pause(target), .isolate(target),
        ]
        let (fault, step) = (draws.pick(faults), draws.pick(Self.steps))
        injector.checker.tell?("   outage: \(fault.name) of \(host.name), until \(step)")
        return Outage(
            node: host.nodeID, step: step, tablets: held.map(\.id), since: cluster.now,
            heal: injector.begin(fault, lasts: 0))
    }

    private func watch(_ outage: Outage) {
        if let directory, hasCome(outage, directory) {
            reached(outage.step)
        } else if cluster.now + Self.pace < min(end, outage.since + delay + Self.patience) {
            return cluster.schedule(after: Self.pace) { [self] in watch(outage) }
        }
        outage.heal()
        cluster.schedule(after: Self.pause * 4) { [self] in begin() }
    }

    private func hasCome(_ outage: Outage, _ directory: Directory) -> Bool {
        guard directory.repair.troubles(of: outage.node).contains(.dead) else {
            return outage.step == .returnedBeforeRepair
        }
        for host in cluster.hosts where host.nodeID != outage.node {
            guard let node = host.node else { continue }
            for probe in (0..<node.probeCount).map({ node.probe($0) })
            where probe.role == .leader && outage.tablets.contains(probe.tablet) {
                guard let record = directory.tablets.first(where: { $0.id == probe.tablet }) else {
                    continue
                }
                if step(of: outage.node, probe.membership, record) == outage.step { return true }
            }
        }
        return false
    }

    /// Returns the step of a tablet's repair, from its leader's members and its record.
    private func step(of node: NodeID, _ members: Membership, _ record: TabletDescriptor) -> Mark? {
        func has(_ list: [Member]) -> Bool { list.contains { $0.node == node } }
        guard has(members.incoming) else {
            if has(members.outgoing) { return .returnedToJointVoters }
            return has(record.voters) ? .returnedBeforeReport : .returnedAfterRepair
        }
        guard !record.target.isEmpty, !has(record.target) else { return nil }
        return members.learners.contains(where: record.target.contains)
            ? .returnedToLearner : .returnedToTarget
    }
}

extension ScenarioCatalogue {
    static let repairs = Scenario(
        name: "repairs", summary: "Dead nodes that return at each step of their repair.",
        mix: FaultMix(
            weights: [(.crash, 2), (.powerCut, 1), (.handOver, 3), (.diskFull, 2), (.split, 1)],
            gapMax: .seconds(6), lasts: .milliseconds(100)...(.seconds(3))),
        tabletCount: 2
    ).with(Setting([.repairMilliseconds: 1_000]))
}
