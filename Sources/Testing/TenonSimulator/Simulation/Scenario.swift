package import TenonCore
internal import TenonKV
import TenonLog
internal import TenonNode
internal import TenonNodeSettings
internal import TenonStore

/// A named kind of run: the cluster, its load, and the faults that can happen.
package struct Scenario: Sendable {
    package var name: String
    package var summary: String
    package var mix: FaultMix
    package var nodeCount = 3
    /// Additional machines. Their nodes join when the simulated operator adds them.
    package var spareCount = 0
    /// The number of additional machines whose nodes are witnesses (Rule C7). These are the last
    /// machines, and their nodes join before the first fault.
    package var witnessCount = 0
    package var tabletCount = 1
    /// The names of the workloads from which a run draws; see ``WorkloadCatalogue``.
    package var workloads = WorkloadCatalogue.general
    /// The number of workloads in each run. The seed draws the workloads.
    package var workloadsPerRun = 2
    /// Operations per second of all clients together.
    package var operationsPerSecond = 200
    /// The length of the load and of the faults.
    package var span = TimeSpan.seconds(20)
    /// The time within which a write may be retried (Rule S3); nil for the default of a server.
    package var sessionWindow: TimeSpan?
    /// Whether runs draw small stores and logs, so that flushes, merges, trims and snapshots
    /// happen.
    package var isSmall = true
    /// Whether some nodes keep much of their log, and others almost nothing. A returning follower
    /// may then get log entries from a new leader, although the old leader had begun to send a
    /// snapshot.
    package var isUneven = false
    /// Whether leaders read by leases from the start of the load (Rule C3).
    package var readsByLease = false
    /// The sites that must acknowledge a write, from the start of the load (Rule C6).
    package var acknowledgement = AcknowledgementRule.majority
    /// Whether a write to the log can take longer than a whole flush (Rule L5).
    var hasSlowLogs = false
    /// Whether the keyspace asks for three voters, and for a learner in every other city, from the
    /// start of the load.
    package var hasLocalReads = false
    /// Whether principals get and lose their rights during the load (Rule P1).
    package var hasRevocations = false
    /// Whether a ``Custodian`` tries legal holds, approvals and signatures.
    var hasSafeguards = false
    /// Whether a ``GateTester`` sends batches that the nodes must refuse.
    var hasGateTester = false
    /// The size of each aging load of a run; empty without such loads. With them, stores are
    /// always small, and the run ends with a check of their garbage (Rule S13).
    package var agingSizes: [AgingSize] = []
    /// The locality of each node, with the additional machines last. Empty if the nodes have no
    /// locality.
    package var localities: [String] = []
    /// The memory for the writes of each node; nil for more than any run needs (Rule Q7).
    var writeMemoryBytes: Int?
    /// Changes the order of the workers, which must not change the run.
    package var workerSeed: UInt64 = 0
    /// The setting that has changed this scenario.
    package private(set) var setting = Setting()

    var distances: Distances {
        Distances(
            roundTrip: .milliseconds(setting[.roundTripMilliseconds] ?? 0),
            rerouting: .milliseconds(setting[.rerouteMilliseconds] ?? 0), cities: mix.sites)
    }

    var isAging: Bool { !agingSizes.isEmpty }

    /// Returns the workloads that `seed` draws, and those that the setting adds.
    func workloads(seed: UInt64) -> [String] {
        var draws = SeededGenerator(seed: seed ^ 0x3019_10AD)
        var left = workloads
        var drawn: [String] = []
        while drawn.count < workloadsPerRun, !left.isEmpty {
            drawn.append(left.remove(at: Int(draws.below(UInt64(left.count)))))
        }
        let added = Setting.workloads.filter { setting[$0] == 1 }.map(\.rawValue)
        return drawn + added.filter { !drawn.contains($0) }
    }

    /// Returns this scenario with the changes of `setting`.
    package func with(_ setting: Setting) -> Scenario {
        var scenario = self
        scenario.setting = setting
        setting.apply(to: &scenario)
        return scenario
    }

    /// Returns the changes of a node's configuration.
    func adjustment(of host: SimulatedHost, seed: UInt64) -> (inout NodeConfiguration) -> Void {
        let retained = retainedLogBytes(seed: seed)?[host.number - 1]
        let locality = localities.dropFirst(host.number - 1).first
        let purgeInterval = fullPurgeInterval(of: host.id, seed: seed)
        return { [setting] configuration in
            if let retained { configuration.retainedLogBytes = retained }
            if let locality { configuration.locality = locality }
            if let purgeInterval { configuration.fullPurgeInterval = purgeInterval }
            if let rate = setting[.balanceAbove] {
                configuration.balanceAboveRate = rate
                // Without inner cuts, borders lie between two rooms (``KeyRoom``).
                configuration.sampledKeyBytesMax = setting.hasInnerCuts ? 256 : 4
                // Between two faults, the load is seldom steady for seconds.
                configuration.balancePatience = .zero
            }
            if let count = setting[.sharedFrom] { configuration.sharedHeartbeatsFrom = count }
            if let count = setting[.compactionTurns] { configuration.compactionTurns = count }
            if setting[.tinyTurns] != nil { configuration.turnBounds = .tiny }
            if let percent = setting[.archivePercent] {
                configuration.archivePercent = min(max(0, percent), 100_000)
            }
            if let seconds = setting[.compareSeconds] {
                configuration.comparisonInterval = .seconds(min(max(1, seconds), 86_400))
            }
        }
    }

    /// Returns the bytes of the log that each node keeps for slow followers; nil if all nodes keep
    /// the same.
    func retainedLogBytes(seed: UInt64) -> [Int]? {
        let uneven = setting[.unevenKibibytes].map { $0 << 10 }
        guard isUneven || uneven != nil else { return nil }
        let most = uneven ?? 128 << 10
        var draws = SeededGenerator(seed: seed ^ 0x0E7E_0106)
        return (0..<nodeCount + spareCount).map { _ in draws.below(2) == 0 ? 1 << 10 : most }
    }

    /// Returns the time between two full purges of a node; nil for the default of a server.
    func fullPurgeInterval(of node: NodeID, seed: UInt64) -> TimeSpan? {
        var draws = SeededGenerator(seed: seed ^ UInt64(node.rawValue) << 32)
        guard isAging, draws.below(3) == 0 else { return nil }
        return .seconds(1 + Int(draws.below(4)))
    }

    /// Returns the options of the cluster. The seed draws the sizes of stores and logs.
    package func options(seed: UInt64) -> ClusterOptions {
        var options = drawnOptions(seed: seed)
        if hasSlowLogs { options.logDelay = options.logDelay.lowerBound ... .milliseconds(25) }
        if let writeMemoryBytes { options.writeMemoryBytesMax = writeMemoryBytes }
        setting.apply(to: &options)
        return options
    }

    private func drawnOptions(seed: UInt64) -> ClusterOptions {
        var draws = SeededGenerator(seed: seed ^ 0x0B71_0125)
        var options = ClusterOptions(seed: seed)
        options.workerSeed = seed ^ workerSeed
        options.nodeCount = nodeCount
        options.spareCount = spareCount
        options.tabletCount = tabletCount
        if let sessionWindow { options.sessions.sessionWindow = sessionWindow }
        if isSmall, draws.below(3) == 0 {
            // A log of 320 to 448 KiB. Its segments are reused all the time, and sometimes the log
            // is full.
            options.log.segmentBytes = 64 << 10
            options.log.segmentsReserved = 5 + Int(draws.below(3))
            options.log.batchBytesMax = 16 << 10
            options.log.zeroingStepBytes = 16 << 10
            options.log.forwardingStepBytes = 4 << 10
        }
        guard isSmall, draws.below(4) != 0 || isAging else { return options }
        options.store.memtableBytesMax = 4 << Int(10 + draws.below(4))
        options.store.tableBytesMax = options.store.memtableBytesMax
        options.store.levelBytesBase = options.store.memtableBytesMax * 4
        options.store.blockBytes = 256 << Int(draws.below(3))
        options.store.indexPageBytes = options.store.blockBytes / 4
        options.store.deadSpanKeysMin = 1
        options.retainedLogBytes = 1 << Int(10 + draws.below(6))
        options.retention = .seconds(1 + Int(draws.below(10)))
        options.blockCacheBytes = 4 << Int(10 + draws.below(4))
        if isAging { options.retention = .milliseconds(500 << Int(draws.below(3))) }
        return options
    }
}
