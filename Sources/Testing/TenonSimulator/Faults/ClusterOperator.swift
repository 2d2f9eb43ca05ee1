internal import TenonCore
internal import TenonDataDirectory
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

    private var directory: Directory? { cluster.newestDescription }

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
            order(cluster.perhapsForced(.drain(node: draws.pick(directory.nodes).name), &draws))
        case 5: order(.undrain(node: draws.pick(directory.nodes).name))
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

    private func order(_ order: DirectoryOrder, then next: @escaping () -> Void = {}) {
        isBusy = true
        client.start(.direct(order), tablet: .directory, within: ClusterOperator.patience) {
            [self] result in
            isBusy = false
            // An order of unknown outcome can still take effect.
            if case .notApplied = result { return }
            next()
        }
    }

    private func removal(
        of directory: Directory, _ draws: inout SeededGenerator
    ) -> DirectoryOrder {
        let node = draws.pick(directory.nodes)
        let other = draws.pick(directory.nodes)
        let isReplaced = draws.below(2) == 0 && other.id != node.id
        return .remove(node: node.name, replacement: isReplaced ? other.name : nil)
    }

    private func move(in directory: Directory, _ draws: inout SeededGenerator) -> DirectoryOrder {
        let tablet = draws.pick(directory.tablets)
        let (from, to) = (draws.pick(directory.nodes), draws.pick(directory.nodes))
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
            tablet.id, from: draws.pick(holders).name, to: draws.pick(others).name)
    }

    // MARK: Splitting

    /// Splits a tablet at a key that `seed` selects. The key is the start of a workload's keys, so
    /// the keys that belong together stay in one tablet.
    func split(seed: UInt64) {
        guard !isBusy, let directory, directory.version > .zero else { return }
        var draws = SeededGenerator(seed: seed)
        let founding = draws.pick(InitialDirectory.tablets(count: cluster.options.tabletCount))
        let key = KeyRoom.border(
            of: draws.pick(WorkloadCatalogue.general), inTabletFrom: founding.lower)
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
        var settings = KeyspaceSettings(replicas: draws.pick([1, 3, 3, 3, 5]))
        let cities = directory.nodes.compactMap(\.sites.first)
        if !cities.isEmpty {
            settings.survive = draws.pick([.node, .node, .dc, .city])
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
        let home = PlacementPolicy.Home(prefix: "", city: draws.pick(cities))
        let next = draws.pick(cities)
        order(
            .alterKeyspace(
                name: "default",
                KeyspaceSettings(
                    replicas: draws.below(3) == 0 ? 3 : 5,
                    survive: draws.pick(FailureLevel.allCases),
                    homes: draws.below(4) == 0 ? [] : [home],
                    failover: draws.below(2) == 0 ? [] : [next],
                    reads: draws.pick(PlacementPolicy.ReadMode.allCases),
                    acknowledgement: draws.pick(AcknowledgementRule.allCases),
                    localReadsWithin: draws.below(2) == 0 ? .zero : .seconds(1))))
    }

    // MARK: Orders that must succeed

    /// Lets leaders read by leases (Rule C3).
    func useLeases() { alter(KeyspaceSettings(reads: .lease)) { $0.policy.reads == .lease } }

    /// Lets load split the default keyspace (Rule D1).
    func allowLoadSplits() { alter(KeyspaceSettings(loadSplits: .on)) { $0.loadSplits == .on } }

    /// Sets the acknowledgement rule of the default keyspace (Rule C6). Nodes without a known
    /// locality cause a refusal at first.
    func ask(_ rule: AcknowledgementRule) {
        alter(KeyspaceSettings(acknowledgement: rule)) { $0.policy.acknowledgement == rule }
    }

    /// Asks for three voters, and for a replica in every other city.
    func askForLocalReads() {
        let settings = KeyspaceSettings(replicas: 3, localReadsWithin: .seconds(1))
        alter(settings) { $0.policy.localReadsWithin != nil }
    }

    /// Lets the default keyspace survive the loss of a city, so that a witness becomes a voter.
    func surviveCities(replicas: Int) {
        alter(KeyspaceSettings(replicas: replicas, survive: .city)) { $0.policy.survive == .city }
    }

    /// Sets the silence after which a node counts as dead.
    func repair(after delay: TimeSpan) {
        insist(on: .repair(.delay(delay))) { $0.repair.delay == delay }
    }

    private func alter(_ change: KeyspaceSettings, isDone: @escaping (Directory.Keyspace) -> Bool) {
        insist(on: .alterKeyspace(name: "default", change)) {
            $0.keyspace(.default).map(isDone) == true
        }
    }

    /// Repeats an order until the directory shows the change.
    private func insist(on change: DirectoryOrder, isDone: @escaping (Directory) -> Bool) {
        guard directory.map(isDone) != true else { return }
        if !isBusy { order(change) }
        cluster.schedule(after: Self.pace) { [self] in insist(on: change, isDone: isDone) }
    }

    // MARK: Joining

    /// Adds the node of a free machine, if there is a free machine.
    private func join(_ draws: inout SeededGenerator, _ start: @escaping (Int) -> Void) {
        let free = cluster.hosts.filter { $0.isJoining && $0.nodeID == NodeID(0) }
        guard !free.isEmpty else { return }
        let host = draws.pick(free)
        do {
            let folder = try cluster.openFolder(of: host).identity
            guard folder.cluster == .none else { return take(host, folder.node, start) }
            let join = cluster.joinOrder(of: host, folder: folder.folder)
            order(join) { [self] in awaitRecord(of: host, folder.folder, start) }
        } catch {
            // The disk fails at the moment. A later fault can try again.
            host.disk.crashProcess()
        }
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
            var opened = try cluster.openFolder(of: host)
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
            let wasRemoved = host.hasEndedAsRemoved
            let isMissing = directory.version > .zero && directory.node(host.nodeID) == nil
            guard wasRemoved || isMissing else { continue }
            cluster.reuse(Int(host.id.rawValue))
        }
    }
}
