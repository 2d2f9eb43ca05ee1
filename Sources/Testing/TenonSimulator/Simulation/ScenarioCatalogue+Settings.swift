internal import TenonCore

/// Scenarios with a fixed ``Setting``. All other scenarios have settings only in ``wide`` runs.
extension ScenarioCatalogue {
    /// A returning node needs more data at once than fits into a single frame.
    static let absences: Scenario = {
        var mix = FaultMix([(.absence, 8), (.handOver, 1), (.reset, 1)])
        mix.gapMax = .seconds(3)
        mix.valueBytesMax = 256 << 10
        var scenario = Scenario(
            "absences", "Nodes that miss megabytes of writes to forty tablets.", mix: mix)
        scenario.operationsPerSecond = 40
        scenario.span = .seconds(12)
        return scenario.with(
            Setting([
                .tablets: 40, .segmentMebibytes: 64, .segments: 8, .memtableKibibytes: 4_096,
            ]))
    }()

    /// Full logs that must store the removals, records and resets of replicas.
    static let evictions: Scenario = {
        var mix = FaultMix([
            (.move, 14), (.diskFull, 5), (.crash, 3), (.powerCut, 2), (.isolate, 1),
        ])
        mix.gapMax = .milliseconds(400)
        mix.lasts = .milliseconds(100)...(.seconds(5))
        var scenario = Scenario(
            "evictions", "Replicas that come and go while disks fill up.", mix: mix)
        scenario.spareCount = 1
        scenario.tabletCount = 3
        scenario.isUneven = true
        return scenario.with(Setting([.valueBytes: 3_000, .segments: 5]))
    }()

    /// Disks stall for less than the stall bound, so a leader keeps its leadership (Rule C1).
    /// Meanwhile, the other voters commit entries that the leader's own log lacks, and the leader's
    /// memtable gets full.
    static let stalls: Scenario = {
        var mix = FaultMix([(.diskStall, 10), (.crash, 1), (.handOver, 1)])
        mix.gapMax = .milliseconds(400)
        mix.lasts = .milliseconds(100)...(.milliseconds(450))
        var scenario = Scenario(
            "stalls", "Disks that stall for a moment, and full memtables.", mix: mix)
        scenario.hasSlowLogs = true
        return scenario.with(Setting([.valueBytes: 3_000]))
    }()

    /// A flush takes seconds, and the clients continue to write.
    static let backlogs: Scenario = {
        var mix = FaultMix([(.handOver, 2), (.crash, 1), (.isolate, 1)])
        mix.gapMax = .seconds(4)
        var scenario = Scenario(
            "backlogs", "Stores that are slower than their clients.", mix: mix)
        scenario.operationsPerSecond = 400
        return scenario.with(
            Setting([
                .valueBytes: 3_000, .segmentMebibytes: 16, .segments: 8, .memtableKibibytes: 16,
                .bulkMilliseconds: 1_500,
            ]))
    }()

    /// The directory stores each bound twice: as the end of a tablet, and as the start of the next
    /// tablet. With long bounds, the directory becomes large.
    static let borders: Scenario = {
        var mix = FaultMix([(.split, 12), (.crash, 3), (.isolate, 2), (.handOver, 1)])
        mix.gapMax = .milliseconds(800)
        var scenario = Scenario("borders", "Tablets that are split at long keys.", mix: mix)
        scenario.tabletCount = 2
        scenario.operationsPerSecond = 40
        return scenario.with(
            Setting([
                .keyBytes: Limits.keyBytesMax, .segmentMebibytes: 16, .segments: 8,
                .memtableKibibytes: 4_096,
            ]))
    }()

    /// Faults are rare, so usually at most one replica is missing. The other replicas know the
    /// version at which a scan reads.
    static let scans: Scenario = {
        var mix = FaultMix([(.crash, 3), (.handOver, 3), (.isolate, 2), (.resetClients, 1)])
        mix.gapMax = .seconds(6)
        mix.lasts = .milliseconds(50)...(.seconds(1))
        var scenario = Scenario(
            "scans", "Scans that pause for longer than the history is kept.", mix: mix)
        scenario.workloads = ["scans", "registers"]
        return scenario.with(
            Setting([.retentionMilliseconds: 500, .pageMilliseconds: 3_000]))
    }()

    /// The nodes measure different round trips, and forget them when they restart (Rules C1, C3).
    static let far: Scenario = {
        var mix = FaultMix([
            (.pause, 8), (.isolate, 4), (.crash, 4), (.cutPair, 3), (.oneWay, 2), (.reset, 2),
            (.handOver, 3), (.clockDrift, 2),
        ])
        mix.gapMax = .seconds(3)
        mix.lasts = .milliseconds(100)...(.seconds(2))
        var scenario = Scenario("far", "Leases between cities whose distances change.", mix: mix)
        scenario.readsByLease = true
        scenario.tabletCount = 3
        return scenario.with(Setting([.roundTripMilliseconds: 300, .rerouteMilliseconds: 2_000]))
    }()
}
