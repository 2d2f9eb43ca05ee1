internal import TenonClient
internal import TenonCore
internal import TenonLog
internal import TenonNode
internal import TenonNodeLoop
internal import TenonSimulator
internal import TenonWire

/// The nodes, keyspaces and tablets with which a cluster in memory starts.
struct MemoryLayout: Sendable {
    /// The time that each step of a network, a disk or a thread takes.
    static let delays = TimeSpan.microseconds(1)...TimeSpan.microseconds(10)

    let seed: UInt64
    let nodeCount: Int
    let keyspaces: [String]
    let borders: [Bytes]

    /// Returns a running cluster with this layout.
    ///
    /// - Throws: `invalid` if the cluster refuses a name or a border.
    func makeCluster() throws(TenonError) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.nodeCount = nodeCount
        options.networkDelay = Self.delays
        options.logDelay = Self.delays
        options.jobDelay = Self.delays
        options.turnDelay = Self.delays.upperBound
        // The largest transaction must fit.
        options.log = LogConfiguration(segmentBytes: LogConfiguration.smallestServingSegmentBytes)
        let cluster = SimulatedCluster(options)
        cluster.startAll()
        cluster.awaitService()
        var names = ["default"]
        for name in keyspaces where !names.contains(name) {
            guard Limits.isName(name) else {
                throw TenonError(
                    .invalid, .notApplied,
                    "\"\(name)\" is no name of a keyspace: "
                        + "use 1 to \(Limits.nameBytesMax) letters, digits, - and _")
            }
            try cluster.order(.createKeyspace(name: name, KeyspaceSettings(replicas: nodeCount)))
            names.append(name)
        }
        for name in names {
            for border in borders.sorted() { try cluster.split(name, at: border) }
        }
        return cluster
    }
}

extension SimulatedCluster {
    /// The virtual time after which a healthy cluster has certainly done its work.
    private static let patience = TimeSpan.seconds(60)

    /// The newest directory of the running nodes.
    var newestDirectory: Directory? {
        hosts.compactMap { $0.node?.cluster.directory }.max { $0.version < $1.version }
    }

    /// Lets time pass until all running nodes know the time and the directory, and until each
    /// tablet has a leader.
    func awaitService() {
        require("serve") {
            guard let directory = newestDirectory, !directory.tablets.isEmpty else { return false }
            return directory.tablets.allSatisfy { !$0.voters.isEmpty && leader(of: $0.id) != nil }
                && hosts.compactMap(\.node).allSatisfy {
                    $0.clusterTime != nil && $0.cluster.directory.version == directory.version
                }
        }
    }

    private func require(_ goal: String, _ condition: () -> Bool) {
        let isReached = run(within: Self.patience, every: .microseconds(200), until: condition)
        precondition(
            isReached,
            "the cluster in memory with seed \(options.seed) does not \(goal): "
                + "\(hosts.map { $0.endReason ?? "running" })")
    }

    fileprivate func order(_ order: DirectoryOrder) throws(TenonError) {
        switch call(.direct(order), tablet: .directory, within: Self.patience) {
        case .answer: awaitService()
        case .notApplied(let refusal), .unknown(let refusal):
            throw TenonError(
                .invalid, .notApplied,
                "the cluster in memory cannot be set up: \(refusal?.message ?? "no answer")")
        }
    }

    fileprivate func split(_ keyspace: String, at border: Bytes) throws(TenonError) {
        func holder() -> TabletDescriptor? {
            guard let directory = newestDirectory, let id = directory.keyspace(named: keyspace)?.id
            else { return nil }
            return directory.tablet(of: id, holding: border)
        }
        guard border.count <= Limits.borderBytesMax else {
            throw TenonError(
                .invalid, .notApplied,
                "a border has \(border.count) B: give at most \(Limits.borderBytesMax) B")
        }
        guard let tablet = holder(), tablet.lower != border else { return }
        try order(.splitTablet(tablet.id, at: border))
        require("split a tablet") { holder()?.lower == border }
        awaitService()
    }
}
