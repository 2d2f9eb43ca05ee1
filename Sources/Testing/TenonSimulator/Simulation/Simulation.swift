internal import TenonChecker
package import TenonCore
internal import TenonDirectory
internal import TenonNode
internal import TenonRaft
internal import TenonReplica
internal import TenonWire

/// A run of a scenario from a seed.
///
/// A run forms a cluster, loads the cluster while faults happen, and then heals all faults. After
/// that, every tablet must accept writes, and all replicas must become equal. The operations that
/// the clients saw must be correct.
package final class Simulation {
    private let scenario: Scenario
    let cluster: SimulatedCluster
    private let checker: StepChecker
    let injector: ScheduleRunner
    private var runs: [WorkloadRun] = []
    private var rooms: [KeyRoom] = []
    private var revoker: Revoker?
    private var custodian: Custodian?
    private var quotas: QuotaChanger?
    private(set) var report: SimulationReport

    /// The time within which all tablets must accept a write after all faults are healed.
    package static let livenessBound = TimeSpan.seconds(10)
    private static let formationBound = TimeSpan.seconds(20)
    private static let closingBound = TimeSpan.seconds(30)
    private static let convergenceBound = TimeSpan.seconds(30)

    /// Runs `scenario`. Without a `schedule`, the seed decides the faults.
    ///
    /// Clears the marks that the calling thread has reached (``Coverage``).
    ///
    /// - Parameter tell: Receives each line of the trace.
    package static func run(
        seed: UInt64, _ scenario: Scenario, schedule: FaultSchedule? = nil,
        tell: ((String) -> Void)? = nil
    ) -> SimulationReport {
        Coverage.clear()
        let simulation = Simulation(seed: seed, scenario, schedule, tell)
        simulation.run()
        return simulation.finalReport()
    }

    /// Runs a replay file. Returns nil if the scenario of the file does not exist.
    package static func run(
        _ file: ReplayFile, tell: ((String) -> Void)? = nil
    ) -> SimulationReport? {
        guard let scenario = ScenarioCatalogue.scenario(named: file.scenario) else { return nil }
        return run(
            seed: file.seed, scenario.with(file.setting), schedule: file.schedule, tell: tell)
    }

    /// Returns the faults that `scenario` draws from `seed`.
    package static func schedule(seed: UInt64, _ scenario: Scenario) -> FaultSchedule {
        var drawing = FaultDrawing(
            scenario.mix, nodeCount: scenario.nodeCount + scenario.spareCount, seed: seed)
        return drawing.schedule(over: scenario.span)
    }

    private init(
        seed: UInt64, _ scenario: Scenario, _ given: FaultSchedule?,
        _ tell: ((String) -> Void)?
    ) {
        self.scenario = scenario
        cluster = SimulatedCluster(scenario.options(seed: seed))
        cluster.distances = scenario.distances
        for host in cluster.hosts { host.adjust = scenario.adjustment(of: host, seed: seed) }
        for host in cluster.hosts.suffix(scenario.witnessCount) { host.isWitness = true }
        checker = StepChecker(cluster)
        checker.tell = tell
        cluster.observer = checker
        let schedule = given ?? Simulation.schedule(seed: seed, scenario)
        injector = ScheduleRunner(cluster, checker, schedule)
        report = SimulationReport(seed: seed, scenario: scenario.name)
        report.schedule = schedule
        report.setting = scenario.setting
        let tablets = Simulation.loaded(InitialDirectory.tablets(count: scenario.tabletCount))
        let names = scenario.workloads(seed: seed)
        let rate = scenario.operationsPerSecond / max(1, names.count)
        let shared = scenario.setting[.batchMilliseconds].map {
            SharedClient(cluster, turn: .milliseconds($0))
        }
        for (place, name) in names.enumerated() {
            var parameters = WorkloadParameters(
                seed: seed &* 0x9E37 &+ UInt64(place), tablets: tablets,
                pagePauseMax: .milliseconds(scenario.setting[.pageMilliseconds] ?? 0))
            if scenario.isAging { parameters.agingSize = scenario.agingSizes[place] }
            parameters.hasInnerCuts = scenario.setting.hasInnerCuts
            rooms += KeyRoom.rooms(of: name, in: parameters)
            guard let workload = WorkloadCatalogue.make(name, parameters) else {
                preconditionFailure("scenario \(scenario.name) names the workload \(name)")
            }
            runs.append(
                WorkloadRun(workload, cluster, rate: rate, seed: parameters.seed, shared: shared))
        }
    }

    /// Returns the tablets for the workloads. If there are more than ``loadedMax``, the workloads
    /// use only some tablets, so that their operations meet on the same keys.
    private static func loaded(
        _ tablets: [TabletDescriptor]
    ) -> [(id: TabletID, lower: Bytes)] {
        let step = (tablets.count + loadedMax - 1) / loadedMax
        return stride(from: 0, to: tablets.count, by: step).map {
            (tablets[$0].id, tablets[$0].lower)
        }
    }

    private static let loadedMax = 8

    // MARK: The run

    private func run() {
        let upgrader = Upgrader(cluster, scenario)
        guard form(for: upgrader), joinWitnesses() else { return }
        for run in runs { run.begin() }
        let placement = PlacementChecker(checker, scenario)
        prepare(for: scenario)
        if scenario.hasRevocations { revoker = Revoker(cluster, seed: report.seed) }
        revoker?.begin()
        if scenario.hasSafeguards { custodian = Custodian(cluster) }
        custodian?.begin()
        let keyCustodian = KeyCustodian(cluster, scenario, seed: report.seed)
        if scenario.setting[.admissionWindow] != nil {
            quotas = QuotaChanger(cluster, rate: scenario.operationsPerSecond, seed: report.seed)
        }
        // Every fault ends with the load at the latest.
        cluster.faultsEnd = cluster.now + scenario.span
        layLines(of: scenario)
        SiteOperator(cluster, scenario, seed: report.seed)?.run(until: cluster.now + scenario.span)
        injector.begin()
        upgrader?.finish(before: cluster.now + scenario.span)
        RepairOutages(injector, scenario, seed: report.seed)?.begin()
        runMeddlers(until: cluster.now + scenario.span)
        pass(scenario.span + .milliseconds(1))
        checkLeaders(of: scenario)
        injector.end()
        revoker?.end()
        cluster.areClientsPatient = true
        cluster.makeDisksFast()
        if let quotas {
            quotas.end()
            _ = pass(atMost: Simulation.livenessBound) { !quotas.hasLimit }
        }
        custodian?.end()
        if let custodian, !pass(atMost: Simulation.closingBound, until: { custodian.isSettled }) {
            fail(.liveness, "a hold does not end, or its value does not expire: \(everyReplica)")
        }
        checkLiveness()
        if let revoker, !pass(atMost: Simulation.closingBound, until: { revoker.isSettled }) {
            fail(.liveness, "a revocation is not confirmed: \(everyReplica)")
        }
        for run in runs { run.close() }
        let isClosed = pass(atMost: Simulation.closingBound) {
            self.runs.allSatisfy(\.isOver)
        }
        if !isClosed { fail(.liveness, "clients did not end within \(Simulation.closingBound)") }
        if let placement { checkEnd(of: placement) }
        awaitNodesForMissingCopies()
        checkConvergence()
        keyCustodian?.checkEnd(of: self, sparing: checker.damaged.contains)
        if injector.importer.isUsed { checkImports() }
        if let seconds = scenario.setting[.restSeconds] { checkRest(of: .seconds(seconds)) }
        checkWorkloads()
    }

    /// Starts the actors that change tablets, rules and clocks during the whole load.
    private func runMeddlers(until end: Instant) {
        if let pause = scenario.setting[.mergeMilliseconds] {
            let cut = scenario.setting.hasInnerCuts ? rooms : []
            Merger(cluster, pauseMax: pause, cutting: cut, seed: report.seed).run(until: end)
        }
        if let pause = scenario.setting[.liftMilliseconds] {
            RuleLifter(cluster, pauseMax: pause, seed: report.seed).run(until: end)
        }
        if scenario.hasGateTester { GateTester(checker, seed: report.seed).run(until: end) }
        if let error = scenario.setting[.skewMilliseconds] {
            ClockSkewer(cluster, errorMax: error, seed: report.seed).run(until: end)
        }
    }

    /// Starts the nodes, and waits until all tablets serve. Returns false if the run has failed.
    private func form(for upgrader: Upgrader?) -> Bool {
        cluster.startAll()
        var isFormed = pass(atMost: Simulation.formationBound) { self.isServed }
        if isFormed, let upgrader {
            upgrader.installPrograms()
            isFormed = pass(atMost: Simulation.formationBound) { self.isServed }
        }
        if !isFormed { fail(.liveness, "no cluster formed within \(Simulation.formationBound)") }
        return isFormed
    }

    private func checkWorkloads() {
        guard report.failure == nil else { return }
        let borders = scenario.setting.hasInnerCuts ? cluster.chronicle.borders : []
        for run in runs {
            report.failure = run.workload.failures(in: KeySections(borders: borders)).first
            guard report.failure == nil else { return }
        }
        if scenario.isAging { checkAgedReplicas() }
    }

    /// Adds the witnesses to the cluster, and waits until every tablet has a witness among its
    /// voters.
    ///
    /// - Returns: Whether every tablet has its witness. Otherwise, the run has failed.
    private func joinWitnesses() -> Bool {
        let witnesses = cluster.hosts.filter(\.isWitness)
        guard !witnesses.isEmpty else { return true }
        for host in witnesses {
            if let problem = cluster.join(Int(host.id.rawValue)) {
                fail(.liveness, "\(host.name) cannot join as a witness: \(problem)")
            }
        }
        injector.administrator.surviveCities(replicas: 5)
        let isPlaced = pass(atMost: Simulation.formationBound) {
            self.tablets.allSatisfy { tablet in
                guard let leader = self.cluster.leader(of: tablet),
                    let membership = self.probe(of: tablet, leader)?.membership
                else { return false }
                return !membership.isJoint && membership.learners.isEmpty
                    && membership.incoming.count == self.cluster.hosts.count
                    && membership.incoming.contains(where: \.isWitness)
            }
        }
        if !isPlaced { fail(.liveness, "the witness does not become a voter: \(everyReplica)") }
        return report.failure == nil
    }

    /// Records the failure of a check. The report keeps only the first failure of a run.
    func fail(_ check: Check, _ message: @autoclosure () -> String) {
        guard report.failure == nil else { return }
        report.failure = CheckFailure(check, message())
    }

    /// Lets virtual time pass. Returns early if a check fails.
    func pass(_ span: TimeSpan) {
        _ = pass(atMost: span) { false }
    }

    /// Lets virtual time pass until `condition` holds, and tests the condition every five
    /// milliseconds.
    ///
    /// - Returns: Whether the condition holds and no check has failed.
    func pass(atMost span: TimeSpan, until condition: () -> Bool) -> Bool {
        guard report.failure == nil else { return false }
        let isMet = cluster.run(within: span, every: .milliseconds(5)) {
            checker.failure != nil || revoker?.failure != nil || custodian?.failure != nil
                || condition()
        }
        if let failure = checker.failure ?? revoker?.failure ?? custodian?.failure {
            report.failure = failure
        }
        return report.failure == nil && isMet
    }

    private var tablets: [TabletID] { [.directory] + dataTablets.map(\.id) }

    /// All tablets except the directory. After splits or new keyspaces, the list comes from the
    /// newest copy of the directory on any node.
    var dataTablets: [TabletDescriptor] {
        let founding = InitialDirectory.tablets(count: scenario.tabletCount)
        let making = [Fault.split(seed: 0).name, Fault.keyspace(seed: 0).name]
        guard
            injector.counts.contains(where: { making.contains($0.name) })
                || scenario.setting[.balanceAbove] != nil
                || scenario.setting[.mergeMilliseconds] != nil
        else {
            return founding
        }
        let known = cluster.newestDescription?.tablets.filter { $0.id != .directory } ?? []
        return known.count > founding.count || known.contains { $0.generation > .first }
            ? known : founding
    }

    /// Whether every tablet has a leader that serves.
    private var isServed: Bool { tablets.allSatisfy { cluster.leader(of: $0) != nil } }

    // MARK: The end

    /// Checks that every tablet accepts a write within ``livenessBound``.
    private func checkLiveness() {
        let end = cluster.now + Simulation.livenessBound
        for tablet in dataTablets {
            cluster.keyspaces[tablet.id] = tablet.keyspace
            // The key directly follows the tablet's lower bound. Therefore the key lies before the
            // bounds of all other tablets and before the keys of all workloads.
            let isHalf = tablet.generation > .first && !tablet.lower.isEmpty
            let key = isHalf ? tablet.lower : Bytes(tablet.lower.array + Array("!".utf8))
            // An inner border lies among the keys of a workload, so the write must change no key.
            // A put in the unused branch needs the same space and the same log entry.
            let put = Operation.put(key: key, value: key, condition: .none)
            let write: Operation =
                scenario.setting.hasInnerCuts
                ? .transaction(Transaction(conditions: [], then: [.get(key: key)], else: [put]))
                : put
            var isWritten = false
            var last: CallResult?
            while !isWritten, cluster.now < end, report.failure == nil {
                last = ask(cluster.client, cluster.client.write(write), tablet: tablet.id)
                switch last {
                case .answer(.outcome(.written, _)), .answer(.outcome(.transaction, _)):
                    isWritten = true
                default: break
                }
            }
            if !isWritten {
                fail(
                    .liveness,
                    "tablet \(tablet.id) took no write within "
                        + "\(Simulation.livenessBound.wholeMilliseconds) ms after "
                        + "all faults were healed: \(last.map { "\($0)" } ?? "no answer"); "
                        + "under way \(splitsUnderWay); \(state(of: tablet.id))")
            }
        }
    }

    /// Checks that all undamaged replicas reach the same entries and the same digest.
    private func checkConvergence() {
        let isEqual = pass(atMost: Simulation.convergenceBound) {
            self.tablets.allSatisfy { self.difference(in: $0) == nil }
                && self.splitsUnderWay.isEmpty && self.mergesUnderWay.isEmpty
                && self.citiesWithoutCopy.isEmpty
        }
        guard !isEqual else { return }
        let differences =
            tablets.compactMap { difference(in: $0) }
            + splitsUnderWay.map { "the split of tablet \($0.tablet) does not end" }
            + mergesUnderWay.map { "the merge of tablet \($0.source.tablet) does not end" }
            + citiesWithoutCopy
        fail(.convergence, differences.joined(separator: "; "))
    }

    /// Lets the retention pass without a request, and then checks the garbage of each replica.
    private func checkAgedReplicas() {
        let rest = cluster.options.retention + AgedReplicaCheck.patience
        pass(rest)
        // A border of load merges during the rest. Until the end, both tablets have the same keys.
        if !mergesUnderWay.isEmpty { pass(rest) }
        let check = AgedReplicaCheck(
            isEncrypted: scenario.setting[.keyMilliseconds] != nil,
            workloads: runs.compactMap { $0.workload as? AgingWorkload }, tablets: dataTablets)
        do throws(CheckFailure) {
            for host in cluster.hosts { try check.run(on: host) }
        } catch {
            fail(error.check, error.message)
        }
    }

    /// A merge stays unconfirmed while a replica of its receiver is damaged (Rule M6).
    private var mergesUnderWay: [TabletMerge] {
        cluster.hosts.flatMap { $0.node?.probeMerges ?? [] }.filter {
            $0.retired == nil || checker.damaged.isEmpty
        }.map(\.plan)
    }

    private var splitsUnderWay: [TabletSplit] {
        cluster.hosts.flatMap { $0.node?.probeSplits ?? [] }
    }

    /// Returns the reason why the undamaged replicas of a tablet are not equal; nil if they are
    /// equal.
    private func difference(in tablet: TabletID) -> String? {
        var states: [TabletProbe] = []
        guard let leader = cluster.leader(of: tablet), let own = probe(of: tablet, leader) else {
            return "nobody leads tablet \(tablet)"
        }
        if own.membership.isJoint { return "tablet \(tablet) is between two sets of voters" }
        if let work = cluster.host(leader).node?.probeUnfinishedWork(of: tablet) { return work }
        for member in own.membership.members {
            guard let host = cluster.hosts.first(where: { $0.nodeID == member.node }) else {
                return "nobody is node \(member.node)"
            }
            guard host.isRunning else {
                if checker.damaged.contains(host.id) { continue }
                return "\(host.name) is down: \(host.endReason ?? "")"
            }
            guard let probe = probe(of: tablet, Int(host.id.rawValue)) else {
                if checker.damaged.contains(host.id) { continue }
                return "\(host.name) has no replica of tablet \(tablet)"
            }
            if probe.isRebuilding {
                return "\(host.name) has not rebuilt its store of tablet \(tablet): \(everyReplica)"
            }
            if !probe.isQuarantined { states.append(probe) }
        }
        // A witness has no digest.
        guard let first = states.first(where: { !$0.isWitness }) else {
            return "no replica of tablet \(tablet) is whole"
        }
        let isEqual = states.allSatisfy {
            $0.applied == first.applied
                && ($0.isWitness || $0.logDigest == first.logDigest)
                && $0.applied == $0.last
        }
        return isEqual ? nil : "tablet \(tablet) differs: \(state(of: tablet))"
    }

    /// Returns the state of all logs and of the tablet's replicas, for messages.
    private func state(of tablet: TabletID) -> String {
        cluster.hosts.compactMap { host in
            host.node.map {
                let replica = probe(of: tablet, Int(host.id.rawValue))?.summary ?? "no replica"
                return "\(host.name) \($0.logSummary), \(replica)\($0.followerSummary(of: tablet))"
            }
        }.joined(separator: "; ")
    }

    /// The state of all logs and of all replicas, for messages.
    private var everyReplica: String {
        let nodes = cluster.hosts.compactMap { host in
            host.node.map { node in
                ["\(host.name) \(node.logSummary)"]
                    + (0..<node.probeCount).map { "\(host.name) \(node.probe($0).summary)" }
            }
        }
        return nodes.joined().joined(separator: "; ")
    }

    private func probe(of tablet: TabletID, _ number: Int) -> TabletProbe? {
        guard let node = cluster.host(number).node else { return nil }
        return (0..<node.probeCount).lazy.map { node.probe($0) }.first { $0.tablet == tablet }
    }

    private func finalReport() -> SimulationReport {
        report.trace = checker.trace.value
        report.operations = runs.reduce(0) { $0 + $1.ended }
        report.answered = runs.reduce(0) { $0 + $1.answered }
        report.unknown = runs.reduce(0) { $0 + $1.unknown }
        report.virtualTime = cluster.now.since(Instant(nanoseconds: 1_000_000_000))
        report.events = cluster.eventCount
        report.steps = checker.steps
        report.faults = injector.counts
        report.marks = Coverage.reachedMarks
        if report.marks.contains(where: { $0.mark == .appliedOutsideTablet }) {
            fail(.writesInRange, "a leader proposed a write to a key of another tablet")
        }
        report.features = cluster.chronicle.features(
            marks: report.marks.map(\.mark), hosts: cluster.hosts, rooms: rooms)
        report.history = runs.flatMap(\.workload.history)
        cluster.observer = nil
        return report
    }
}
