internal import TenonCore

/// All scenarios. In a sweep, they take turns by seed.
package enum ScenarioCatalogue {
    package static let all: [Scenario] = [
        calm, bench, processes, network, disks, damage, folders, clocks, handover, refusals,
        snapshots,
        headers, elections, sessions, everything, five, fiveEverything, tablets,
        members, membersEverything, moves, time, relay, quietGroups, splits,
        splitSessions, cities, leases, stale, elsewhere, learners, witness, payday,
        keyspaces, absences, scans, evictions, borders, stalls,
        backlogs, revocations, safeguards, transactions, participants, aging, phantoms,
        merges, mergedLedgers, collectors, instants,
    ]

    /// The scenarios that take no turns. A new scenario here leaves all seeds unchanged.
    static let unswept: [Scenario] = [
        CombinedDrawing.base, PlacementDrawing.base, mergedExports, repairs, far, fullLine, shared,
        archives, fullFollowers, appends, lifts, batches, doubts, hearsay,
    ]

    /// Returns the scenario with this name; nil if there is none.
    package static func scenario(named name: String) -> Scenario? {
        (all + unswept).first { $0.name == name }
    }

    private static let calm = Scenario(name: "calm", summary: "No faults at all.", mix: quiet)

    /// The scenario that measures the simulator's speed: 200 operations and a fault per second.
    private static let bench = Scenario(
        name: "bench", summary: "Three nodes, 200 operations and a fault a second.",
        mix: FaultMix(weights: FaultMix.processes + FaultMix.network, gapMax: .seconds(2)),
        // Clients wait during faults. With 340 planned operations per second, about 200 get an
        // answer.
        operationsPerSecond: 340)

    private static let processes = Scenario(
        name: "processes", summary: "Crashes, power cuts and pauses of one, some and all.",
        mix: FaultMix(weights: FaultMix.processes))

    private static let network = Scenario(
        name: "network", summary: "Lossy, slow, one-way, flapping and broken links.",
        mix: FaultMix(weights: FaultMix.network + [(.crash, 2)]))

    private static let disks = Scenario(
        name: "disks", summary: "Disks that fail calls, stall and fill up.",
        mix: FaultMix(weights: FaultMix.disks + FaultMix.processes))

    private static let damage = Scenario(
        name: "damage", summary: "A disk that loses what it promised.",
        mix: FaultMix(
            weights: FaultMix.damage + FaultMix.processes + [(.isolate, 2)],
            damagedMax: 1))

    private static let folders = Scenario(
        name: "folders", summary: "Wiped, copied and rolled-back folders.",
        mix: FaultMix(
            weights: FaultMix.folders + [(.crash, 2), (.pause, 1), (.isolate, 1)],
            gapMax: .seconds(4)))

    private static let clocks = Scenario(
        name: "clocks", summary: "Clocks that drift, jump and leap, and leaders that change.",
        mix: FaultMix(weights: FaultMix.clocks + [(.crash, 2), (.isolate, 2), (.pause, 1)]))

    private static let handover = Scenario(
        name: "handover",
        summary: "Leaders that hand over, and learn late that they were replaced.",
        mix: FaultMix(
            weights: [
                (.handOver, 16), (.diskStall, 4), (.slowNode, 4), (.pause, 1), (.reset, 1),
                (.crash, 1),
            ],
            gapMax: .seconds(1), lasts: .milliseconds(500)...(.seconds(2))))

    private static let refusals = Scenario(
        name: "refusals", summary: "Five nodes; the others replace a leader before it can know.",
        mix: FaultMix(
            weights: [(.reject, 8), (.slowNode, 2), (.crash, 1)],
            gapMax: .milliseconds(1_500), lasts: .milliseconds(300)...(.seconds(2))),
        nodeCount: 5)

    private static let snapshots = Scenario(
        name: "snapshots", summary: "Followers that stay away and come back late.",
        mix: FaultMix(
            weights: [
                (.crash, 3), (.isolate, 6), (.cutPair, 4), (.narrow, 6), (.slow, 2), (.pause, 2),
                (.handOver, 4), (.diskStall, 2),
            ],
            gapMax: .milliseconds(800), lasts: .milliseconds(200)...(.seconds(5))),
        isUneven: true)

    private static let headers = Scenario(
        name: "headers",
        summary: "Batches whose headers are bad at the next start, of several tablets.",
        mix: FaultMix(weights: [(.rotHeader, 6), (.isolate, 1), (.crash, 1)], damagedMax: 1),
        tabletCount: 3)

    private static let elections = Scenario(
        name: "elections", summary: "Five nodes that elect all the time while frames are repeated.",
        mix: FaultMix(
            weights: [(.loss, 6), (.isolate, 6), (.quorumLoss, 2), (.crash, 2)],
            gapMax: .seconds(1), lasts: .milliseconds(200)...(.seconds(2))),
        nodeCount: 5)

    private static let sessions = Scenario(
        name: "sessions", summary: "Retries and late duplicates, sessions that expire, snapshots.",
        mix: FaultMix(
            weights: FaultMix.processes + [(.isolate, 4), (.loss, 4), (.resetClients, 4)]),
        workloads: ["sessions", "counters"], sessionWindow: .seconds(3))

    private static let everything = Scenario(
        name: "everything", summary: "All faults, two a second.",
        mix: FaultMix(
            weights: FaultMix.processes + FaultMix.network + FaultMix.disks + FaultMix.damage
                + FaultMix.clocks,
            gapMax: .seconds(1), damagedMax: 1))

    private static let five = Scenario(
        name: "five", summary: "Five nodes and partial partitions.",
        mix: FaultMix(weights: FaultMix.shapes + FaultMix.network + [(.crash, 3), (.powerCut, 2)]),
        nodeCount: 5)

    private static let fiveEverything = Scenario(
        name: "five-everything", summary: "Five nodes, all faults.",
        mix: FaultMix(
            weights: FaultMix.shapes + FaultMix.processes + FaultMix.network + FaultMix.disks
                + FaultMix.damage + FaultMix.clocks,
            damagedMax: 2),
        nodeCount: 5)

    private static let tablets = Scenario(
        name: "tablets", summary: "Three tablets that share logs.",
        mix: FaultMix(weights: FaultMix.processes + FaultMix.network + FaultMix.disks),
        tabletCount: 3)

    private static let members = Scenario(
        name: "members",
        summary: "Nodes that join and leave, replicas that move, while nodes and links fail.",
        mix: FaultMix(
            weights: [
                (.change, 12), (.ambush, 6), (.crash, 2), (.powerCut, 2), (.isolate, 3),
                (.oneWay, 2), (.pause, 1), (.slowNode, 2), (.loss, 1), (.handOver, 2),
            ],
            gapMax: .seconds(1), lasts: .milliseconds(50)...(.seconds(2))),
        spareCount: 2, tabletCount: 2)

    private static let moves = Scenario(
        name: "moves", summary: "Replicas that move on and come back to where they were.",
        mix: FaultMix(
            weights: [(.move, 16), (.crash, 1), (.slowNode, 1), (.pause, 1)],
            gapMax: .milliseconds(500), lasts: .milliseconds(50)...(.seconds(1))),
        spareCount: 1)

    private static let membersEverything = Scenario(
        name: "members-everything",
        summary: "Nodes that join and leave under all faults that lose nothing.",
        mix: FaultMix(
            weights: FaultMix.processes + FaultMix.network + FaultMix.disks + FaultMix.clocks + [
                (.change, 30), (.split, 8),
            ],
            gapMax: .seconds(1)),
        spareCount: 2)

    private static let splits = Scenario(
        name: "splits", summary: "Tablets that become two while nodes, links and disks fail.",
        mix: FaultMix(
            weights: [
                (.split, 12), (.crash, 4), (.crashAll, 2), (.powerCut, 3), (.powerCutAll, 2),
                (.dieWriting, 4), (.isolate, 3), (.handOver, 2), (.diskStall, 1), (.failedSync, 1),
                (.failedWrite, 1), (.diskFull, 1), (.loss, 1), (.narrow, 2),
            ],
            gapMax: .milliseconds(600), lasts: .milliseconds(50)...(.seconds(2))),
        tabletCount: 2)

    /// With seven nodes, two nodes have no replica of the directory, and get the rules only by
    /// messages.
    private static let revocations = Scenario(
        name: "revocations",
        summary: "Rights that are revoked while tablets split and leaders change.",
        mix: FaultMix(
            weights: [
                (.split, 8), (.crash, 4), (.powerCut, 2), (.crashAll, 1), (.isolate, 3),
                (.handOver, 2), (.diskStall, 2), (.loss, 1),
            ],
            gapMax: .milliseconds(1_200), lasts: .milliseconds(50)...(.seconds(2))),
        nodeCount: 7, tabletCount: 2, operationsPerSecond: 60, hasRevocations: true)

    private static let transactions = Scenario(
        name: "transactions",
        summary: "Transfers over three tablets, watches and expiry, while nodes fail.",
        mix: FaultMix(
            weights: [
                (.crash, 4), (.powerCut, 3), (.powerCutAll, 1), (.isolate, 5), (.cutPair, 2),
                (.oneWay, 2), (.handOver, 5), (.resetClients, 3), (.loss, 3), (.pause, 2),
                (.diskStall, 1), (.clockDrift, 2),
            ],
            lasts: .milliseconds(100)...(.seconds(3))),
        tabletCount: 3, workloads: [LedgerWorkload.name], operationsPerSecond: 400)

    private static let participants: Scenario = {
        var scenario = transactions
        scenario.name = "participants"
        scenario.summary = "Transfers over tablets that are split and moved."
        scenario.mix = FaultMix(weights: [
            (.split, 8), (.move, 5), (.crash, 3), (.powerCut, 2), (.isolate, 2), (.handOver, 2),
            (.loss, 1),
        ])
        scenario.mix.gapMax = .seconds(1)
        scenario.mix.lasts = .milliseconds(50)...(.seconds(2))
        scenario.spareCount = 2
        return scenario
    }()

    private static let phantoms: Scenario = {
        var scenario = participants
        scenario.name = "phantoms"
        scenario.summary = "Transactions that scan, while tablets are split and moved."
        scenario.workloads = [BookingWorkload.name]
        return scenario
    }()

    static let aging = Scenario(
        name: "aging", summary: "Data that is deleted, expires and is replaced, while nodes fail.",
        mix: FaultMix(
            weights: [
                (.split, 4), (.crash, 4), (.powerCut, 3), (.powerCutAll, 1), (.dieWriting, 3),
                (.isolate, 4), (.cutPair, 2), (.diskFull, 4), (.handOver, 2),
            ],
            gapMax: .milliseconds(1_500), lasts: .milliseconds(100)...(.seconds(2))),
        workloads: WorkloadCatalogue.aging, workloadsPerRun: 3, operationsPerSecond: 100,
        span: .seconds(12),
        // Short-lived records make new tables worth a purge. These tables also have the tombstones
        // for long-lived records, whose older tables are not worth a purge yet.
        agingSizes: [
            AgingSize(live: 40, perWrite: 1), AgingSize(live: 60, perWrite: 2),
            AgingSize(live: 6, perWrite: 6),
        ])

    private static let splitSessions = Scenario(
        name: "split-sessions",
        summary: "Retries and late duplicates of writes to tablets that became two.",
        mix: FaultMix(
            weights: [(.split, 12), (.resetClients, 4), (.loss, 4), (.crash, 2), (.isolate, 2)],
            gapMax: .milliseconds(600), lasts: .milliseconds(50)...(.seconds(2))),
        workloads: ["sessions", "counters"])

    private static let keyspaces = Scenario(
        name: "keyspaces",
        summary: "Keyspaces that are created while nodes are down, cut off and join.",
        mix: FaultMix(
            weights: [
                (.keyspace, 8), (.change, 4), (.crash, 6), (.powerCut, 4), (.powerCutAll, 1),
                (.isolate, 4), (.oneWay, 2), (.pause, 2), (.diskStall, 1), (.loss, 2),
                (.handOver, 1),
            ],
            gapMax: .milliseconds(1_500)),
        spareCount: 2)

    private static let cities = Scenario(
        name: "cities",
        summary: "Cities that are lost and cut off, while policies move voters and leaders.",
        mix: FaultMix(
            weights: [
                (.policy, 8), (.loseSite, 4), (.cutSite, 4), (.change, 3), (.crash, 2),
                (.powerCut, 2), (.isolate, 2), (.oneWay, 1), (.slowNode, 2), (.handOver, 2),
            ],
            gapMax: .seconds(2), sites: [[1, 2], [3, 4], [5]]),
        nodeCount: 5, spareCount: 2, tabletCount: 2,
        localities: [
            "city=a,dc=a1", "city=a,dc=a2", "city=b,dc=b1", "city=b,dc=b2", "city=c,dc=c1",
            "city=c,dc=c2", "city=a,dc=a1",
        ])

    /// Three of five voters are in one city. Without Rule C6, this city could commit writes alone.
    private static let elsewhere = Scenario(
        name: "elsewhere",
        summary: "Writes that another city has to acknowledge, and cities that do not.",
        mix: FaultMix(
            weights: [
                (.policy, 2), (.loseSite, 3), (.cutSite, 6), (.crash, 3), (.powerCut, 3),
                (.isolate, 3), (.oneWay, 1), (.slowNode, 2), (.handOver, 3),
            ],
            gapMax: .seconds(2), sites: [[1, 2, 3], [4, 5], [4], [5]]),
        nodeCount: 5, tabletCount: 2, acknowledgement: .city,
        localities: [
            "city=a,dc=a1", "city=a,dc=a2", "city=a,dc=a3", "city=b,dc=b1", "city=c,dc=c1",
        ])

    /// Two cities with data, and a witness in a third city. After the loss of one city, the
    /// remaining nodes are still a majority (Rule C7).
    private static let witness = Scenario(
        name: "witness", summary: "Two cities and a witness, which are lost and cut off.",
        mix: FaultMix(
            weights: [
                (.loseSite, 6), (.cutSite, 6), (.crash, 3), (.powerCut, 3), (.isolate, 3),
                (.oneWay, 1), (.slowNode, 2), (.handOver, 3), (.diskStall, 1), (.pause, 1),
            ],
            gapMax: .milliseconds(1_500), sites: [[1, 2], [3, 4], [5], [1], [3]]),
        nodeCount: 4, spareCount: 1, witnessCount: 1, tabletCount: 2,
        workloads: [StaleWorkload.name, "counters"],
        localities: [
            "city=a,dc=a1", "city=a,dc=a2", "city=b,dc=b1", "city=b,dc=b2", "city=c,dc=c1",
        ])

    private static let leases = Scenario(
        name: "leases", summary: "Leaders that read alone, and are cut off, paused and replaced.",
        mix: FaultMix(
            weights: [
                (.isolate, 6), (.cutPair, 6), (.oneWay, 4), (.reset, 6), (.reject, 4), (.pause, 4),
                (.crash, 6), (.powerCut, 2), (.handOver, 4), (.diskStall, 2), (.clockDrift, 4),
                (.slow, 2),
            ],
            gapMax: .milliseconds(800), lasts: .milliseconds(100)...(.seconds(2))),
        readsByLease: true)

    private static let stale = Scenario(
        name: "stale", summary: "Reads of whatever replica comes, which say how old they may be.",
        mix: FaultMix(
            weights: [
                (.isolate, 4), (.cutPair, 4), (.oneWay, 4), (.reset, 4), (.reject, 6), (.pause, 4),
                (.crash, 4), (.powerCut, 2), (.handOver, 4), (.diskStall, 2), (.clockDrift, 3),
                (.slow, 2), (.slowNode, 4), (.loss, 2), (.cutSite, 4),
            ],
            gapMax: .milliseconds(800), lasts: .milliseconds(200)...(.seconds(3)),
            sites: [[1, 2], [3, 4], [5]]),
        nodeCount: 5, tabletCount: 2, workloads: [StaleWorkload.name], workloadsPerRun: 1)

    /// Three voters in three of five cities, and learners in the other two cities. Most learners
    /// are on nodes 4 to 7.
    private static let learners = Scenario(
        name: "learners",
        summary: "Copies near clients by policy, in cities that are lost and come back.",
        mix: FaultMix(
            weights: [
                (.loseSite, 6), (.cutSite, 6), (.isolate, 4), (.crash, 4), (.powerCut, 2),
                (.handOver, 3), (.move, 4), (.slowNode, 2), (.oneWay, 2), (.pause, 2), (.policy, 1),
            ],
            gapMax: .seconds(1), lasts: .milliseconds(200)...(.seconds(3)),
            sites: [[1], [2], [3], [4, 5], [6, 7]]),
        nodeCount: 7, tabletCount: 2, workloads: [StaleWorkload.name], workloadsPerRun: 1,
        hasLocalReads: true,
        localities: [
            "city=a,dc=a1", "city=b,dc=b1", "city=c,dc=c1", "city=d,dc=d1", "city=d,dc=d2",
            "city=e,dc=e1", "city=e,dc=e2",
        ])

    private static let time = Scenario(
        name: "time",
        summary: "Clocks that are hours and years wrong, and an operator who accepts it.",
        mix: FaultMix(
            weights: FaultMix.farClocks + [
                (.clockDrift, 2), (.crash, 3), (.isolate, 2), (.pause, 1),
            ],
            gapMax: .seconds(3), lasts: .milliseconds(300)...(.seconds(6))),
        // The workload `sessions` takes the time from the simulation. In this scenario, that time
        // and the cluster's time differ by hours or years.
        workloads: WorkloadCatalogue.general.filter { $0 != "sessions" })

    private static let relay = Scenario(
        name: "relay", summary: "Five nodes, cuts that last, and messages that go around them.",
        mix: FaultMix(
            weights: FaultMix.shapes + [
                (.oneWay, 4), (.cutPair, 4), (.crash, 2), (.loss, 2), (.reset, 1),
            ],
            gapMax: .seconds(4), lasts: .seconds(1)...(.seconds(10))),
        nodeCount: 5, tabletCount: 2)

    private static let quietGroups = Scenario(
        name: "quiet", summary: "Six tablets with little to do: groups that rest, and are woken.",
        mix: FaultMix(
            weights: FaultMix.network + [(.crash, 3), (.powerCut, 2), (.pause, 2), (.handOver, 3)],
            gapMax: .seconds(2)),
        tabletCount: 6, operationsPerSecond: 6)

    static let quiet = FaultMix(weights: [(.resetClients, 1)], gapMax: .seconds(100_000))
}
