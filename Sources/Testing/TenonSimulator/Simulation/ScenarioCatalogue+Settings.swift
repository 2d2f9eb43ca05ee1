internal import TenonCore

/// Scenarios with a fixed ``Setting``. All other scenarios have settings only in ``wide`` runs.
extension ScenarioCatalogue {
    /// A returning node needs more data at once than fits into a single frame.
    static let absences = Scenario(
        name: "absences", summary: "Nodes that miss megabytes of writes to forty tablets.",
        mix: FaultMix(
            weights: [(.absence, 8), (.handOver, 1), (.reset, 1)],
            gapMax: .seconds(3), valueBytesMax: 256 << 10),
        operationsPerSecond: 40, span: .seconds(12)
    ).with(Setting([.tablets: 40, .segmentMebibytes: 64, .segments: 8, .memtableKibibytes: 4_096]))

    /// Full logs that must store the removals, records and resets of replicas.
    static let evictions = Scenario(
        name: "evictions", summary: "Replicas that come and go while disks fill up.",
        mix: FaultMix(
            weights: [(.move, 14), (.diskFull, 5), (.crash, 3), (.powerCut, 2), (.isolate, 1)],
            gapMax: .milliseconds(400), lasts: .milliseconds(100)...(.seconds(5))),
        spareCount: 1, tabletCount: 3, isUneven: true
    ).with(Setting([.valueBytes: 3_000, .segments: 5]))

    /// Disks stall for less than the stall bound, so a leader keeps its leadership (Rule C1).
    /// Meanwhile, the other voters commit entries that the leader's own log lacks, and the leader's
    /// memtable gets full.
    static let stalls = Scenario(
        name: "stalls", summary: "Disks that stall for a moment, and full memtables.",
        mix: FaultMix(
            weights: [(.diskStall, 10), (.crash, 1), (.handOver, 1)],
            gapMax: .milliseconds(400), lasts: .milliseconds(100)...(.milliseconds(450))),
        hasSlowLogs: true
    ).with(Setting([.valueBytes: 3_000]))

    /// A flush takes seconds, and the clients continue to write.
    static let backlogs = Scenario(
        name: "backlogs", summary: "Stores that are slower than their clients.",
        mix: FaultMix(weights: [(.handOver, 2), (.crash, 1), (.isolate, 1)], gapMax: .seconds(4)),
        operationsPerSecond: 400
    ).with(
        Setting([
            .valueBytes: 3_000, .segmentMebibytes: 16, .segments: 8, .memtableKibibytes: 16,
            .bulkMilliseconds: 1_500,
        ]))

    static let fullFollowers = Scenario(
        name: "full-followers", summary: "Followers whose disks lag, with little memory.",
        mix: FaultMix(
            weights: [(.diskStall, 8), (.handOver, 2), (.crash, 1), (.isolate, 1), (.split, 1)],
            gapMax: .seconds(2), lasts: .seconds(1)...(.seconds(5))),
        tabletCount: 3, operationsPerSecond: 400, writeMemoryBytes: 64 << 10
    ).with(
        Setting([.valueBytes: 3_000, .segmentMebibytes: 16, .segments: 8, .memtableKibibytes: 256]))

    /// The directory stores each bound twice: as the end of a tablet, and as the start of the next
    /// tablet. With long bounds, the directory becomes large.
    static let borders = Scenario(
        name: "borders", summary: "Tablets that are split at long keys.",
        mix: FaultMix(
            weights: [(.split, 12), (.crash, 3), (.isolate, 2), (.handOver, 1)],
            gapMax: .milliseconds(800)),
        tabletCount: 2, operationsPerSecond: 40
    ).with(
        Setting([
            .keyBytes: Limits.keyBytesMax, .segmentMebibytes: 16, .segments: 8,
            .memtableKibibytes: 4_096,
        ]))

    /// Faults are rare, so usually at most one replica is missing. The other replicas know the
    /// version at which a scan reads.
    static let scans = Scenario(
        name: "scans", summary: "Scans that pause for longer than the history is kept.",
        mix: FaultMix(
            weights: [(.crash, 3), (.handOver, 3), (.isolate, 2), (.resetClients, 1)],
            gapMax: .seconds(6), lasts: .milliseconds(50)...(.seconds(1))),
        workloads: ["scans", "registers"]
    ).with(Setting([.retentionMilliseconds: 500, .pageMilliseconds: 3_000]))

    /// Followers stay idle while they take entries, and nodes confirm reads together (Rule C15).
    static let shared = Scenario(
        name: "shared", summary: "Ten busy tablets that share the heartbeats of their nodes.",
        mix: FaultMix(
            weights: FaultMix.network + [
                (.crash, 3), (.powerCut, 2), (.pause, 4), (.handOver, 3), (.diskStall, 1),
                (.split, 1),
            ],
            gapMax: .seconds(3)),
        span: .seconds(15)
    ).with(Setting([.tablets: 10, .mergeMilliseconds: 3_000]))

    /// Returning nodes catch up from the archives, which crashes and damage take away (Rule C17).
    static let archives = Scenario(
        name: "archives", summary: "Long absences, after which entries come from the disk.",
        mix: FaultMix(
            weights: FaultMix.disks + [
                (.crash, 8), (.powerCut, 3), (.isolate, 8), (.handOver, 3), (.split, 2),
            ],
            gapMax: .seconds(3), lasts: .seconds(1)...(.seconds(5))),
        tabletCount: 2, span: .seconds(15)
    ).with(Setting([.archivePercent: 10_000, .mergeMilliseconds: 3_000]))

    /// The nodes measure different round trips, and forget them when they restart (Rules C1, C3).
    static let far = Scenario(
        name: "far", summary: "Leases between cities whose distances change.",
        mix: FaultMix(
            weights: [
                (.pause, 8), (.isolate, 4), (.crash, 4), (.cutPair, 3), (.oneWay, 2), (.reset, 2),
                (.handOver, 3), (.clockDrift, 2),
            ],
            gapMax: .seconds(3), lasts: .milliseconds(100)...(.seconds(2))),
        tabletCount: 3, readsByLease: true
    ).with(Setting([.roundTripMilliseconds: 300, .rerouteMilliseconds: 2_000]))
}
