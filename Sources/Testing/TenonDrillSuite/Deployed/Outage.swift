import TenonClient
import TenonCore
import TenonDrills
import TenonOperations
import TenonWire

/// The fault of a deployed cluster, from its command to the recovery after its repair.
struct Outage: Sendable {
    private let drill: DeployedDrill
    private let loss: PlannedLoss
    private let steps: OperatorSteps
    private let variables: [String: String]
    private let client: TenonClient
    private var watch: LossWatch
    private var fault: ShellJob?

    /// The whole cluster before the fault and its switch-over.
    let before: ClusterHealth
    /// The layout under which the observed losses count.
    private var layout: Directory
    /// The start of the switch-over, or else of the fault.
    let start = DrillClock.now
    /// Whether all named nodes were lost at some time.
    private(set) var hasHappened = false
    /// The moment at which the drill began to lift rules after a sudden loss; nil if it did not.
    private(set) var liftedAt: Instant?
    /// The losses that keyspaces survived before a switch-over, but not after it.
    private(set) var warnings: [String] = []
    /// The time from the start of the fault to the start of the repair.
    private(set) var period = Instant.zero..<Instant.zero
    private(set) var commands: [ShellJob.Outcome] = []
    /// The reason why the fault was not the planned one; nil if it was.
    private(set) var deviation: String?
    /// The reason why the cluster is not whole after the repair; nil if it is.
    private(set) var damage: String?
    /// The modes of the cluster, in the order in which they appeared.
    private(set) var modes = ["normal"]
    /// The leaders that the nodes have reported.
    private(set) var claims: [TabletID: [LeaderWatch.Claim]] = [:]

    init(
        _ drill: DeployedDrill, of loss: PlannedLoss, with steps: OperatorSteps,
        before: ClusterHealth,
        variables: [String: String], _ client: TenonClient
    ) {
        (self.drill, self.loss, self.before) = (drill, loss, before)
        (self.steps, self.variables, self.client) = (steps, variables, client)
        layout = before.directory
        watch = LossWatch(planned: loss.ids, before: before)
        noteLeaders(before.statuses, at: .zero)
    }

    var procedure: LossProcedure { steps.procedure }

    /// The names of the nodes that were really lost.
    var lostNodes: [String] {
        before.directory.nodes.filter { watch.struck.contains($0.id) }.map(\.name)
    }

    /// Causes the fault and repairs it. The repair also runs after an error or a cancellation.
    mutating func run(under load: DeployedLoad, _ claim: DrillClaim) async {
        var faultAt: Instant?
        do {
            if procedure.site != nil {
                try await steps.switchOver()
                layout = try await client.describeAtLeader()
            }
            faultAt = DrillClock.now
            try await begin()
            if deviation == nil, procedure.site == nil, !procedure.lifts.isEmpty {
                liftedAt = DrillClock.now
                try await steps.lift()
            }
            if deviation == nil { try await hold(claim) }
            if deviation == nil { try await load.requireWrites() }
        } catch {
            deviation =
                faultAt == nil
                ? "the switch-over was not completed: \(error)"
                : "the cluster did not serve during the fault: \(error)"
        }
        if let deviation, !Task.isCancelled { drill.progress(deviation) }
        // A fault command that still runs could undo the repair.
        if let fault { commands.append(await fault.finish(within: .zero)) }
        period = (faultAt ?? start)..<DrillClock.now
        self = await Task { [self, faultAt] in
            var outage = self
            await outage.repair(hasFault: faultAt != nil)
            return outage
        }.value
    }

    /// Starts the fault, and waits until its command has ended and the nodes are lost.
    private mutating func begin() async throws {
        try Task.checkCancellation()
        if let command = drill.fault {
            drill.progress("running --fault against \(loss.names)")
            let job = try ShellJob("fault", command, variables: variables, say: drill.say)
            fault = job
            try await observe(within: drill.application.timeout) { _ in job.poll() != nil }
            if job.poll() != 0 { deviation = deviation ?? "the fault was not completed" }
            guard deviation == nil else { return }
        } else {
            drill.say("disconnect \(loss.names) now; the drill notices the loss by itself")
        }
        try await observe(within: drill.detectTimeout) { $0.isConfirmed }
        try await settle()
        if deviation == nil, !watch.isConfirmed {
            deviation = "\(watch.spared) not lost: the other nodes still get answers"
        }
    }

    private mutating func hold(_ claim: DrillClaim) async throws {
        drill.progress("lost: \(loss.names); the fault stays for \(drill.seconds) s")
        try await observe(within: .seconds(drill.seconds)) { _ in claim.isLost }
        try await settle()
        if claim.isLost { deviation = "the drill has lost its record" }
    }

    /// Waits for the decision about a node that has just changed its state.
    private mutating func settle() async throws {
        guard deviation == nil, !watch.isSteady else { return }
        try await observe(within: .seconds(10)) { $0.isSteady }
    }

    /// Watches the nodes until `isDone`, or until the fault deviates from the plan.
    private mutating func observe(within limit: Duration, until isDone: (LossWatch) -> Bool)
        async throws
    {
        try await Polling.holds(within: limit, every: ClusterHealth.pause) {
            let now = DrillClock.now
            let statuses = try await ClusterHealth.statuses(of: before.directory.nodes, client)
            watch.saw(statuses, at: now)
            hasHappened = hasHappened || watch.isConfirmed
            noteLeaders(statuses, at: now)
            // The nodes of a place are not all confirmed in the same look.
            if watch.isSteady || watch.violation != nil {
                note(TopologyCheck(layout, down: watch.lost).modeName)
            }
            deviation = watch.violation
            return deviation != nil || isDone(watch)
        }
    }

    private mutating func repair(hasFault: Bool) async {
        do {
            if hasFault, let outcome = try await drill.repair(loss, variables) {
                commands.append(outcome)
            }
        } catch {
            deviation = deviation ?? "the repair has not started: \(error)"
        }
        do {
            let after = try await steps.reverse()
            noteLeaders(after.statuses, at: DrillClock.now)
            note("normal")
            if procedure.site != nil { warnings = newRisks(in: after.directory) }
        } catch {
            damage = "after the repair, \(error)"
        }
    }

    /// The majority of a tablet without a home can stay in the site that has taken over.
    private func newRisks(in after: Directory) -> [String] {
        let cities = Dictionary(grouping: after.nodes, by: \.cityName)
        return cities.compactMap { city, nodes in
            let down = Set(nodes.map(\.id))
            let stopped = Set(TopologyCheck(after, down: down).stoppedKeyspaces)
                .subtracting(TopologyCheck(before.directory, down: down).stoppedKeyspaces)
                .subtracting([TemporaryKeyspace.name])
            guard let city, !stopped.isEmpty else { return nil }
            return "note: since the switch-over, the loss of city \(city) would stop "
                + "\(stopped.sorted().joined(separator: ", ")): see `tenon topology check`"
        }.sorted()
    }

    private mutating func note(_ mode: String) { if modes.last != mode { modes.append(mode) } }

    private mutating func noteLeaders(_ statuses: [NodeStatus], at now: Instant) {
        for status in statuses {
            for tablet in status.dataTablets
            where tablet.role == "leader" && tablet.term > claims[tablet.tablet]?.last?.term ?? 0 {
                claims[tablet.tablet, default: []].append(
                    LeaderWatch.Claim(at: now, term: tablet.term, node: status.node))
            }
        }
    }
}
