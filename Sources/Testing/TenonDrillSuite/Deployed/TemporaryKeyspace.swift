import TenonClient
import TenonCore
import TenonDirectory
import TenonOperations
import TenonText
import TenonWire

/// The shape of the only keyspace that a drill of a deployed cluster writes.
struct TemporaryKeyspace: Sendable {
    static let name = "drill-temporary"
    /// The prefix of all keys of the drill, so that its access rule covers no real data.
    static let prefix = "tenon-drill/"
    /// The quota, which keeps a user's load from filling the disks.
    private static let bytesMax: UInt64 = 1 << 30
    /// The longest wait for a split or a move.
    private static let patience = Duration.seconds(60)

    private(set) var settings: KeyspaceSettings
    /// The first key of each loaded tablet.
    let starts: [String]

    /// Plans one loaded tablet for each home city of `model`, and at least three tablets.
    init(like model: Directory.Keyspace) {
        let policy = model.policy
        let own = Bytes(Self.prefix)
        let cities = Set(policy.homes.map(\.city)).sorted()
        starts = (0..<max(3, cities.count)).map { "\(Self.prefix)\($0)/" }
        // The user's load finds its homes again, as far as the limit allows.
        var homes = policy.homes.filter { !$0.prefix.starts(with: own) }
        if !cities.isEmpty, !homes.contains(where: { own.starts(with: $0.prefix) }) {
            homes += starts.enumerated().map {
                PlacementPolicy.Home(prefix: Bytes($1), city: cities[$0 % cities.count])
            }
        }
        // `default` can have an even number, which no order accepts. One voter less survives as
        // many lost nodes.
        let replicas = min((model.replicas - 1) | 1, Directory.Keyspace.replicasMax)
        settings = KeyspaceSettings(
            replicas: replicas, survive: policy.survive,
            homes: homes.suffix(PlacementPolicy.homesMax), failover: policy.failover,
            reads: policy.reads, acknowledgement: policy.acknowledgement,
            localReadsWithin: policy.localReadsWithin, splitAboveBytes: 0)
        settings.options.onlyIn = model.options.onlyIn
        settings.options[number: .bytesMax] = Self.bytesMax
    }

    /// The same shape without `--only-in`.
    var allowedAnywhere: TemporaryKeyspace {
        var copy = self
        copy.settings.options[.onlyIn] = nil
        return copy
    }

    /// Returns the tablet of each of the ``starts``.
    func tablets(in directory: Directory) -> [TabletDescriptor] {
        guard let id = directory.keyspace(named: Self.name)?.id else { return [] }
        return starts.compactMap { directory.tablet(of: id, holding: Bytes($0)) }
    }

    /// Splits the new keyspace into the loaded tablets.
    func split(_ client: TenonClient) async throws {
        var refusal = "no answer"
        let isSplit = try await Polling.holds(within: Self.patience, every: ClusterHealth.pause) {
            let tablets = tablets(in: try await client.describeAtLeader())
            let open = zip(tablets, starts).dropFirst().first { $0.lower != Bytes($1) }
            guard let (tablet, start) = open else { return tablets.count == starts.count }
            do throws(TenonError) {
                try await client.direct(.splitTablet(tablet.id, at: Bytes(start)))
            } catch {
                refusal = error.message
            }
            return false
        }
        guard isSplit else { throw InputError("\(Self.name) was not split: \(refusal)") }
    }

    /// Whether the lost nodes have no voter of a loaded tablet. The drill then shows nothing.
    func isMissed(by lost: Set<NodeID>, in directory: Directory) -> Bool {
        !tablets(in: directory).flatMap(\.voters).contains { lost.contains($0.node) }
    }

    /// Tries to move a voter to a lost node, if the loss would miss the loaded tablets.
    func placeVoter(on loss: PlannedLoss, _ client: TenonClient) async throws {
        let directory = try await client.describeAtLeader()
        guard isMissed(by: loss.ids, in: directory) else { return }
        for tablet in tablets(in: directory)
        where await move(tablet, from: { _ in true }, to: loss.nodes, in: directory, client) {
            try await Polling.holds(within: Self.patience, every: ClusterHealth.pause) {
                !isMissed(by: loss.ids, in: try await client.describeAtLeader())
            }
            return
        }
    }

    /// Tries to move voters off the lost nodes, until each loaded tablet has a majority elsewhere.
    /// In two cities, equal policies can have their majorities in different cities.
    func placeMajority(outside loss: PlannedLoss, _ client: TenonClient) async throws {
        let lost = loss.ids
        try await Polling.holds(within: Self.patience, every: ClusterHealth.pause) {
            let directory = try await client.describeAtLeader()
            let exposed = tablets(in: directory).first { tablet in
                2 * tablet.voters.count { lost.contains($0.node) } >= tablet.voters.count
            }
            guard let exposed else { return true }
            guard exposed.isSettled else { return false }
            let others = directory.nodes.filter { !lost.contains($0.id) }
            return await !move(exposed, from: lost.contains, to: others, in: directory, client)
        }
    }

    /// Orders the first possible move of a voter. Returns false if the cluster refuses all moves.
    private func move(
        _ tablet: TabletDescriptor, from isSource: (NodeID) -> Bool, to targets: [Directory.Node],
        in directory: Directory, _ client: TenonClient
    ) async -> Bool {
        let sources = tablet.voters.map(\.node).filter(isSource).compactMap { directory.node($0) }
        let moves = sources.flatMap { source in
            targets.filter { !tablet.isOn($0.id) }.map {
                DirectoryOrder.moveReplica(tablet.id, from: source.name, to: $0.name)
            }
        }
        // A move that keeps the policy comes first, because the planner would undo another one.
        for order in moves + moves.map(DirectoryOrder.forced)
        where (try? await client.direct(order)) != nil {
            return true
        }
        return false
    }

    /// Tries to let a lost node lead a loaded tablet, within the tablet's home. Only the loss of a
    /// leader shows the time of a failover.
    func placeLeader(on loss: PlannedLoss, _ health: ClusterHealth, _ client: TenonClient) async {
        let tablets = tablets(in: health.directory.led(as: health.statuses))
        guard !tablets.contains(where: { loss.ids.contains($0.leader) }) else { return }
        let policy = settings.applied(to: PlacementPolicy())
        for tablet in tablets {
            let home = policy.home(from: tablet.lower, to: tablet.upper)?.city
            for node in loss.nodes where home.map(node.sites.contains) ?? true {
                guard tablet.voters.withData.contains(where: { $0.node == node.id }) else {
                    continue
                }
                try? await client.transferLeadership(of: tablet.id, to: node.id)
                _ = try? await Polling.holds(within: .seconds(2)) {
                    NodeStatus.leaders(in: [try await client.status(of: node.id)])[tablet.id] != nil
                }
                return
            }
        }
    }
}

extension Directory.Node {
    /// The city in the node's locality; nil if there is none.
    var cityName: String? { (try? Locality(parsing: locality))?.name(at: "city") }
}
