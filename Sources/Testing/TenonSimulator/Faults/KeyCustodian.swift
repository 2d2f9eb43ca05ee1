internal import TenonCore
internal import TenonNode
internal import TenonNodeLoop
internal import TenonWire

/// Turns encryption on during a run, and then keeps changing keys until the faults end.
///
/// A key that is lost or deleted too early shows as a node that does not start again.
final class KeyCustodian {
    private static let patience = TimeSpan.seconds(60)

    private unowned let cluster: SimulatedCluster
    private let client: SimulatedClient
    private let pauseMax: Int
    private let end: Instant
    private var draws: SeededGenerator

    /// Begins the work; nil if the scenario has no encryption.
    init?(_ cluster: SimulatedCluster, _ scenario: Scenario, seed: UInt64) {
        guard let milliseconds = scenario.setting[.keyMilliseconds] else { return nil }
        (self.cluster, pauseMax, end) = (cluster, milliseconds, cluster.now + scenario.span)
        client = cluster.makePatientClient()
        draws = SeededGenerator(seed: seed ^ 0xC057_0D1A)
        continueLater()
    }

    private var plan: EncryptionPlan? {
        cluster.hosts.compactMap { $0.node?.cluster.directory.encryption }.max {
            $0.revision < $1.revision
        }
    }

    private var revision: UInt64? { plan?.revision }

    private func continueLater() {
        let pause = TimeSpan.milliseconds(1 + Int(draws.below(UInt64(pauseMax) + 1)))
        cluster.schedule(after: pause) { [weak self] in self?.giveOrder() }
    }

    private func giveOrder() {
        guard cluster.now < end else { return }
        let recipient = RecoveryRecipient(
            fingerprint: "\(revision ?? 0)", publicKey: "", label: .empty)
        let choices: [RequestBody] = [
            .direct(.key(.enable(draws.pick(Cipher.allCases)))),
            .direct(.key(.rotate(keyspace: nil))), .direct(.key(.rotate(keyspace: "default"))),
            .direct(.key(.rewrap)), .direct(.key(.custody(.setRecipient(recipient)))),
            plan?.agents.isEmpty == false ? .keys(.forBackup) : .direct(.key(.enrolAgent)),
        ]
        let body = revision == nil ? choices[0] : draws.pick(choices)
        client.start(body, tablet: .directory, within: .seconds(2)) { [weak self] _ in
            self?.continueLater()
        }
    }

    /// Checks that each node carries out the last order, unless a fault has damaged its disk.
    func checkEnd(of simulation: Simulation, sparing isDamaged: (NodeID) -> Bool) {
        var late: [String] = []
        let isDone = simulation.pass(atMost: Self.patience) {
            late = cluster.hosts.compactMap { host in
                guard !isDamaged(host.id), let status = host.node?.encryptionStatus,
                    status.revision < revision ?? 0
                else { return nil }
                return "\(host.name) \(status.work)"
            }
            return late.isEmpty
        }
        if !isDone { simulation.fail(.liveness, "a change of keys does not end: \(late)") }
    }
}
