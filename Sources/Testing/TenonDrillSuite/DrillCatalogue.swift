import TenonCore
package import TenonLocalCluster

/// A drill: a scripted fault under load, with a measured report.
package struct DrillPlan: Sendable {
    package var name: String
    /// The summary in `tenon drill list`.
    package var summary: String
    /// The injections that a full run covers.
    package var injections: [Injection]
    /// The targets of additional rounds. For each injection, a round against each of these targets
    /// follows the rounds against ``target``.
    var others: [FaultTarget] = []
    /// The bound of the longest gap, in seconds. The drill fails if a round reaches the bound.
    var gapBoundSeconds = 8.0
    /// The number of nodes, if the drill starts its own cluster.
    package var nodes = 3
    /// The number of hosts that these nodes share; nil if each node is a host of its own.
    var hosts: Int?
    /// The number of tablets, if the drill starts its own cluster; nil for the default.
    package var tablets: Int?
    /// The settings of the nodes as KEY=VALUE, if the drill starts its own cluster.
    package var settings: [String] = []
    var valueBytes = 100
    /// The cities and datacenters of the nodes, if the drill starts its own cluster. With a
    /// topology, the drill loads its own keyspace, which has a home in each city.
    package var topology: TopologyFile?
    /// Whether acknowledged writes may be lost, within the time window that the operator is told
    /// before the recovery.
    var mayLose = false
    /// Whether money moves between tablets during the fault, and must keep its sum.
    var movesMoney = false
    /// Whether each round must show that leadership left the lost home, and returned without a
    /// command.
    var followsWayHome = false
    /// The loss that the drill's own keyspace must survive.
    var survive = FailureLevel.node
    /// The sites in which a write to the drill's own keyspace must be durable; nil for the default.
    /// If set, every node has a replica of the keyspace.
    var acknowledgement: AcknowledgementRule?
    /// The main target of the rounds.
    var target = FaultTarget.leader
    /// The duration of a fault against ``target``, in seconds; nil for the default of the
    /// injection.
    var seconds: Int?
    /// The planted fault of the negative control, as the name of a case of `PlantedFault`. If the
    /// drill passes although the nodes break this rule, the result of the drill is void.
    package var control: String
    /// Whether the nodes of a temporary cluster get a master key.
    var isEncrypted = false
    /// The drill that runs instead of rounds; nil for rounds under the usual load.
    var ownLoad: (any OwnLoadDrill.Type)?

    package static let all = [
        leaderKill, leaderPause, leaderDrain, diskFull, diskStall, bitFlip, partition, oneWay,
        partialPartition, slowLink, clockJump, nodeReplace, siteMove, drain, splitBrain,
        certificates, keyRotation, hotRange, burst, repair,
        clientKill, slowResolver, logStall, hostLoss, dcLoss, cityLoss, homeReturn, twoCityLoss,
        majorityLoss,
        cityDestroyed,
        upgrade, restore, undo, switchOver, switchOverKill, promotion, everything,
    ]

    static let leaderKill = DrillPlan(
        name: "leader-kill",
        summary: "kill the leader, then a follower, then all nodes at once",
        injections: [.kill, .silence], others: [.follower, .all],
        control: "acknowledgedInMemory")

    static let leaderPause = DrillPlan(
        name: "leader-pause",
        summary: "freeze the leader for 10 s",
        injections: [.pause], control: "silentLeaderKept")

    static let leaderDrain = DrillPlan(
        name: "leader-drain",
        summary: "transfer the leadership of all tablets, as before maintenance",
        injections: [.drain], gapBoundSeconds: 0.5, control: "transferTargetNotTold")

    /// Segments and memtables are small, so that the log is full within seconds.
    static let diskFull = DrillPlan(
        name: "disk-full",
        summary: "fill the disk of the leader, of a follower and of all nodes, then free it",
        injections: [.fill], others: [.follower, .all],
        settings: [
            "segment-bytes=9437184", "segments=5", "memtable-bytes=1048576",
            "retained-log-bytes=1048576",
        ], valueBytes: 2_000, control: "fullLogPassesForWritten")

    static let diskStall = DrillPlan(
        name: "disk-stall",
        summary: "slow each sync down by 100 ms, then by 2 s, then hang",
        injections: [.stall100, .stall2s, .hang], others: [.follower],
        control: "stalledLeaderStays")

    static let bitFlip = DrillPlan(
        name: "bit-flip",
        summary: "flip one bit in the log, then in a table of a restarting node",
        injections: [.flipLog, .flipTable], others: [.follower],
        settings: ["memtable-bytes=1048576"], valueBytes: 1_000,
        control: "damagedMiddleTruncated")

    static let partition = DrillPlan(
        name: "partition",
        summary: "disconnect the leader, then a follower, from all other nodes",
        injections: [.cut, .flap], others: [.follower], control: "isolatedLeaderServes")

    static let oneWay = DrillPlan(
        name: "one-way",
        summary: "drop all messages to the leader, then all messages from it",
        injections: [.deaf, .mute], control: "deafLeaderStays")

    static let partialPartition = DrillPlan(
        name: "partial-partition",
        summary: "cut some of the links between five nodes",
        injections: [.single, .chain, .hub, .constrained], nodes: 5,
        control: "everyTimeoutRaisesTerm")

    static let slowLink = DrillPlan(
        name: "slow-link",
        summary: "delay a link by 200 ms, then add jitter and loss, then limit it to 1 Mbit/s",
        injections: [.delay, .lossy, .capped], control: "slowestVoterCounts")

    static let clockJump = DrillPlan(
        name: "clock-jump",
        summary: "set wall clocks wrong by an hour, by ten years, and by a drift of 500 ppm",
        injections: [.clockAhead, .clockBehind, .clockDecade, .clockDrift],
        others: [.follower, .all], control: "ownClockTrusted")

    static let nodeReplace = DrillPlan(
        name: "node-replace",
        summary: "replace all three nodes, then destroy one and replace it",
        injections: [.renew, .destroy], others: [.follower], control: "wipedNodeVotes")

    static let siteMove = DrillPlan(
        name: "site-move",
        summary: "kill all nodes, then start them with their disks at other addresses",
        injections: [.move], target: .all, control: "acknowledgedInMemory")

    static let drain = DrillPlan(
        name: "drain",
        summary: "drain, stop and restart the leader, then cancel a drain half way",
        injections: [.drainStop, .drainCancel], gapBoundSeconds: 0.5,
        control: "transferTargetNotTold")

    static let splitBrain = DrillPlan(
        name: "split-brain",
        summary: "start nodes with a copied folder, an old folder, a wrong list and a stolen key",
        injections: [.clone, .rolledBack, .stranger, .doctored, .stolen], control: "wipedNodeVotes")

    static let certificates = DrillPlan(
        name: "certificates",
        summary: "replace the CA and all certificates, then revoke the leader's certificate",
        injections: [.rotate, .revoke], gapBoundSeconds: 2, control: "oldAuthorityTrusted")

    /// The memtables are small, so that the rotation has tables to rewrite.
    static let keyRotation = DrillPlan(
        name: "key-rotation",
        summary: "replace all keys of encrypted disks, and the master key, while a node is down",
        injections: [.rekey], gapBoundSeconds: 2, tablets: 3,
        settings: ["segment-bytes=9MiB", "memtable-bytes=256KiB"], control: "rotationSkipsTables",
        isEncrypted: true)

    /// The low threshold lets a slow machine reach it.
    static let hotRange = DrillPlan(
        name: "hot-range",
        summary: "send all requests to one small range, which the nodes must then share",
        injections: [.hotRange], settings: ["balance-above=200"], control: "loadIgnored",
        ownLoad: HotRangeDrill.self)

    static let repair = DrillPlan(
        name: "repair", summary: "destroy two of five nodes in turn, without an operator",
        injections: [.destroyInTurn], nodes: 5, tablets: 6, control: "deadNodeKeepsVoters",
        ownLoad: RepairDrill.self)

    /// Load moves no leader, so that each new term is an election.
    package static let burst = DrillPlan(
        name: "burst", summary: "send ten times the sustainable load, then ten times a quota",
        injections: [.burst], tablets: 3, settings: ["balance-above=0", "memory-bytes=512MiB"],
        control: "admissionOff", ownLoad: BurstDrill.self)

    /// Even a light load uses all threads and fills tables, and the retention outlasts a round on a
    /// slow machine.
    package static let everything = DrillPlan(
        name: "everything",
        summary: "run all kinds of calls through kills, splits, merges, new keys and a restore",
        injections: [.everything],
        settings: [
            "cores=8", "worker-threshold=0", "timer-factor=2", "retention=2h",
            "memtable-bytes=64KiB", "cache-bytes=128KiB", "segment-bytes=9MiB", "compare-every=5s",
        ], control: "scanRestartsTablet", isEncrypted: true, ownLoad: EverythingDrill.self)

    static let clientKill = DrillPlan(
        name: "client-kill",
        summary: "let clients die in the middle of a transaction over two tablets",
        injections: [.abandon], gapBoundSeconds: 2, tablets: 3, control: "deadClientAwaited")

    static let slowResolver = DrillPlan(
        name: "slow-resolver",
        summary: "kill the leader and restart a follower, while their names do not resolve",
        injections: [.slowNames], control: "lastAddressForgotten")

    static let logStall = DrillPlan(
        name: "log-stall",
        summary: "stop reading the standard error of all nodes",
        injections: [.stalledLog], gapBoundSeconds: 2, control: "logReaderAwaited")

    /// Without Rule G4, each host has the majority of some tablet.
    static let hostLoss = DrillPlan(
        name: "host-loss",
        summary: "kill all three nodes of a host, then restart them",
        injections: [.kill, .silence], nodes: 9, hosts: 3, tablets: 9, target: .host, seconds: 10,
        control: "hostsIgnored")

    static let dcLoss = DrillPlan(
        name: "dc-loss",
        summary: "kill all nodes of a datacenter, then restart them",
        injections: [.kill, .silence], topology: .threeDatacenters, survive: .dc, target: .dc,
        seconds: 10, control: "exposedLayoutAllowed")

    static let cityLoss = DrillPlan(
        name: "city-loss",
        summary: "kill all nodes of a city, then restart them",
        injections: [.kill, .silence], topology: .threeCities, survive: .city, target: .city,
        seconds: 10, control: "exposedLayoutAllowed")

    /// Like ``cityLoss``, but checks that leadership leaves the lost city and returns.
    static let homeReturn = DrillPlan(
        name: "home-return",
        summary: "kill the city that leads, and check that leadership returns with it",
        injections: [.kill, .silence], topology: .threeCities, followsWayHome: true,
        survive: .city, target: .city, seconds: 10, control: "leadersStayAway")

    /// The witness lets a majority without the lost city commit. The negative control prevents
    /// this.
    static let twoCityLoss = DrillPlan(
        name: "two-city-loss",
        summary: "kill one of two cities, while a witness completes the majority",
        injections: [.kill, .silence], topology: .twoCities, survive: .city, target: .city,
        seconds: 10, control: "slowestVoterCounts")

    /// The bound of 300 s gives an operator time to read and type. The drill itself is faster.
    static let majorityLoss = DrillPlan(
        name: "majority-loss",
        summary: "destroy three of five nodes, then recover the others by command",
        injections: [.loseMajority], gapBoundSeconds: 300, nodes: 5, mayLose: true,
        movesMoney: true, control: "recoveryTearsTransactions")

    /// Like ``majorityLoss``, but no write may be lost. The smaller city has every write that the
    /// larger city acknowledged (Rule C6).
    static let cityDestroyed = DrillPlan(
        name: "city-destroyed",
        summary:
            "destroy the larger of two cities, then recover the other by command",
        injections: [.loseMajority], gapBoundSeconds: 300, topology: .twoCitiesAlone,
        survive: .dc, acknowledgement: .city, target: .city, control: "acknowledgedWithinSite")

    package static let upgrade = DrillPlan(
        name: "upgrade",
        summary: "upgrade from the previous release, go back, upgrade again, and finish",
        injections: [.upgrade], gapBoundSeconds: 2, tablets: 3, control: "newestLogicAtOnce")

    /// The usual load cannot continue on a new cluster.
    static let restore = DrillPlan(
        name: "restore",
        summary: "delete all keys, destroy all nodes, and restore the second before",
        injections: [.badDelete], tablets: 3, control: "backupSkipsPage", ownLoad: RestoreDrill.self
    )

    static let undo = DrillPlan(
        name: "undo",
        summary: "undo a wrong delete and a wrong batch of puts beside live transfers",
        injections: [.badWrites], tablets: 3, settings: ["retention=1s"],
        control: "undoOverwritesLaterWrite", ownLoad: UndoDrill.self)

    static let switchOver = DrillPlan(
        name: "switch-over",
        summary: "exchange a primary and its standby ten times, under load and with encryption",
        injections: [.switchOver], tablets: 3, control: "standbyShowsPartialRound",
        isEncrypted: true, ownLoad: SwitchOverDrill.self)

    static let switchOverKill = DrillPlan(
        name: "switch-over-kill",
        summary:
            "kill the primary, the agent, the follower and the command at each step of a switch-over",
        injections: [.killSwitchOver], nodes: 1, tablets: 3, control: "yieldingPrimaryWrites",
        ownLoad: SwitchOverDrill.self)

    static let promotion = DrillPlan(
        name: "promotion",
        summary: "lose the primary, promote its standby by force, and fail back",
        injections: [.losePrimary], tablets: 3, control: "failBackSavesNothing",
        isEncrypted: true, ownLoad: PromotionDrill.self)

    package static func named(_ name: String) -> DrillPlan? { all.first { $0.name == name } }

    /// Whether the drill has a load of its own instead of rounds.
    package var hasOwnLoad: Bool { ownLoad != nil }

    /// Whether the drill never uses a running cluster. Neither an upgrade nor encryption can be
    /// undone.
    package var needsOwnCluster: Bool { hasOwnLoad || isEncrypted || injections == [.upgrade] }

    /// Whether the nodes must accept fault orders (`--enable-fault-injection`).
    package var needsOrders: Bool {
        injections.contains {
            $0.isByOrder || [.loseMajority, .slowNames, .stalledLog].contains($0)
        }
    }

    /// Returns the rounds of a run. For each injection, `count` rounds against ``target`` come
    /// first. A round against each of ``others`` follows, unless the injection affects all nodes
    /// anyway.
    package func rounds(_ count: Int, injections: [Injection]) -> [PlannedRound] {
        injections.flatMap { injection in
            Array(
                repeating: PlannedRound(injection: injection, target: target, seconds: seconds),
                count: count)
                + (injection.meetsAll
                    ? [] : others.map { PlannedRound(injection: injection, target: $0) })
        }
    }
}

extension TopologyFile {
    /// Three datacenters of one city, with two nodes each.
    static let threeDatacenters = TopologyFile(
        places: ["shanghai/sh1", "shanghai/sh2", "shanghai/sh3"].flatMap { [$0, $0] })

    /// Three cities with three nodes each. A tablet has fewer than nine voters, so the planner must
    /// choose their nodes.
    static let threeCities = TopologyFile(
        places: ["shanghai/sh", "beijing/bj", "shenzhen/sz"].flatMap {
            [$0 + "1", $0 + "2", $0 + "3"]
        })

    /// Two cities with two nodes each, and a witness in a third place. This is `two-cities-witness`
    /// in deploy/topologies.
    static let twoCities = TopologyFile(
        places: ["shanghai/sh1", "shanghai/sh2", "beijing/bj1", "beijing/bj2", "witness/w1"])

    /// Two cities without a third place. Shanghai has three nodes, and Beijing has two. This is
    /// `two-cities` in deploy/topologies.
    static let twoCitiesAlone = TopologyFile(
        places: ["shanghai/sh1", "shanghai/sh1", "shanghai/sh2", "beijing/bj1", "beijing/bj2"])
}
