internal import TenonCore
internal import TenonDirectory
internal import TenonNode
internal import TenonWire

/// A simulated operator that changes the cluster while faults happen: adds and removes nodes, moves
/// replicas, splits tablets.
///
/// Only one order is under way at a time. If an order of a fault is refused or gets no answer, the
/// operator does not repeat the order.
final class ClusterOperator {
    private unowned let cluster: SimulatedCluster
    private let client: SimulatedClient
    private var isBusy = false
    /// The newest directory version by which the operator has changed a machine. After restarts,
    /// every running node may have an older copy, which does not list all members.
    private var newestVersion = Timestamp.zero

    /// How long the operator waits for the answer to an order.
    private static let patience = TimeSpan.seconds(5)
    /// The time between two attempts of an order that must succeed.
    private static let pace = TimeSpan.milliseconds(100)

    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        client = cluster.makePatientClient()
    }

    /// The newest copy of the directory on the running nodes.
    private var directory: Directory? {
        cluster.hosts.compactMap { $0.node?.describe() }.max { $0.version < $1.version }
    }

    /// Sends an order that `seed` selects.
    ///
    /// - Parameter start: starts the machine of a given rank.
    func change(seed: UInt64, start: @escaping (Int) -> Void) {
        guard !isBusy, let directory, directory.version > .zero else { return }
        var draws = SeededGenerator(seed: seed)
        switch draws.below(8) {
        case 0, 1: join(&draws, start)
        case 2, 3: order(cluster.perhapsForced(removal(of: directory, &draws), &draws))
        case 4:
            order(cluster.perhapsForced(.drain(node: draw(directory.nodes, &draws).name), &draws))
        case 5: order(.undrain(node: draw(directory.nodes, &draws).name))
        default: order(cluster.perhapsForced(move(in: directory, &draws), &draws))
        }
    }

    /// Moves a replica if all machines are members. Otherwise, a free machine joins first.
    func move(seed: UInt64, start: @escaping (Int) -> Void) {
        guard !isBusy, let directory, directory.version > .zero else { return }
        var draws = SeededGenerator(seed: seed)
        let isComplete = cluster.hosts.allSatisfy { $0.nodeID != NodeID(0) }
        guard isComplete else { return join(&draws, start) }
        order(cluster.perhapsForced(move(in: directory, &draws), &draws))
    }

    private func draw<Element>(_ list: [Element], _ draws: inout SeededGenerator) -> Element {
        list[Int(draws.below(UInt64(list.count)))]
    }

    private func order(_ order: DirectoryOrder, then next: @escaping () -> Void = {}) {
        isBusy = true
        client.start(.direct(order), tablet: .directory, within: ClusterOperator.patience) {
            [self] result in
            isBusy = false
            if case .answer = result { next() }
        }
    }

    private func removal(
        of directory: Directory, _ draws: inout SeededGenerator
    ) -> DirectoryOrder {
        let node = draw(directory.nodes, &draws)
        let other = draw(directory.nodes, &draws)
        let isReplaced = draws.below(2) == 0 && other.id != node.id
        return .remove(node: node.name, replacement: isReplaced ? other.name : nil)
    }

    private func move(in directory: Directory, _ draws: inout SeededGenerator) -> DirectoryOrder {
        let tablet = draw(directory.tablets, &draws)
        let (from, to) = (draw(directory.nodes, &draws), draw(directory.nodes, &draws))
        // Most random pairs of nodes are refused. Valid pairs often bring a replica back to an
        // earlier node.
        let holders = directory.nodes.filter { node in
            tablet.voters.contains { $0.node == node.id }
        }
        let others = directory.nodes.filter { !holders.contains($0) }
        guard !holders.isEmpty, !others.isEmpty, draws.below(4) > 0 else {
            return .moveReplica(tablet.id, from: from.name, to: to.name)
        }
        return .moveReplica(
            tablet.id, from: draw(holders, &draws).name, to: draw(others, &draws).name)
    }

    // MARK: Splitting

    /// Splits a tablet at a key that `seed` selects. The key is the start of a workload's keys, so
    /// the keys that belong together stay in one tablet.
    func split(seed: UInt64) {
        guard !isBusy, let directory, directory.version > .zero else { return }
        var draws = SeededGenerator(seed: seed)
        let founding = draw(
            InitialDirectory.tablets(count: cluster.options.tabletCount), &draws)
        let key = KeyRoom.border(
            of: draw(WorkloadCatalogue.general, &draws), inTabletFrom: founding.lower)
        let border = lengthened(key, &draws)
        guard let tablet = directory.tablet(of: .default, holding: border) else { return }
        order(.splitTablet(tablet.id, at: border))
    }

    /// The key at the length of the clients' keys. If this key is too long for the border of a
    /// tablet, the operator shortens the key in half of the cases.
    private func lengthened(_ key: Bytes, _ draws: inout SeededGenerator) -> Bytes {
        let long = cluster.options.clients.stretch.key(key)
        guard long.count > Limits.borderBytesMax, draws.below(2) == 0 else { return long }
        return long[0..<Limits.borderBytesMax]
    }

    // MARK: Keyspaces

    private static let keyspacesMax = 6

    /// Creates a keyspace, up to ``keyspacesMax`` in total.
    func createKeyspace(seed: UInt64) {
        guard !isBusy, let directory, directory.version > .zero,
            directory.keyspaces.count < ClusterOperator.keyspacesMax
        else { return }
        var draws = SeededGenerator(seed: seed)
        var settings = KeyspaceSettings(replicas: draw([1, 3, 3, 3, 5], &draws))
        let cities = directory.nodes.compactMap(\.sites.first)
        if !cities.isEmpty {
            settings.survive = draw([.node, .node, .dc, .city], &draws)
            if draws.below(4) == 0 {
                settings.homes = [.init(prefix: "", city: draws.pick(cities))]
            }
        }
        order(.createKeyspace(name: "k\(directory.keyspaces.count)", settings))
    }

    // MARK: Policies

    /// Changes the policy of the default keyspace. A home covers all keys or none, because
    /// workloads expect their keys of one tablet to stay together.
    func alterPolicy(seed: UInt64) {
        guard !isBusy, let directory, directory.version > .zero else { return }
        var draws = SeededGenerator(seed: seed)
        let places = directory.nodes.compactMap { try? Locality(parsing: $0.locality) }
        let cities = Set(places.compactMap { $0.name(at: "city") }).sorted()
        guard !cities.isEmpty else { return }
        let home = PlacementPolicy.Home(prefix: "", city: draw(cities, &draws))
        let next = draw(cities, &draws)
        order(
            .alterKeyspace(
                name: "default",
                KeyspaceSettings(
                    replicas: draws.below(3) == 0 ? 3 : 5,
                    survive: draw(FailureLevel.allCases, &draws),
                    homes: draws.below(4) == 0 ? [] : [home],
                    failover: draws.below(2) == 0 ? [] : [next],
                    reads: draw(PlacementPolicy.ReadMode.allCases, &draws),
                    acknowledgement: draw(AcknowledgementRule.allCases, &draws),
                    localReadsWithin: draws.below(2) == 0 ? .zero : .seconds(1))))
    }

    /// Lets leaders read by leases (Rule C3). Repeats the order until the directory shows the
    /// change.
    func useLeases() {
        guard directory?.keyspace(.default)?.policy.reads != .lease else { return }
        if !isBusy {
            order(.alterKeyspace(name: "default", KeyspaceSettings(reads: .lease)))
        }
        cluster.schedule(after: ClusterOperator.pace) { [self] in useLeases() }
    }

    /// Lets load split the default keyspace (Rule D1). Repeats the order until the directory shows
    /// the change.
    func allowLoadSplits() {
        guard directory?.keyspace(.default)?.allowsLoadSplits != true else { return }
        if !isBusy { order(.alterKeyspace(name: "default", KeyspaceSettings(splitsByLoad: true))) }
        cluster.schedule(after: ClusterOperator.pace) { [self] in allowLoadSplits() }
    }

    /// Sets the acknowledgement rule of the default keyspace (Rule C6). Repeats the order until the
    /// directory shows the change, because nodes without a known locality cause a refusal.
    func ask(_ rule: AcknowledgementRule) {
        guard directory?.keyspace(.default)?.policy.acknowledgement != rule else { return }
        if !isBusy {
            order(.alterKeyspace(name: "default", KeyspaceSettings(acknowledgement: rule)))
        }
        cluster.schedule(after: ClusterOperator.pace) { [self] in ask(rule) }
    }

    /// Asks for three voters, and for a replica in every other city. Repeats the order until the
    /// directory shows the change.
    func askForLocalReads() {
        guard directory?.keyspace(.default)?.policy.localReadsWithin == nil else { return }
        if !isBusy {
            order(
                .alterKeyspace(
                    name: "default",
                    KeyspaceSettings(replicas: 3, localReadsWithin: .seconds(1))))
        }
        cluster.schedule(after: ClusterOperator.pace) { [self] in askForLocalReads() }
    }

    /// Lets the default keyspace survive the loss of a city, so that a witness becomes a voter.
    /// Repeats the order until the directory shows the change.
    func surviveCities(replicas: Int) {
        guard directory?.keyspace(.default)?.policy.survive != .city else { return }
        if !isBusy {
            order(
                .alterKeyspace(
                    name: "default", KeyspaceSettings(replicas: replicas, survive: .city)))
        }
        cluster.schedule(after: ClusterOperator.pace) { [self] in surviveCities(replicas: replicas)
        }
    }

    /// Sets the silence after which a node counts as dead. Repeats the order until the directory
    /// shows the change.
    func repair(after delay: TimeSpan) {
        guard directory?.repair.delay != delay else { return }
        if !isBusy { order(.repair(.delay(delay))) }
        cluster.schedule(after: ClusterOperator.pace) { [self] in repair(after: delay) }
    }

    // MARK: Joining

    /// Adds the node of a free machine, if there is a free machine.
    private func join(_ draws: inout SeededGenerator, _ start: @escaping (Int) -> Void) {
        let free = cluster.hosts.filter { $0.isJoining && $0.nodeID == NodeID(0) }
        guard !free.isEmpty else { return }
        let host = draw(free, &draws)
        do {
            let folder = try openFolder(of: host)
            guard folder.cluster == .none else { return take(host, folder.node, start) }
            let join = DirectoryOrder.join(
                name: cluster.nodeName(of: host), address: "10.0.0.\(host.id):7501",
                locality: cluster.configuration(of: host).locality, folder: folder.folder,
                isWitness: host.isWitness)
            order(join) { [self] in awaitRecord(of: host, folder.folder, start) }
        } catch {
            // The disk fails at the moment. A later fault can try again.
            host.disk.crashProcess()
        }
    }

    private func openFolder(of host: SimulatedHost) throws -> FolderIdentity {
        try NodeFolder.open(
            fileSystem: host.disk, directory: SimulatedHost.directory,
            configuration: cluster.configuration(of: host), generator: &cluster.generator
        ).identity
    }

    /// Waits until a node's directory lists the new member, and then saves the membership in the
    /// member's folder.
    private func awaitRecord(
        of host: SimulatedHost, _ folder: FolderID, _ start: @escaping (Int) -> Void
    ) {
        guard host.nodeID == NodeID(0) else { return }
        guard let directory, let record = directory.nodes.first(where: { $0.folder == folder })
        else {
            return cluster.schedule(after: ClusterOperator.pace) { [self] in
                awaitRecord(of: host, folder, start)
            }
        }
        do {
            var opened = try NodeFolder.open(
                fileSystem: host.disk, directory: SimulatedHost.directory,
                configuration: cluster.configuration(of: host), generator: &cluster.generator)
            guard opened.identity.folder == folder else { return }
            try opened.prepareKeys(for: directory, cluster.keyService)
            try opened.join(as: record.id, directory)
        } catch {
            // This has the effect of a crash. The next order to join continues with the folder.
            return host.disk.crashProcess()
        }
        take(host, record.id, start)
    }

    private func take(_ host: SimulatedHost, _ node: NodeID, _ start: (Int) -> Void) {
        host.nodeID = node
        newestVersion = max(newestVersion, directory?.version ?? .zero)
        start(Int(host.id.rawValue) - 1)
    }

    // MARK: Leaving

    /// Gives an empty disk to each machine whose node was removed, so that another node can join
    /// from the machine.
    func reuseMachines() {
        guard let directory, directory.version >= newestVersion else { return }
        newestVersion = directory.version
        for host in cluster.hosts where host.nodeID != NodeID(0) {
            let wasRemoved = host.endReason?.contains("was removed from the cluster") ?? false
            let isMissing = directory.version > .zero && directory.node(host.nodeID) == nil
            guard wasRemoved || isMissing else { continue }
            cluster.reuse(Int(host.id.rawValue))
        }
    }
}
