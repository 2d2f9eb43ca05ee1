internal import TenonCore
internal import TenonDirectory
internal import TenonNode
internal import TenonNodeLoop
internal import TenonWire

extension Check {
    /// A keyspace that does not serve refuses each request of a batch (Rules D2, Q8).
    package static let gatesHold = Check("a closed keyspace serves no batch")
}

/// Sends the batches that a client with a current directory would not send (Rule Q8).
///
/// - Gets and puts go to a keyspace of its own, whose restore begins and ends all the time.
/// - Puts go to the first tablet, and one of them lacks its last byte. If this put reaches the log,
///   no replica can apply its entry.
final class GateTester {
    private static let keyspace = "gated"
    private static let pace = TimeSpan.milliseconds(100)

    private unowned let cluster: SimulatedCluster
    private unowned let checker: StepChecker
    private let client: SimulatedClient
    private var draws: SeededGenerator

    init(_ checker: StepChecker, seed: UInt64) {
        (cluster, self.checker) = (checker.cluster, checker)
        client = checker.cluster.makePatientClient()
        draws = SeededGenerator(seed: seed ^ 0x6A7E_7E57)
    }

    /// Sends orders and batches until a second before `end`, and then opens the keyspace.
    func run(until end: Instant) {
        let directory = cluster.newestDirectory
        let own = directory?.keyspace(named: Self.keyspace)
        let isOver = cluster.now + .seconds(1) >= end
        if isOver, client.isIdle, own?.state == .serving { return }
        cluster.schedule(after: Self.pace) { [self] in run(until: end) }
        guard let own, let tablet = directory?.tablets(of: own.id).first else {
            return order(.createKeyspace(name: Self.keyspace, KeyspaceSettings()))
        }
        if isOver || draws.happens(percent: 15) {
            var settings = KeyspaceSettings()
            settings.options.setRestoring(!isOver && own.state == .serving)
            order(.alterKeyspace(name: Self.keyspace, settings))
        }
        guard !isOver else { return }
        testGate(of: tablet)
        sendDamagedPut()
    }

    private func order(_ order: DirectoryOrder) {
        guard client.isIdle else { return }
        client.start(.direct(order), tablet: .directory, within: .seconds(1)) { _ in }
    }

    private func put(_ key: Bytes) -> RequestBody {
        client.write(.put(key: key, value: "v", condition: .none))
    }

    private func leader(of tablet: TabletID) -> SimulatedProcess? {
        cluster.leader(of: tablet).flatMap { cluster.host($0).process }
    }

    private func testGate(of tablet: TabletDescriptor) {
        guard let process = leader(of: tablet.id) else { return }
        let copy = process.node.cluster.directory
        let (isClosed, version) = (copy.keyspace(tablet.keyspace)?.state != .serving, copy.version)
        let keys: [Bytes] = ["a", "b", "c"]
        let bodies = draws.below(2) == 0 ? keys.map(put) : keys.map { .get(key: $0, at: nil) }
        var header = cluster.header(tablet.id, within: .seconds(1))
        header.keyspace = tablet.keyspace
        cluster.send(batch: bodies, header, to: process) { [self, weak process] place, answer in
            if case .refusal = answer { return }
            guard isClosed, let process, process.node.cluster.directory.version == version
            else { return }
            checker.fail(.gatesHold, "\(process.host.name) serves request \(place): \(answer)")
        }
    }

    private func sendDamagedPut() {
        let tablet = InitialDirectory.firstTablet
        // These keys lie before the keys of all workloads.
        let whole = [put("!1"), put("!2")]
        // A put with an older session than its neighbours would be dropped unread.
        guard let process = leader(of: tablet), case .write(let command) = put("!3") else { return }
        let bodies = whole + [.write(command: command[0..<command.count - 1])]
        let header = cluster.header(tablet, within: .seconds(1))
        cluster.send(batch: bodies.shuffled(using: &draws), header, to: process) { _, _ in }
    }
}
