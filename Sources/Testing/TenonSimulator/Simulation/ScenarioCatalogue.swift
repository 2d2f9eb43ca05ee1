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
        merges, mergedLedgers,
    ]

    /// The scenarios that take no turns. A new scenario here leaves all seeds unchanged.
    static let unswept: [Scenario] = [
        CombinedDrawing.base, PlacementDrawing.base, mergedExports, repairs, far, fullLine,
    ]

    /// Returns the scenario with this name; nil if there is none.
    package static func scenario(named name: String) -> Scenario? {
        (all + unswept).first { $0.name == name }
    }

    private static let calm = Scenario("calm", "No faults at all.", mix: quiet)

    /// The scenario that measures the simulator's speed: 200 operations and a fault per second.
    private static let bench: Scenario = {
        var mix = FaultMix(FaultMix.processes + FaultMix.network)
        mix.gapMax = .seconds(2)
        var scenario = Scenario(
            "bench", "Three nodes, 200 operations and a fault a second.", mix: mix)
        // Clients wait during faults. With 340 planned operations per second, about 200 get an
        // answer.
        scenario.operationsPerSecond = 340
        return scenario
    }()

    private static let processes = Scenario(
        "processes", "Crashes, power cuts and pauses of one, some and all.",
        mix: FaultMix(FaultMix.processes))

    private static let network = Scenario(
        "network", "Lossy, slow, one-way, flapping and broken links.",
        mix: FaultMix(FaultMix.network + [(.crash, 2)]))

    private static let disks = Scenario(
        "disks", "Disks that fail calls, stall and fill up.",
        mix: FaultMix(FaultMix.disks + FaultMix.processes))

    private static let damage: Scenario = {
        var mix = FaultMix(FaultMix.damage + FaultMix.processes + [(.isolate, 2)])
        mix.damagedMax = 1
        return Scenario("damage", "A disk that loses what it promised.", mix: mix)
    }()

    private static let folders: Scenario = {
        var mix = FaultMix(FaultMix.folders + [(.crash, 2), (.pause, 1), (.isolate, 1)])
        mix.gapMax = .seconds(4)
        return Scenario("folders", "Wiped, copied and rolled-back folders.", mix: mix)
    }()

    private static let clocks = Scenario(
        "clocks", "Clocks that drift, jump and leap, and leaders that change.",
        mix: FaultMix(FaultMix.clocks + [(.crash, 2), (.isolate, 2), (.pause, 1)]))

    private static let handover: Scenario = {
        var mix = FaultMix([
            (.handOver, 16), (.diskStall, 4), (.slowNode, 4), (.pause, 1), (.reset, 1),
            (.crash, 1),
        ])
        mix.gapMax = .seconds(1)
        mix.lasts = .milliseconds(500)...(.seconds(2))
        return Scenario(
            "handover", "Leaders that hand over, and learn late that they were replaced.",
            mix: mix)
    }()

    private static let refusals: Scenario = {
        var mix = FaultMix([(.reject, 8), (.slowNode, 2), (.crash, 1)])
        mix.gapMax = .milliseconds(1_500)
        mix.lasts = .milliseconds(300)...(.seconds(2))
        var scenario = Scenario(
            "refusals", "Five nodes; the others replace a leader before it can know.", mix: mix)
        scenario.nodeCount = 5
        return scenario
    }()

    private static let snapshots: Scenario = {
        var mix = FaultMix([
            (.crash, 3), (.isolate, 6), (.cutPair, 4), (.narrow, 6), (.slow, 2), (.pause, 2),
            (.handOver, 4), (.diskStall, 2),
        ])
        mix.gapMax = .milliseconds(800)
        mix.lasts = .milliseconds(200)...(.seconds(5))
        var scenario = Scenario(
            "snapshots", "Followers that stay away and come back late.", mix: mix)
        scenario.isUneven = true
        return scenario
    }()

    private static let headers: Scenario = {
        var mix = FaultMix([(.rotHeader, 6), (.isolate, 1), (.crash, 1)])
        mix.damagedMax = 1
        var scenario = Scenario(
            "headers", "Batches whose headers are bad at the next start, of several tablets.",
            mix: mix)
        scenario.tabletCount = 3
        return scenario
    }()

    private static let elections: Scenario = {
        var mix = FaultMix([(.loss, 6), (.isolate, 6), (.quorumLoss, 2), (.crash, 2)])
        mix.gapMax = .seconds(1)
        mix.lasts = .milliseconds(200)...(.seconds(2))
        var scenario = Scenario(
            "elections", "Five nodes that elect all the time while frames are repeated.", mix: mix)
        scenario.nodeCount = 5
        return scenario
    }()

    private static let sessions: Scenario = {
        var scenario = Scenario(
            "sessions", "Retries and late duplicates, sessions that expire, snapshots.",
            mix: FaultMix(FaultMix.processes + [(.isolate, 4), (.loss, 4), (.resetClients, 4)]))
        scenario.workloads = ["sessions", "counters"]
        scenario.sessionWindow = .seconds(3)
        return scenario
    }()

    private static let everything: Scenario = {
        var mix = FaultMix(
            FaultMix.processes + FaultMix.network + FaultMix.disks + FaultMix.damage
                + FaultMix.clocks)
        mix.damagedMax = 1
        mix.gapMax = .seconds(1)
        return Scenario("everything", "All faults, two a second.", mix: mix)
    }()

    private static let five: Scenario = {
        var scenario = Scenario(
            "five", "Five nodes and partial partitions.",
            mix: FaultMix(FaultMix.shapes + FaultMix.network + [(.crash, 3), (.powerCut, 2)]))
        scenario.nodeCount = 5
        return scenario
    }()

    private static let fiveEverything: Scenario = {
        var mix = FaultMix(
            FaultMix.shapes + FaultMix.processes + FaultMix.network + FaultMix.disks
                + FaultMix.damage + FaultMix.clocks)
        mix.damagedMax = 2
        var scenario = Scenario("five-everything", "Five nodes, all faults.", mix: mix)
        scenario.nodeCount = 5
        return scenario
    }()

    private static let tablets: Scenario = {
        var scenario = Scenario(
            "tablets", "Three tablets that share logs.",
            mix: FaultMix(FaultMix.processes + FaultMix.network + FaultMix.disks))
        scenario.tabletCount = 3
        return scenario
    }()

    private static let members: Scenario = {
        var mix = FaultMix([
            (.change, 12), (.ambush, 6), (.crash, 2), (.powerCut, 2), (.isolate, 3), (.oneWay, 2),
            (.pause, 1),
            (.slowNode, 2), (.loss, 1), (.handOver, 2),
        ])
        mix.gapMax = .seconds(1)
        mix.lasts = .milliseconds(50)...(.seconds(2))
        var scenario = Scenario(
            "members", "Nodes that join and leave, replicas that move, while nodes and links fail.",
            mix: mix)
        scenario.spareCount = 2
        scenario.tabletCount = 2
        return scenario
    }()

    private static let moves: Scenario = {
        var mix = FaultMix([(.move, 16), (.crash, 1), (.slowNode, 1), (.pause, 1)])
        mix.gapMax = .milliseconds(500)
        mix.lasts = .milliseconds(50)...(.seconds(1))
        var scenario = Scenario(
            "moves", "Replicas that move on and come back to where they were.", mix: mix)
        scenario.spareCount = 1
        return scenario
    }()

    private static let membersEverything: Scenario = {
        var mix = FaultMix(
            FaultMix.processes + FaultMix.network + FaultMix.disks + FaultMix.clocks
                + [(.change, 30), (.split, 8)])
        mix.gapMax = .seconds(1)
        var scenario = Scenario(
            "members-everything", "Nodes that join and leave under all faults that lose nothing.",
            mix: mix)
        scenario.spareCount = 2
        return scenario
    }()

    private static let splits: Scenario = {
        var mix = FaultMix([
            (.split, 12), (.crash, 4), (.crashAll, 2), (.powerCut, 3), (.powerCutAll, 2),
            (.dieWriting, 4), (.isolate, 3), (.handOver, 2), (.diskStall, 1), (.failedSync, 1),
            (.failedWrite, 1), (.diskFull, 1), (.loss, 1), (.narrow, 2),
        ])
        mix.gapMax = .milliseconds(600)
        mix.lasts = .milliseconds(50)...(.seconds(2))
        var scenario = Scenario(
            "splits", "Tablets that become two while nodes, links and disks fail.", mix: mix)
        scenario.tabletCount = 2
        return scenario
    }()

    /// With seven nodes, two nodes have no replica of the directory, and get the rules only by
    /// messages.
    private static let revocations: Scenario = {
        var mix = FaultMix([
            (.split, 8), (.crash, 4), (.powerCut, 2), (.crashAll, 1), (.isolate, 3), (.handOver, 2),
            (.diskStall, 2), (.loss, 1),
        ])
        mix.gapMax = .milliseconds(1_200)
        mix.lasts = .milliseconds(50)...(.seconds(2))
        var scenario = Scenario(
            "revocations", "Rights that are revoked while tablets split and leaders change.",
            mix: mix)
        scenario.nodeCount = 7
        scenario.tabletCount = 2
        scenario.operationsPerSecond = 60
        scenario.hasRevocations = true
        return scenario
    }()

    private static let transactions: Scenario = {
        var mix = FaultMix([
            (.crash, 4), (.powerCut, 3), (.powerCutAll, 1), (.isolate, 5), (.cutPair, 2),
            (.oneWay, 2),
            (.handOver, 5), (.resetClients, 3), (.loss, 3), (.pause, 2), (.diskStall, 1),
            (.clockDrift, 2),
        ])
        mix.lasts = .milliseconds(100)...(.seconds(3))
        var scenario = Scenario(
            "transactions", "Transfers over three tablets, watches and expiry, while nodes fail.",
            mix: mix)
        scenario.tabletCount = 3
        scenario.workloads = [LedgerWorkload.name]
        scenario.operationsPerSecond = 400
        return scenario
    }()

    private static let participants: Scenario = {
        var scenario = transactions
        scenario.name = "participants"
        scenario.summary = "Transfers over tablets that are split and moved."
        scenario.mix = FaultMix([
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

    static let aging: Scenario = {
        var mix = FaultMix([
            (.split, 4), (.crash, 4), (.powerCut, 3), (.powerCutAll, 1), (.dieWriting, 3),
            (.isolate, 4), (.cutPair, 2), (.diskFull, 4), (.handOver, 2),
        ])
        mix.gapMax = .milliseconds(1_500)
        mix.lasts = .milliseconds(100)...(.seconds(2))
        var scenario = Scenario(
            "aging", "Data that is deleted, expires and is replaced, while nodes fail.", mix: mix)
        scenario.workloads = WorkloadCatalogue.aging
        // Short-lived records make new tables worth a purge. These tables also have the tombstones
        // for long-lived records, whose older tables are not worth a purge yet.
        scenario.agingSizes = [
            AgingSize(live: 40, perWrite: 1), AgingSize(live: 60, perWrite: 2),
            AgingSize(live: 6, perWrite: 6),
        ]
        scenario.workloadsPerRun = scenario.agingSizes.count
        scenario.operationsPerSecond = 100
        scenario.span = .seconds(12)
        return scenario
    }()

    private static let splitSessions: Scenario = {
        var mix = FaultMix([
            (.split, 12), (.resetClients, 4), (.loss, 4), (.crash, 2), (.isolate, 2),
        ])
        mix.gapMax = .milliseconds(600)
        mix.lasts = .milliseconds(50)...(.seconds(2))
        var scenario = Scenario(
            "split-sessions", "Retries and late duplicates of writes to tablets that became two.",
            mix: mix)
        scenario.workloads = ["sessions", "counters"]
        return scenario
    }()

    private static let keyspaces: Scenario = {
        var mix = FaultMix([
            (.keyspace, 8), (.change, 4), (.crash, 6), (.powerCut, 4), (.powerCutAll, 1),
            (.isolate, 4), (.oneWay, 2), (.pause, 2), (.diskStall, 1), (.loss, 2), (.handOver, 1),
        ])
        mix.gapMax = .milliseconds(1_500)
        var scenario = Scenario(
            "keyspaces", "Keyspaces that are created while nodes are down, cut off and join.",
            mix: mix)
        scenario.spareCount = 2
        return scenario
    }()

    private static let cities: Scenario = {
        var mix = FaultMix([
            (.policy, 8), (.loseSite, 4), (.cutSite, 4), (.change, 3), (.crash, 2), (.powerCut, 2),
            (.isolate, 2), (.oneWay, 1), (.slowNode, 2), (.handOver, 2),
        ])
        mix.gapMax = .seconds(2)
        mix.sites = [[1, 2], [3, 4], [5]]
        var scenario = Scenario(
            "cities", "Cities that are lost and cut off, while policies move voters and leaders.",
            mix: mix)
        scenario.nodeCount = 5
        scenario.spareCount = 2
        scenario.tabletCount = 2
        scenario.localities = [
            "city=a,dc=a1", "city=a,dc=a2", "city=b,dc=b1", "city=b,dc=b2", "city=c,dc=c1",
            "city=c,dc=c2", "city=a,dc=a1",
        ]
        return scenario
    }()

    /// Three of five voters are in one city. Without Rule C6, this city could commit writes alone.
    private static let elsewhere: Scenario = {
        var mix = FaultMix([
            (.policy, 2), (.loseSite, 3), (.cutSite, 6), (.crash, 3), (.powerCut, 3), (.isolate, 3),
            (.oneWay, 1), (.slowNode, 2), (.handOver, 3),
        ])
        mix.gapMax = .seconds(2)
        mix.sites = [[1, 2, 3], [4, 5], [4], [5]]
        var scenario = Scenario(
            "elsewhere", "Writes that another city has to acknowledge, and cities that do not.",
            mix: mix)
        scenario.nodeCount = 5
        scenario.tabletCount = 2
        scenario.acknowledgement = .city
        scenario.localities = [
            "city=a,dc=a1", "city=a,dc=a2", "city=a,dc=a3", "city=b,dc=b1", "city=c,dc=c1",
        ]
        return scenario
    }()

    /// Two cities with data, and a witness in a third city. After the loss of one city, the
    /// remaining nodes are still a majority (Rule C7).
    private static let witness: Scenario = {
        var mix = FaultMix([
            (.loseSite, 6), (.cutSite, 6), (.crash, 3), (.powerCut, 3), (.isolate, 3), (.oneWay, 1),
            (.slowNode, 2), (.handOver, 3), (.diskStall, 1), (.pause, 1),
        ])
        mix.gapMax = .milliseconds(1_500)
        mix.sites = [[1, 2], [3, 4], [5], [1], [3]]
        var scenario = Scenario(
            "witness", "Two cities and a witness, which are lost and cut off.", mix: mix)
        scenario.nodeCount = 4
        scenario.spareCount = 1
        scenario.witnessCount = 1
        scenario.tabletCount = 2
        scenario.workloads = [StaleWorkload.name, "counters"]
        scenario.localities = [
            "city=a,dc=a1", "city=a,dc=a2", "city=b,dc=b1", "city=b,dc=b2", "city=c,dc=c1",
        ]
        return scenario
    }()

    private static let leases: Scenario = {
        var mix = FaultMix([
            (.isolate, 6), (.cutPair, 6), (.oneWay, 4), (.reset, 6), (.reject, 4), (.pause, 4),
            (.crash, 6), (.powerCut, 2), (.handOver, 4), (.diskStall, 2), (.clockDrift, 4),
            (.slow, 2),
        ])
        mix.gapMax = .milliseconds(800)
        mix.lasts = .milliseconds(100)...(.seconds(2))
        var scenario = Scenario(
            "leases", "Leaders that read alone, and are cut off, paused and replaced.", mix: mix)
        scenario.readsByLease = true
        return scenario
    }()

    private static let stale: Scenario = {
        var mix = FaultMix([
            (.isolate, 4), (.cutPair, 4), (.oneWay, 4), (.reset, 4), (.reject, 6), (.pause, 4),
            (.crash, 4), (.powerCut, 2), (.handOver, 4), (.diskStall, 2), (.clockDrift, 3),
            (.slow, 2), (.slowNode, 4), (.loss, 2), (.cutSite, 4),
        ])
        mix.gapMax = .milliseconds(800)
        mix.lasts = .milliseconds(200)...(.seconds(3))
        mix.sites = [[1, 2], [3, 4], [5]]
        var scenario = Scenario(
            "stale", "Reads of whatever replica comes, which say how old they may be.", mix: mix)
        scenario.nodeCount = 5
        scenario.tabletCount = 2
        scenario.workloads = [StaleWorkload.name]
        scenario.workloadsPerRun = 1
        return scenario
    }()

    /// Three voters in three of five cities, and learners in the other two cities. Most learners
    /// are on nodes 4 to 7.
    private static let learners: Scenario = {
        var mix = FaultMix([
            (.loseSite, 6), (.cutSite, 6), (.isolate, 4), (.crash, 4), (.powerCut, 2),
            (.handOver, 3), (.move, 4), (.slowNode, 2), (.oneWay, 2), (.pause, 2), (.policy, 1),
        ])
        mix.gapMax = .seconds(1)
        mix.lasts = .milliseconds(200)...(.seconds(3))
        mix.sites = [[1], [2], [3], [4, 5], [6, 7]]
        var scenario = Scenario(
            "learners", "Copies near clients by policy, in cities that are lost and come back.",
            mix: mix)
        scenario.nodeCount = 7
        scenario.tabletCount = 2
        scenario.workloads = [StaleWorkload.name]
        scenario.workloadsPerRun = 1
        scenario.hasLocalReads = true
        scenario.localities = [
            "city=a,dc=a1", "city=b,dc=b1", "city=c,dc=c1", "city=d,dc=d1", "city=d,dc=d2",
            "city=e,dc=e1", "city=e,dc=e2",
        ]
        return scenario
    }()

    private static let time: Scenario = {
        var mix = FaultMix(
            FaultMix.farClocks + [(.clockDrift, 2), (.crash, 3), (.isolate, 2), (.pause, 1)])
        mix.gapMax = .seconds(3)
        mix.lasts = .milliseconds(300)...(.seconds(6))
        var scenario = Scenario(
            "time", "Clocks that are hours and years wrong, and an operator who accepts it.",
            mix: mix)
        // The workload `sessions` takes the time from the simulation. In this scenario, that time
        // and the cluster's time differ by hours or years.
        scenario.workloads.removeAll { $0 == "sessions" }
        return scenario
    }()

    private static let relay: Scenario = {
        var mix = FaultMix(
            FaultMix.shapes + [(.oneWay, 4), (.cutPair, 4), (.crash, 2), (.loss, 2), (.reset, 1)])
        mix.gapMax = .seconds(4)
        mix.lasts = .seconds(1)...(.seconds(10))
        var scenario = Scenario(
            "relay", "Five nodes, cuts that last, and messages that go around them.", mix: mix)
        scenario.nodeCount = 5
        scenario.tabletCount = 2
        return scenario
    }()

    private static let quietGroups: Scenario = {
        var mix = FaultMix(
            FaultMix.network + [(.crash, 3), (.powerCut, 2), (.pause, 2), (.handOver, 3)])
        mix.gapMax = .seconds(2)
        var scenario = Scenario(
            "quiet", "Six tablets with little to do: groups that rest, and are woken.", mix: mix)
        scenario.tabletCount = 6
        scenario.operationsPerSecond = 6
        return scenario
    }()

    static let quiet: FaultMix = {
        var mix = FaultMix([(.resetClients, 1)])
        mix.gapMax = .seconds(100_000)
        return mix
    }()
}
