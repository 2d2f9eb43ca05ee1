import TenonCore
import TenonKV
import TenonLog
import TenonRaft
import TenonRecovery
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDataDirectory
@testable import TenonNode
@testable import TenonPeers
@testable import TenonReplica
@testable import TenonReplicaHost

/// A majority is gone for good, and an operator recovers the cluster (Rule C10).
@Suite(.needs(.optimisedEngine)) struct OperatorRecovery {
    private static let survivors = [2, 5]
    private static let lost = ["n1", "n3", "n4"]

    private func formed(_ seed: UInt64, spares: Int = 0) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.nodeCount = 5
        options.spareCount = spares
        options.tabletCount = 2
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        // The directory is set up, and its copies are saved.
        cluster.run(for: .seconds(3))
        return cluster
    }

    /// A cluster of five that took writes and of which n1, n3 and n4 are gone; all are stopped.
    private func struck(_ seed: UInt64, spares: Int = 0) -> SimulatedCluster {
        let cluster = formed(seed, spares: spares)
        for number in 0..<20 { #expect(cluster.put(Bytes("k\(number)"), "v") != nil) }
        // The survivors may lie outside the quorum, and get the last writes a moment later.
        cluster.run(for: .milliseconds(100))
        for node in [1, 3, 4] { cluster.cutPower(node) }
        return cluster
    }

    private func stopSurvivors(_ cluster: SimulatedCluster) {
        for node in OperatorRecovery.survivors { cluster.cutPower(node) }
    }

    private func reports(_ cluster: SimulatedCluster) throws -> [SurvivorReport] {
        try OperatorRecovery.survivors.map { node in
            try SurvivorReport.read(
                SimulatedHost.directory, fileSystem: cluster.host(node).disk,
                log: cluster.options.log)
        }
    }

    private func plan(_ cluster: SimulatedCluster, seed: UInt64 = 1) throws -> RecoveryPlan {
        var generator = SeededGenerator(seed: seed)
        return try RecoveryPlan.make(
            from: try reports(cluster), lost: OperatorRecovery.lost, lostAt: cluster.wallTime,
            using: &generator)
    }

    private func apply(
        _ plan: RecoveryPlan, to node: Int, of cluster: SimulatedCluster
    ) throws -> FolderRecovery.Outcome {
        try FolderRecovery.apply(
            plan, to: SimulatedHost.directory, fileSystem: cluster.host(node).disk,
            log: cluster.options.log)
    }

    /// Starts the survivors and waits until they serve.
    private func restart(_ cluster: SimulatedCluster) {
        for node in OperatorRecovery.survivors { #expect(cluster.start(node)) }
        #expect(cluster.awaitLeaders())
    }

    @Test func `two of five serve again, and until then nothing is accepted`() throws {
        let cluster = struck(1)
        cluster.run(for: .seconds(3))
        #expect(cluster.put("a", "1", within: .seconds(3)) == nil)
        stopSurvivors(cluster)
        let plan = try plan(cluster)
        #expect(plan.tablets.map(\.tablet) == [1, 2, 3].map { TabletID($0) })
        for node in OperatorRecovery.survivors { _ = try apply(plan, to: node, of: cluster) }
        restart(cluster)
        for number in 0..<20 { #expect(cluster.text(of: Bytes("k\(number)")) == "v") }
        #expect(cluster.put("a", "2") != nil)
        #expect(cluster.text(of: "a") == "2")
    }

    @Test func `what is lost lies in the stated window`() throws {
        for seed in 10..<15 as Range<UInt64> {
            let cluster = formed(seed)
            // Survivors that hear nothing for a while: what is acknowledged meanwhile is lost.
            for survivor in OperatorRecovery.survivors {
                for other in [1, 3, 4] where seed % 3 != 0 {
                    cluster.cut(from: other, to: survivor)
                }
            }
            var versions: [(key: Bytes, version: Timestamp)] = []
            for number in 0..<10 {
                let key = Bytes("k\(number)")
                if let version = cluster.put(key, "v") { versions.append((key, version)) }
            }
            for node in 1...5 { cluster.cutPower(node) }
            cluster.heal()
            let plan = try plan(cluster)
            for node in OperatorRecovery.survivors { _ = try apply(plan, to: node, of: cluster) }
            restart(cluster)
            var lost = 0
            for (key, version) in versions where cluster.text(of: key) == nil {
                lost += 1
                let tablet = cluster.tablet(holding: key)
                let window = try #require(plan.tablets.first { $0.tablet == tablet })
                #expect(version > window.lossStart)
                #expect(version.wallTime <= plan.lossEnd)
            }
            if seed % 3 != 0 { #expect(lost > 0, "seed \(seed) loses nothing") }
        }
    }

    @Test func `who was declared lost is refused for ever, and its folder says why`() throws {
        let cluster = struck(2)
        stopSurvivors(cluster)
        let plan = try plan(cluster)
        for node in OperatorRecovery.survivors { _ = try apply(plan, to: node, of: cluster) }
        restart(cluster)
        // All three come back: a majority of the old epoch.
        for node in [1, 3, 4] { #expect(cluster.start(node)) }
        let areGone = cluster.run(within: .seconds(5), every: .milliseconds(5)) {
            [1, 3, 4].allSatisfy { !cluster.host($0).isRunning }
        }
        #expect(areGone)
        for node in [1, 3, 4] {
            let reason = cluster.host(node).endReason
            #expect(reason?.contains("a recovery went on without this node") == true)
            #expect(!cluster.start(node))
            let again = cluster.host(node).endReason
            #expect(again?.contains("a recovery went on without it") == true, "\(again ?? "")")
        }
        #expect(cluster.put("a", "2") != nil)
    }

    @Test func `a survivor that was left out ends when it meets the others, and can still come`()
        throws
    {
        let cluster = struck(3)
        stopSurvivors(cluster)
        let plan = try plan(cluster)
        _ = try apply(plan, to: 2, of: cluster)
        #expect(cluster.start(2))
        #expect(cluster.start(5))
        let isGone = cluster.run(within: .seconds(5), every: .milliseconds(5)) {
            !cluster.host(5).isRunning
        }
        #expect(isGone)
        #expect(!cluster.start(5))
        #expect(try apply(plan, to: 5, of: cluster) != .alreadyApplied)
        #expect(cluster.start(5))
        #expect(cluster.awaitLeaders())
        #expect(cluster.text(of: "k7") == "v")
    }

    @Test func `the lost nodes leave the directory, and joining ones make all copies again`()
        throws
    {
        let cluster = struck(4, spares: 3)
        stopSurvivors(cluster)
        let plan = try plan(cluster)
        for node in OperatorRecovery.survivors { _ = try apply(plan, to: node, of: cluster) }
        restart(cluster)
        let isRemoved = cluster.run(within: .seconds(20), every: .milliseconds(50)) {
            cluster.directory?.nodes.map(\.name) == ["n2", "n5"]
        }
        #expect(isRemoved, "\(String(describing: cluster.directory?.nodes))")
        // Two copies stay two.
        cluster.run(for: .seconds(5))
        #expect(cluster.directory?.tablets.allSatisfy { $0.voters.count == 2 } == true)
        for node in [6, 7, 8] { #expect(cluster.join(node) == nil) }
        let isWhole = cluster.run(within: .seconds(60), every: .milliseconds(50)) {
            cluster.directory?.tablets.allSatisfy { tablet in
                tablet.voters.count == 5 && tablet.target.isEmpty && !tablet.isJoint
            } ?? false
        }
        #expect(isWhole, "\(String(describing: cluster.directory?.tablets))")
        for number in 0..<20 { #expect(cluster.text(of: Bytes("k\(number)")) == "v") }
    }

    @Test func `a second time changes nothing, and another plan is refused`() throws {
        let cluster = struck(5)
        stopSurvivors(cluster)
        let first = try plan(cluster, seed: 1)
        let second = try plan(cluster, seed: 2)
        #expect(try apply(first, to: 2, of: cluster) != .alreadyApplied)
        let before = try reports(cluster)
        #expect(try apply(first, to: 2, of: cluster) == .alreadyApplied)
        #expect(try reports(cluster) == before)
        #expect(throws: RecoveryError.self) { try apply(second, to: 2, of: cluster) }
        #expect(try reports(cluster) == before)
    }

    @Test func `a folder that is not as the plan has it is refused, and nothing is done`() throws {
        let cluster = struck(6)
        stopSurvivors(cluster)
        let plan = try plan(cluster)
        // The cluster went on after the plan was made: the lost were not lost.
        cluster.startAll()
        #expect(cluster.awaitLeaders())
        #expect(cluster.put("later", "1") != nil)
        #expect(cluster.awaitEqualReplicas())
        for node in 1...5 { cluster.cutPower(node) }
        let chosen = Set(plan.tablets.map { Int($0.chosen.node.rawValue) })
        for node in chosen {
            do {
                _ = try apply(plan, to: node, of: cluster)
                Issue.record("the plan was carried out")
            } catch {
                #expect("\(error)".contains("not as it was when the plan was made"), "\(error)")
            }
            #expect(try !cluster.host(node).disk.exists(SimulatedHost.directory + "/recovery"))
        }
        do {
            _ = try apply(plan, to: 1, of: cluster)
            Issue.record("a lost node was recovered")
        } catch {
            #expect("\(error)".contains("which the plan declares lost"), "\(error)")
        }
    }

    @Test func `a node that runs is in the way`() throws {
        let cluster = struck(7)
        do {
            _ = try plan(cluster)
            Issue.record("a running node was read")
        } catch {
            #expect("\(error)".contains("stop the node"), "\(error)")
        }
    }

    /// Its log may be longer than that of a survivor with the right content.
    @Test func `a copy that differs from the majority is not chosen`() throws {
        let cluster = formed(9)
        let node = try #require(cluster.host(5).node)
        let own = try #require(node.tablets.prepare(TabletID(2)))
        node.host.comparisons.diverged(own, at: own.machine.appliedIndex, .rebuild)
        for victim in [1, 3, 4] { cluster.cutPower(victim) }
        // The note reaches the disk, but no snapshot can repair the copy.
        cluster.isolate(5)
        cluster.run(for: .milliseconds(200))
        stopSurvivors(cluster)
        let reports = try reports(cluster)
        #expect(reports[1].tablet(TabletID(2))?.verdict.reason.contains("differs") == true)
        let tablet = try #require(try plan(cluster).tablets.first { $0.tablet == TabletID(2) })
        #expect(tablet.chosen.node == NodeID(2) && tablet.voters == [NodeID(2)])
    }

    @Test func `a copy that differs is still marked after a recovery that did not choose it`()
        throws
    {
        let cluster = formed(12)
        // Otherwise, n5 would rebuild its store at once.
        cluster.isolate(5)
        let notes: [(node: Int, tablet: TabletID, remedy: DivergenceNote.Remedy)] = [
            (5, TabletID(2), .rebuild), (5, TabletID(3), .operatorDecides),
            (2, TabletID(3), .operatorDecides),
        ]
        for note in notes {
            let node = try #require(cluster.host(note.node).node)
            let own = try #require(node.tablets.prepare(note.tablet))
            node.host.comparisons.diverged(own, at: own.machine.appliedIndex, note.remedy)
        }
        cluster.run(for: .milliseconds(100))
        for node in 1...5 { cluster.cutPower(node) }
        var plan = try plan(cluster)
        let chosen = try #require(plan.tablets.first { $0.tablet == TabletID(3) }).chosen.node
        // As if tablet 2 had kept its majority.
        plan.tablets.removeAll { $0.tablet == TabletID(2) }
        for node in OperatorRecovery.survivors { _ = try apply(plan, to: node, of: cluster) }
        let reports = try reports(cluster)
        #expect(reports.map(\.epoch) == [plan.newEpoch, plan.newEpoch])
        #expect(reports[1].tablet(TabletID(2))?.verdict.reason.contains("differs") == true)
        for report in reports {
            #expect(report.tablet(TabletID(3))?.verdict.isWhole == (report.node == chosen))
        }
    }

    @Test func `a damaged log is named, and its replicas are not gone on from`() throws {
        let cluster = struck(8)
        stopSurvivors(cluster)
        let disk = cluster.host(5).disk
        _ = disk.rotBatchHeader(seed: 3)
        _ = disk.rotBatchHeader(seed: 4)
        let reports = try reports(cluster)
        let wrong = reports[1].tablets.filter { !$0.verdict.isWhole }
        #expect(!wrong.isEmpty)
        let plan = try plan(cluster)
        for tablet in plan.tablets where wrong.contains(where: { $0.tablet == tablet.tablet }) {
            #expect(tablet.voters == [NodeID(2)])
            #expect(tablet.copies.contains { !$0.problem.isEmpty })
        }
    }

    @Test func `a tablet that was being split is recovered by a second recovery`() throws {
        let cluster = formed(10)
        for number in 0..<10 { #expect(cluster.put(Bytes("k\(number)"), "v") != nil) }
        let (whole, newTablet) = (cluster.tablet(holding: "k5"), TabletID(4))
        #expect(cluster.direct(.splitTablet(whole, at: "k5")) == nil)
        let isProposed = cluster.run(within: .seconds(10), every: .microseconds(100)) {
            (1...5).contains {
                cluster.host($0).node?.tablets.prepare(whole)?.split.proposed != nil
            }
        }
        #expect(isProposed)
        // The survivors get the entry of the split, but cannot create their new replicas.
        for node in OperatorRecovery.survivors { cluster.holdWritingJobs(of: node) }
        let isSplitting = cluster.run(within: .seconds(10), every: .milliseconds(1)) {
            OperatorRecovery.survivors.allSatisfy { node in
                let tablet = cluster.host(node).node?.tablets.prepare(whole)
                return tablet?.split.newReplica.committed != nil
            }
        }
        #expect(isSplitting)
        for node in 1...5 { cluster.cutPower(node) }
        let first = try plan(cluster)
        #expect(first.newTablets == [newTablet])
        for node in OperatorRecovery.survivors { _ = try apply(first, to: node, of: cluster) }
        restart(cluster)
        let isCreated = cluster.run(within: .seconds(10), every: .milliseconds(5)) {
            OperatorRecovery.survivors.allSatisfy {
                cluster.host($0).node?.tablets.prepare(newTablet) != nil
            }
        }
        #expect(isCreated)
        stopSurvivors(cluster)
        let second = try plan(cluster)
        #expect(second.tablets.map(\.tablet) == [newTablet] && second.newTablets.isEmpty)
        for node in OperatorRecovery.survivors { _ = try apply(second, to: node, of: cluster) }
        restart(cluster)
        for number in 0..<10 { #expect(cluster.text(of: Bytes("k\(number)")) == "v") }
    }

    @Test func `a saved plan remains until its folder is recovered`() throws {
        let cluster = struck(11)
        stopSurvivors(cluster)
        let plan = try plan(cluster)
        let (directory, disk) = (SimulatedHost.directory, cluster.host(5).disk)
        for node in OperatorRecovery.survivors {
            try FolderRecovery.save(plan, in: directory, fileSystem: cluster.host(node).disk)
        }
        #expect(try apply(plan, to: 2, of: cluster) != .alreadyApplied)
        #expect(!cluster.start(5))
        let saved = try FolderRecovery.unfinishedPlan(in: directory, fileSystem: disk)
        #expect(saved == plan)
        #expect(try apply(plan, to: 5, of: cluster) != .alreadyApplied)
        #expect(try FolderRecovery.unfinishedPlan(in: directory, fileSystem: disk) == nil)
        restart(cluster)
    }

    @Test(arguments: [Survival.nothing, .everything, .random])
    func `a crash at any step of an apply is finished by the same command`(
        _ survival: Survival
    ) throws {
        let cluster = struck(9)
        stopSurvivors(cluster)
        let plan = try plan(cluster)
        for node in OperatorRecovery.survivors {
            var step = 0
            while try !isThrough(plan, node, crashingAfter: step, survival, cluster) { step += 1 }
            #expect(step > 8, "too few steps to be all of them")
        }
    }

    /// Applies the plan to a copy of a survivor's disk that dies during one operation, and again.
    ///
    /// - Returns: whether the disk lived through it.
    private func isThrough(
        _ plan: RecoveryPlan, _ node: Int, crashingAfter step: Int, _ survival: Survival,
        _ cluster: SimulatedCluster
    ) throws -> Bool {
        let disk = cluster.host(node).disk.copy(seed: UInt64(step))
        // Each record gets a batch of its own, so that a crash can separate any two records.
        var log = cluster.options.log
        log.batchRecordsMax = 1
        func apply() throws -> FolderRecovery.Outcome {
            try FolderRecovery.apply(
                plan, to: SimulatedHost.directory, fileSystem: disk, log: log)
        }
        disk.crashAfter(operations: step)
        let first = try? apply()
        disk.cutPower(keeping: survival)
        if let first {
            #expect(first != .alreadyApplied)
        } else {
            try expectNothingHalf(plan, disk, cluster, node)
            _ = try apply()
        }
        let report = try SurvivorReport.read(
            SimulatedHost.directory, fileSystem: disk, log: cluster.options.log)
        #expect(report.epoch == plan.newEpoch)
        #expect(try !disk.exists(SimulatedHost.directory + "/recovery"))
        for tablet in plan.tablets where tablet.chosen.node == report.node {
            let copy = try #require(report.tablet(tablet.tablet))
            #expect(copy.last == tablet.configurationEntry.position)
            #expect(copy.membership == tablet.membership)
            #expect(copy.term == tablet.term)
        }
        #expect(try apply() == .alreadyApplied)
        return first != nil
    }

    /// After a crash the folder either serves in one of the epochs, whole, or not at all.
    private func expectNothingHalf(
        _ plan: RecoveryPlan, _ disk: SimulatedDisk, _ cluster: SimulatedCluster, _ node: Int
    ) throws {
        let copy = disk.copy(seed: 99)
        let report = try SurvivorReport.read(
            SimulatedHost.directory, fileSystem: copy, log: cluster.options.log)
        let own = plan.tablets.filter { $0.chosen.node == report.node }
        let done = own.count { tablet in
            report.tablet(tablet.tablet)?.last == tablet.configurationEntry.position
        }
        var generator = SeededGenerator(seed: 5)
        do {
            _ = try DataDirectory.open(
                fileSystem: copy, directory: SimulatedHost.directory,
                configuration: cluster.configuration(of: cluster.host(node)),
                generator: &generator)
            #expect(done == (report.epoch == plan.epoch ? 0 : own.count))
        } catch {
            #expect("\(error)".contains("did not come to its end"), "\(error)")
        }
    }
}

/// Who is told what about epochs (Rule C10).
@Suite struct EpochFence {
    private func identity(_ node: Int, epoch: Epoch) -> PeerIdentity {
        PeerIdentity(
            cluster: ClusterID(high: 7, low: 7), node: NodeID(UInt32(node)),
            folder: FolderID(high: 0, low: 1), boot: BootNumber(1), nonce: 1, epoch: epoch,
            hasEntries: true, logPosition: 1, memberListDigest: 1)
    }

    @Test func `a lost node hears of the recovery, also when it is no member any more`() {
        let registry = PeerRegistry(
            me: NodeID(1), members: [NodeID(1)], memberListDigest: 1)
        let hello = PeerHello(
            stream: .consensus, receiver: NodeID(1), identity: identity(2, epoch: .first))
        let reason = registry.refusal(
            of: hello, cluster: ClusterID(high: 7, low: 7), epoch: Epoch(5))
        #expect(reason?.contains("was ended by a recovery (now 5)") == true)
    }

    /// The hello of node 2 to node 1, in a higher epoch.
    private func higherHello(_ cluster: SimulatedCluster) throws -> PeerHello {
        let member = try #require(cluster.host(2).node)
        var hello = member.hello(to: NodeID(1), stream: .consensus)
        hello.identity.epoch = Epoch(9)
        return hello
    }

    @Test func `a stranger with a higher epoch ends no node`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        #expect(cluster.form())
        let claim = try higherHello(cluster)
        cluster.crash(2)
        cluster.run(for: .seconds(1))
        var claims = [claim, claim, claim, claim]
        claims[0].identity.node = NodeID(77)
        claims[1].receiver = NodeID(99)
        claims[2].identity.memberListDigest = 0
        claims[3].identity.folder = FolderID(high: 1, low: 1)
        let node = try #require(cluster.host(1).node)
        for claim in claims {
            #expect(
                node.heard(claim, isAnswer: true, now: cluster.now)?.contains("is not believed")
                    == true)
        }
        cluster.run(for: .milliseconds(100))
        #expect(cluster.host(1).isRunning)
        cluster.crash(1)
        #expect(cluster.start(1))
    }

    @Test func `a copy of a member ends no node while the member itself answers`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        #expect(cluster.form())
        cluster.run(for: .seconds(1))
        let node = try #require(cluster.host(1).node)
        let refusal = node.heard(try higherHello(cluster), now: cluster.now)
        #expect(refusal?.contains("this is a copy of its folder") == true)
        cluster.run(for: .milliseconds(100))
        #expect(cluster.host(1).isRunning)
    }

    @Test func `a copy at another address ends no node while the member is down`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        #expect(cluster.form())
        let claim = try higherHello(cluster)
        cluster.crash(2)
        cluster.run(for: .seconds(1))
        let node = try #require(cluster.host(1).node)
        #expect(node.heard(claim, now: cluster.now)?.contains("is not believed") == true)
        #expect(cluster.put("a", "1") != nil)
    }

    @Test func `a member in a higher epoch ends a node until the operator dismisses it`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        #expect(cluster.form())
        let claim = try higherHello(cluster)
        cluster.crash(2)
        cluster.run(for: .seconds(1))
        let node = try #require(cluster.host(1).node)
        #expect(
            node.heard(claim, isAnswer: true, now: cluster.now)?.contains("is in epoch 9") == true)
        cluster.run(for: .milliseconds(100))
        #expect(!cluster.host(1).isRunning)
        #expect(!cluster.start(1))
        #expect(cluster.host(1).endReason?.contains("tenon recover dismiss") == true)
        let disk = cluster.host(1).disk
        let directory = SimulatedHost.directory
        #expect(try DataDirectory.dismissFence(in: directory, fileSystem: disk) == Epoch(9))
        #expect(try DataDirectory.dismissFence(in: directory, fileSystem: disk) == nil)
        #expect(cluster.start(1))
    }
}
