import TenonChecker
import TenonClient
import TenonCore
import TenonFolders
import TenonLocalCluster
import TenonRecovery
import TenonText
import TenonWire

/// The loss of a majority and the result of the recovery, for the judgement of the round.
struct MajorityLoss: Sendable {
    /// The time at which the processes of the majority had ended.
    var lostAt: Instant
    /// The time at which the recovered cluster served again.
    var recoveredAt: Instant
    /// For each tablet without a majority: acknowledged writes above this version may be lost.
    var lossStarts: [TabletID: Timestamp]
    /// Writes that were acknowledged after this time are not lost.
    var lossEnd: WallTime

    /// Whether the recovery plan says that a write with this version may be lost.
    func mayLose(_ tablet: TabletID, _ version: Timestamp) -> Bool {
        guard let start = lossStarts[tablet] else { return false }
        return version > start && version.wallTime <= lossEnd
    }

    /// Returns the keys of operations that were sent before the recovery and may be lost. Such an
    /// operation has no valid order with later operations, so the checks skip these keys.
    func uncertainKeys(in operations: [HistoryOperation]) -> Set<Bytes> {
        var keys: Set<Bytes> = []
        for operation in operations where operation.sentAt < recoveredAt {
            guard let key = operation.key, let version = operation.version ?? operation.at?.version,
                let tablet = operation.at?.tablet, mayLose(tablet, version)
            else { continue }
            keys.insert(key)
        }
        return keys
    }

    /// Returns the number of acknowledged writes that were sent after the loss and answered before
    /// `stoppedAt`. Without a majority, there must be none.
    func impossibleWrites(in operations: [HistoryOperation], stoppedAt: Instant) -> Int {
        operations.count { operation in
            guard operation.isWrite, operation.result == .ok, let answered = operation.answeredAt
            else { return false }
            return operation.sentAt > lostAt && answered < stoppedAt
        }
    }
}

/// The permanent loss of a majority, and the recovery by an operator (Rule C10).
extension DrillFault {
    /// The longest time until new nodes have replaced the lost nodes, in seconds.
    private static let repairSecondsMax = 240
    /// The time before the loss in which the majority sends nothing to the survivors. Writes that
    /// the majority acknowledges in this time are lost. The survivors elect no leader, because the
    /// time is shorter than an election timeout.
    private static let unheardTime = Duration.milliseconds(300)
    private static let readPatience = Duration.seconds(2)

    /// Returns the leader, and enough random other nodes for a majority.
    func majority(with leader: LocalCluster.Node) -> [LocalCluster.Node] {
        var random = SeededGenerator(seed: seed)
        let others = cluster.layout.nodes.filter { $0 != leader }.shuffled(using: &random)
        return [leader] + others.prefix(cluster.layout.nodes.count / 2)
    }

    /// Returns the nodes of the city with the most nodes. If there are two cities of different
    /// size, these nodes are a majority.
    func largestCity() -> [LocalCluster.Node] {
        let layout = cluster.layout
        let cities = layout.cities.map { city in
            layout.nodes.filter { $0.domain(at: .city) == city }
        }
        return cities.max { $0.count < $1.count } ?? []
    }

    /// Destroys a majority of the nodes, recovers the survivors by command, and replaces the lost
    /// nodes.
    func loseMajority(_ nodes: [LocalCluster.Node]) async throws -> FaultObservation {
        var seen = FaultObservation()
        let before = cluster
        let names = nodes.map(\.name)
        let survivors = before.layout.nodes.filter { !nodes.contains($0) }
        let lostAt = try await destroy(nodes, unheardBy: survivors)
        for node in nodes {
            try LocalFile.move(before.dataPath(of: node), to: kept(node, of: before))
        }
        // Until the recovery command, the cluster must not accept writes.
        try await Task.sleep(for: plan.duration)
        seen.problems += await readWithoutMajority()
        let commandAt = DrillClock.now
        let (recovered, recovery) = try await before.recover(lost: names) { reports in
            try await recoveryPlan(from: reports, lost: names)
        }
        session.change(to: recovered)
        let lossStarts = Dictionary(recovery.tablets.map { ($0.tablet, $0.lossStart) }) { one, _ in
            one
        }
        let recoveredAt = DrillClock.now
        seen.majorityLoss = MajorityLoss(
            lostAt: lostAt, recoveredAt: recoveredAt,
            lossStarts: lossStarts, lossEnd: recovery.lossEnd)
        seen.commandAt = commandAt
        let lossStart = session.tablets.compactMap { lossStarts[$0] }.min()
        seen.found =
            "\(names.joined(separator: ", ")) destroyed; the command took "
            + "\(recoveredAt.since(commandAt).seconds) s; of the loaded tablets may be lost: "
            + "\((lossStart ?? .zero).windowStart) to \(recovery.lossEnd.text)"
        try await checkTransfers(after: recovery, &seen)
        seen.problems += try await comeBack(nodes, of: before)
        seen.endedAt = recoveredAt
        for node in nodes { session.change(to: try await cluster.addNode(inPlaceOf: node).cluster) }
        try await awaitFullRedundancy(without: names)
        return seen
    }

    /// Ends the nodes during the transfers, if the drill has any. Returns the time of their end.
    private func destroy(_ nodes: [LocalCluster.Node], unheardBy survivors: [LocalCluster.Node])
        async throws -> Instant
    {
        guard let transfers = session.transfers else {
            return try await end(nodes, unheardBy: survivors)
        }
        try await transfers.spreadLeaders(over: cluster.numbers)
        return try await transfers.run(seed: seed) {
            // The survivors miss the parts of transfers that the first node leads, and get the
            // others. They answer no lost node, so none relays the missing parts (Rule C8).
            try await order(
                cuts(from: [nodes[0]], to: survivors) + cuts(from: survivors, to: nodes))
            try await transfers.awaitNewTransfers()
            return try await end(nodes, unheardBy: survivors)
        }
    }

    private func end(_ nodes: [LocalCluster.Node], unheardBy survivors: [LocalCluster.Node])
        async throws -> Instant
    {
        try await order(cuts(from: nodes, to: survivors))
        try await Task.sleep(for: DrillFault.unheardTime)
        try await end(nodes)
        return DrillClock.now
    }

    private func cuts(from senders: [LocalCluster.Node], to receivers: [LocalCluster.Node]) -> [Cut]
    {
        senders.flatMap { sender in receivers.map { Cut(from: sender, to: $0) } }
    }

    /// Adds the result of the transfers to `seen`, if the drill has any.
    private func checkTransfers(after recovery: RecoveryPlan, _ seen: inout FaultObservation)
        async throws
    {
        guard let sum = try await session.transfers?.sum() else { return }
        seen.found? +=
            "; \(recovery.tablets.count(where: \.isCut)) logs cut to keep transfers whole"
        if sum != 0 {
            seen.problems.append(
                "transfers are torn: the sum of all accounts has changed by \(sum)")
        }
    }

    /// Returns a plan that needs no confirmation. Its period of possible losses ends now.
    private func recoveryPlan(from reports: [SurvivorReport], lost names: [String]) async throws
        -> RecoveryPlan
    {
        if session.transfers != nil { NegativeControl.plantInThisProcess() }
        var generator = SystemRandomNumberGenerator()
        let plan = try RecoveryPlan.make(
            from: reports, lost: names, lostAt: .now, using: &generator)
        try plan.requireWholeTransactions(KeyspaceNames(reports))
        guard let node = await plan.lostNodeThatAnswers() else { return plan }
        throw ClusterError.badSetting(
            "\(node.name) is lost, but a process answers at its address \(node.address)")
    }

    /// Reads without a majority. The survivors must answer a stale read and state its age, but must
    /// refuse every other read.
    ///
    /// - Returns: the violations.
    private func readWithoutMajority() async -> [String] {
        var problems: [String] = []
        // With homes, the drill writes only below the prefixes of the homes.
        let loaded =
            session.homes.cities.values.min()
            .map { ScanRange(prefix: Bytes(DrillKeys.home(of: $0))) } ?? ScanRange()
        do throws(TenonError) {
            let page = try await session.keyspace.readPage(
                loaded, limit: 100, staleness: .any, timeout: DrillFault.readPatience)
            if page.items.isEmpty { problems.append("a stale read found nothing") }
            if page.age == .newest { problems.append("a stale read passes for a new one") }
        } catch {
            problems.append("no stale read without a majority: \(error)")
        }
        do throws(TenonError) {
            _ = try await session.keyspace.readPage(
                loaded, limit: 1, timeout: DrillFault.readPatience)
            problems.append("a read that is not stale was answered without a majority")
        } catch {
            if error.kind != .unavailable { problems.append("a read without a majority: \(error)") }
        }
        return problems
    }

    private func kept(_ node: LocalCluster.Node, of cluster: LocalCluster) -> String {
        cluster.folder(of: node) + "/destroyed"
    }

    /// Starts the lost nodes again with their old files. Together, they are a majority of the old
    /// epoch, so each of them must end.
    ///
    /// - Returns: the violations.
    private func comeBack(
        _ nodes: [LocalCluster.Node], of before: LocalCluster
    ) async throws -> [String] {
        var problems: [String] = []
        for node in nodes {
            try LocalFile.move(kept(node, of: before), to: before.dataPath(of: node))
            try before.launch(node)
        }
        for node in nodes {
            guard try await before.ends(node, withinSeconds: DrillFault.refusalSecondsMax) else {
                problems.append("\(node.name) of the old epoch runs on")
                continue
            }
            let words = LocalFile.tail(before.logPath(of: node), lines: 20)
            if !words.contains("recovery went on without this node") {
                problems.append("\(node.name) ended without saying why: \(words)")
            }
        }
        for node in nodes where before.process(of: node) != nil {
            let status = await status(of: node, in: before)
            let led = status?.tablets.count { $0.role == "leader" } ?? 0
            if led > 0 { problems.append("\(node.name) of the old epoch leads \(led) tablets") }
            try await before.kill(node)
        }
        // The folder around the data stays, so that no later node gets the same name.
        for node in nodes { try LocalFile.remove(before.dataPath(of: node)) }
        return problems
    }

    private func status(
        of node: LocalCluster.Node, in cluster: LocalCluster
    ) async -> NodeStatus? {
        guard let number = cluster.layout.number(of: node) else { return nil }
        return try? await cluster.withClient(endpoints: [node.address]) { client in
            try await client.status(of: number, timeout: .seconds(1))
        }
    }

    /// Waits until the lost nodes are no longer members, and every tablet has a voter on each node.
    private func awaitFullRedundancy(without lost: [String]) async throws {
        try await Polling.require(
            withinSeconds: DrillFault.repairSecondsMax, every: .milliseconds(100),
            else: "the copies of \(lost.joined(separator: ", ")) are not made again"
        ) {
            guard let directory = try? await session.probe.client.describe(timeout: .seconds(1))
            else { return false }
            return directory.nodes.allSatisfy { !lost.contains($0.name) }
                && directory.tablets.allSatisfy {
                    $0.voters.count == cluster.layout.nodes.count && $0.target.isEmpty
                }
        }
    }
}
