internal import TenonCore
internal import TenonNode
internal import TenonWire

/// Begins and ends the faults of a schedule. Like a supervisor, the injector also restarts
/// processes that have ended.
final class ScheduleRunner {
    unowned let cluster: SimulatedCluster
    unowned let checker: StepChecker
    private let schedule: FaultSchedule
    let administrator: ClusterOperator
    private(set) lazy var importer = Importer(cluster)
    /// The number of present faults that keep each node down, by rank.
    private var holds: [Int]
    /// The number of present faults that cut each direction.
    private var cutCounts: [FaultWay: Int] = [:]
    /// The number of present faults that pause each node, by rank.
    private var pauses: [Int]
    /// How often each fault has happened, by name, in the order of the first occurrence.
    private(set) var counts: [(name: String, count: Int)] = []

    /// The time between two attempts to restart processes that have ended.
    private static let supervision = TimeSpan.milliseconds(500)

    init(_ cluster: SimulatedCluster, _ checker: StepChecker, _ schedule: FaultSchedule) {
        self.cluster = cluster
        self.checker = checker
        self.schedule = schedule
        administrator = ClusterOperator(cluster)
        holds = Array(repeating: 0, count: cluster.hosts.count)
        pauses = Array(repeating: 0, count: cluster.hosts.count)
    }

    /// Schedules all faults. Their times count from now.
    func begin() {
        for event in schedule.events {
            cluster.schedule(after: .milliseconds(event.beginsAt)) { [self] in begin(event) }
        }
        supervise()
    }

    /// Ends the imports, and removes all remaining faults of links, disks and paused processes.
    func end() {
        importer.stop()
        cluster.heal()
        for host in cluster.hosts {
            host.disk.capacityBytes = nil
            host.disk.removeFaults()
            host.disk.crashAfter(operations: nil)
            cluster.resume(Int(host.id.rawValue))
        }
    }

    private func supervise() {
        cluster.schedule(after: ScheduleRunner.supervision) { [self] in
            for rank in holds.indices { startIfFree(rank) }
            administrator.reuseMachines()
            supervise()
        }
    }

    private func startIfFree(_ rank: Int) {
        guard holds[rank] == 0, !cluster.hosts[rank].isRunning,
            cluster.hosts[rank].nodeID != NodeID(0)
        else { return }
        cluster.start(rank + 1)
    }

    // MARK: One fault

    private func begin(_ event: FaultSchedule.Event) {
        count(event.fault.name)
        checker.tell?("\(cluster.now.nanoseconds / 1_000) -- \(event)")
        let heal = begin(event.fault, lasts: event.lasts)
        cluster.schedule(after: .milliseconds(event.lasts)) { [self] in
            checker.tell?("\(cluster.now.nanoseconds / 1_000) -- over: \(event)")
            heal()
        }
    }

    private func count(_ name: String) {
        if let place = counts.firstIndex(where: { $0.name == name }) {
            counts[place].count += 1
        } else {
            counts.append((name, 1))
        }
    }

    /// Begins a fault, and returns the action that ends it.
    func begin(_ fault: Fault, lasts: Int) -> () -> Void {
        switch fault {
        case .crash(let target): return down(target, cluster.crash)
        case .stop(let target): return down(target, cluster.stop)
        case .powerCut(let target, let survival):
            return down(target) { cluster.cutPower($0, keeping: survival) }
        case .dieAt(let target, let operations, let survival):
            return die(target, operations, survival)
        case .pause(let target): return pause(target)
        case .throttle(let target, let runs, let stops):
            throttle(nodes(of: target), runs, stops, until: cluster.now + .milliseconds(lasts))
        case .handOver(let target, let node, let late):
            return handOver(nodes(of: target)[0], to: node, late, lasts)
        case .wipe(let target): return replaceFolders(of: target, isCopy: false, lasts: lasts)
        case .rollBack(let target): return replaceFolders(of: target, isCopy: true, lasts: lasts)
        case .absence(let target, let mebibytes, let valueBytes):
            let heal = down(target, cluster.crash)
            importer.order(mebibytes: mebibytes, valueBytes: valueBytes)
            return heal
        case .stranger(let node, let seed):
            var stranger = Stranger(cluster, seed: seed)
            stranger.visit(cluster.host(node))
        case .deafClient(let requests, let valueBytes): return deafen(requests, valueBytes)
        case .cut(let ways, let isBreaking): return cut(ways, isBreaking: isBreaking)
        case .isolate(let target): return cut(waysAround(nodes(of: target)[0]), isBreaking: true)
        case .reject(let target, let others): return reject(nodes(of: target)[0], others, lasts)
        case .flap(let one, let other, let every):
            let ways = FaultWay.between([one], and: [other])
            flap(ways, every, until: cluster.now + .milliseconds(lasts))
        case .disturb(let disturbance): return disturb(disturbance)
        case .reset(let from, let to): resetStreams(from, to)
        case .resetClients(let node): cluster.resetClients(of: node)
        case .disk(let target, let fault): return fail(target, fault)
        case .diskFull(let target, let slack): return fill(target, slack)
        case .diskStall(let target): stall(target, lasts)
        case .rot(let node, let place, let seed): return rot(node, place, seed)
        // If a fault keeps a joining machine down, the machine starts at the end of that fault.
        case .change(let seed): administrator.change(seed: seed, start: startIfFree)
        case .move(let seed): administrator.move(seed: seed, start: startIfFree)
        case .ambush: wait(Ambush(), until: cluster.now + Ambush.patience)
        case .split(let seed): administrator.split(seed: seed)
        case .policy(let seed): administrator.alterPolicy(seed: seed)
        case .keyspace(let seed): administrator.createKeyspace(seed: seed)
        case .clockJump(let node, let step): return jump(node, step)
        case .clockDrift(let node, let pace): return drift(node, pace)
        case .clockShift(let target, let step, let isAccepted):
            return shift(target, step, isAccepted: isAccepted, lasts)
        }
        return {}
    }

    func nodes(of target: FaultTarget) -> [Int] {
        switch target {
        case .nodes(let nodes): nodes
        case .leader: [cluster.leader() ?? 1]
        }
    }

    // MARK: Processes

    private func down(_ target: FaultTarget, _ strike: (Int) -> Void) -> () -> Void {
        let nodes = nodes(of: target)
        for node in nodes {
            strike(node)
            holds[node - 1] += 1
        }
        return { [self] in for node in nodes { release(node) } }
    }

    private func release(_ node: Int) {
        holds[node - 1] -= 1
        startIfFree(node - 1)
    }

    private func die(
        _ target: FaultTarget, _ operations: Int, _ survival: Survival?
    ) -> () -> Void {
        let nodes = nodes(of: target)
        for node in nodes {
            let host = cluster.host(node)
            host.survivalInWrite = survival
            host.disk.crashAfter(operations: operations)
            holds[node - 1] += 1
        }
        return { [self] in
            for node in nodes {
                cluster.host(node).disk.crashAfter(operations: nil)
                release(node)
            }
        }
    }

    private func pause(_ target: FaultTarget) -> () -> Void {
        let nodes = nodes(of: target)
        for node in nodes {
            cluster.pause(node)
            pauses[node - 1] += 1
        }
        return { [self] in
            for node in nodes {
                pauses[node - 1] -= 1
                if pauses[node - 1] == 0 { cluster.resume(node) }
            }
        }
    }

    private func throttle(_ nodes: [Int], _ runs: Int, _ stops: Int, until end: Instant) {
        guard cluster.now + .milliseconds(stops) <= end else { return }
        cluster.schedule(after: .milliseconds(stops), pause(.nodes(nodes)))
        cluster.schedule(after: .milliseconds(stops + runs)) { [self] in
            throttle(nodes, runs, stops, until: end)
        }
    }

    private func handOver(_ leader: Int, to node: Int, _ late: Int, _ lasts: Int) -> () -> Void {
        var slow = Disturbance()
        slow.receiver = NodeID(UInt32(leader))
        slow.delayMax = .milliseconds(late)
        cluster.schedule(after: .milliseconds(lasts / 2)) { [self] in
            cluster.send(.transferLeadership(to: NodeID(UInt32(node))), to: leader)
        }
        return disturb(slow)
    }

    // MARK: Others

    private func deafen(_ requests: Int, _ valueBytes: Int) -> () -> Void {
        let client = DeafClient(cluster)
        cluster.longestFaultValue = max(cluster.longestFaultValue, valueBytes)
        client.begin(requests: requests, valueBytes: valueBytes)
        return { client.end() }
    }

    private func replaceFolders(
        of target: FaultTarget, isCopy: Bool, lasts: Int
    ) -> () -> Void {
        let struck = nodes(of: target)
        var heals = struck.map { replaceFolder(of: $0, isCopy: isCopy, lasts: lasts) }
        if struck.count > 1 {
            // The empty nodes must not hear of the cluster. Only then does the fault test whether
            // they found a second cluster (Rule I1).
            let others = cluster.hosts.map(\.number).filter { !struck.contains($0) }
            heals.append(cut(FaultWay.between(struck, and: others), isBreaking: false))
        }
        return { for heal in heals { heal() } }
    }

    /// Whether another founding node still has its own folder. If all founding nodes have empty
    /// folders, they cannot know of an earlier cluster, and rightly form a new cluster (Rule I1).
    private func otherFounderHasItsFolder(than host: SimulatedHost) -> Bool {
        cluster.hosts.prefix(cluster.options.nodeCount).contains {
            $0 !== host && checker.disksTakenOut[$0.id] == nil
        }
    }

    /// Replaces the data folder of a node by an empty folder or an old copy, from the middle of the
    /// time to its end. The node restarts at both moments.
    private func replaceFolder(of node: Int, isCopy: Bool, lasts: Int) -> () -> Void {
        let host = cluster.host(node)
        // Without its folder, a joined node would ask to join again, and would be refused.
        guard isCopy || !host.isJoining else { return {} }
        // Only a single folder can replace the node's own folder at a time.
        guard checker.disksTakenOut[host.id] == nil, holds[node - 1] == 0 else { return {} }
        let stranger =
            isCopy ? host.disk.copy(seed: cluster.generator.next()) : SimulatedDisk(seed: 1)
        if isCopy {
            checker.copied(host.disk, to: stranger)
            stranger.cutPower(keeping: .everything)
            // A restart shows the other nodes a boot that is newer than the copy.
            cluster.crash(node)
            startIfFree(node - 1)
        } else {
            checker.noteStranger(stranger)
        }
        let heard = host.node
        cluster.schedule(after: .milliseconds(lasts / 2)) { [self] in
            guard holds[node - 1] == 0, checker.disksTakenOut[host.id] == nil else { return }
            // Only nodes that know that boot can recognize the old copy.
            guard !isCopy || (host.node === heard && cluster.isBootKnown(of: host)) else { return }
            guard isCopy || otherFounderHasItsFolder(than: host) else { return }
            cluster.crash(node)
            checker.disksTakenOut[host.id] = host.disk
            host.disk = stranger
            if isCopy { cluster.bootUnheard(node, times: lasts % 3) }
            startIfFree(node - 1)
        }
        return { [self] in
            guard host.disk === stranger else { return }
            cluster.crash(node)
            if let own = checker.disksTakenOut.removeValue(forKey: host.id) { host.disk = own }
            startIfFree(node - 1)
        }
    }

    // MARK: The network

    private func cut(_ ways: [FaultWay], isBreaking: Bool) -> () -> Void {
        for way in ways {
            cutCounts[way, default: 0] += 1
            cluster.cut(from: way.from, to: way.to, isBreaking: isBreaking && way.from != 0)
        }
        return { [self] in mend(ways) }
    }

    /// Slows all frames of a node, and then refuses its connections to `count` other nodes. The
    /// last answers of these nodes therefore arrive late or never.
    private func reject(_ node: Int, _ count: Int, _ lasts: Int) -> () -> Void {
        let total = cluster.hosts.count
        let others = (0..<min(count, total - 1)).map { (node + $0) % total + 1 }
        var slow = Disturbance()
        slow.node = NodeID(UInt32(node))
        slow.delayMax = .milliseconds(300)
        var heals = [disturb(slow)]
        cluster.schedule(after: .milliseconds(lasts / 2)) { [self] in
            heals.append(cut(FaultWay.between([node], and: others), isBreaking: false))
            for other in others {
                resetStreams(node, other)
                resetStreams(other, node)
            }
            // Waiting clients move to other nodes. New clients can still connect to this node.
            cluster.resetClients(of: node)
        }
        return { for heal in heals { heal() } }
    }

    private func mend(_ ways: [FaultWay]) {
        for way in ways { cutCounts[way, default: 1] -= 1 }
        cluster.heal(ways.filter { cutCounts[$0] == 0 }.map { ($0.from, $0.to) })
    }

    private func waysAround(_ node: Int) -> [FaultWay] {
        FaultWay.between((0...cluster.hosts.count).filter { $0 != node }, and: [node])
    }

    private func flap(_ ways: [FaultWay], _ every: Int, until end: Instant) {
        guard cluster.now < end else { return }
        let heal = cut(ways, isBreaking: false)
        cluster.schedule(after: .milliseconds(every)) { [self] in
            heal()
            cluster.schedule(after: .milliseconds(every)) { [self] in
                flap(ways, every, until: end)
            }
        }
    }

    private func disturb(_ disturbance: Disturbance) -> () -> Void {
        let number = cluster.begin(disturbance)
        return { [self] in cluster.endDisturbance(number) }
    }

    private func resetStreams(_ from: Int, _ to: Int) {
        cluster.reset(from: from, to: to, .consensus)
        cluster.reset(from: from, to: to, .bulk)
    }

    // MARK: Disks

    private func fail(_ target: FaultTarget, _ fault: DiskFault) -> () -> Void {
        let hosts = nodes(of: target).map(cluster.host)
        for host in hosts {
            checker.failing.insert(host.id)
            if fault.kind.isDamage { checker.damaged.insert(host.id) }
            host.disk.inject(fault)
        }
        return { for host in hosts { host.disk.removeFaults() } }
    }

    private func fill(_ target: FaultTarget, _ slack: Int) -> () -> Void {
        let hosts = nodes(of: target).map(cluster.host)
        for host in hosts {
            checker.failing.insert(host.id)
            host.disk.capacityBytes = host.disk.usedBytes + slack
        }
        return { for host in hosts { host.disk.capacityBytes = nil } }
    }

    private func stall(_ target: FaultTarget, _ lasts: Int) {
        for host in nodes(of: target).map(cluster.host) {
            host.diskStallsUntil = max(host.diskStallsUntil, cluster.now + .milliseconds(lasts))
        }
    }

    private func rot(_ node: Int, _ place: RotPlace, _ seed: UInt64) -> () -> Void {
        let host = cluster.host(node)
        checker.failing.insert(host.id)
        checker.damaged.insert(host.id)
        // A node reads its log only when it starts, so damage in the log shows only after a
        // restart.
        let isLog = place == .log || place == .batch
        let heal = isLog ? down(.nodes([node])) { self.cluster.crash($0) } : {}
        let struck =
            place == .batch
            ? host.disk.rotBatchHeader(seed: seed) : host.disk.rot(place.pathPart, seed: seed)
        if let struck { checker.tell?("   rot in \(struck.path) at \(struck.offset)") }
        return heal
    }

    private func wait(_ ambush: Ambush, until end: Instant) {
        guard cluster.now < end else { return }
        var ambush = ambush
        guard let strike = ambush.look(at: cluster) else {
            return cluster.schedule(after: Ambush.pace) { [self] in wait(ambush, until: end) }
        }
        count("ambush that struck")
        checker.tell?("   ambush: n\(strike.losers) lose power, apart from n\(strike.others)")
        let mend = cut(strike.ways, isBreaking: false)
        let release = down(.nodes(strike.losers)) { cluster.cutPower($0, keeping: .nothing) }
        cluster.schedule(after: Ambush.downFor, release)
        cluster.schedule(after: Ambush.partedFor, mend)
    }

}
