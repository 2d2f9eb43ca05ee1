import TenonCore
import TenonKV
import TenonRecovery
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// One scenario for each rule of merges, which also finds the rule's planted fault.
@Suite(.needs(.optimisedEngine)) struct MergeRuleTests {
    private static func adding(to keys: Bytes...) -> Transaction {
        Transaction(conditions: [], then: keys.map { .add(Addition(key: $0, amount: 1)) })
    }

    @Test func `no deleted value returns`() throws {
        let stage = try MergeStage(retention: .milliseconds(500))
        for key in ["a", "x", "y", "z"] as [Bytes] { try stage.put(key, "old") }
        try stage.write(.deleteRange(from: "k", to: "p"))
        try stage.split()
        try stage.write(.delete(key: "x", condition: .none), .deleteRange(from: "z", to: nil))
        stage.cluster.run(for: .seconds(3))
        try stage.merge()
        for isRestarted in [false, true] {
            if isRestarted { stage.restartAfterFlush() }
            let values = (["a", "x", "y", "z"] as [Bytes]).map { stage.value(of: $0) }
            try stage.check(values == ["old", nil, "old", nil], "deleted values stay deleted")
        }
    }

    @Test func `a client with an old directory cannot use the source`() throws {
        let stage = try MergeStage()
        try stage.split()
        let source = stage.tablets[1]
        // The source stays while a replica of the receiver lacks the merge.
        stage.cluster.crash(3)
        try stage.merge()
        try stage.put("z", "new")
        stage.cluster.run(for: .seconds(3))
        let write = stage.cluster.client.write(.put(key: "z", value: "lost", condition: .none))
        for body in [write, .get(key: "z", at: nil)] {
            let isRefused = stage.ask(source, body) == .refusal(Tablet.beingMerged)
            try stage.check(isRefused, "keys have one owner")
        }
        stage.cluster.start(3)
        try stage.awaitRemoval()
    }

    @Test func `a repeated write gets its outcome from the receiver`() throws {
        let stage = try MergeStage()
        try stage.split()
        let single = stage.lone(
            .transaction(Self.adding(to: "y")), issuedAt: try stage.put("b", ""))
        let first = stage.outcome(of: single)
        let (transfer, time) = (Self.adding(to: "a", "z"), try stage.put("b", ""))
        for prepare in try stage.prepares(of: transfer, issuedAt: time) {
            _ = stage.outcome(of: prepare)
        }
        try stage.merge()
        stage.restartAfterFlush()
        try stage.check(first != nil && stage.outcome(of: single) == first, "a write runs once")
        let repeated = stage.outcome(of: stage.lone(.transaction(transfer), issuedAt: time))
        let ending = repeated.map { TransactionRun.ending(of: transfer, answeredBy: $0) }
        guard case .value(let sum?, _) = stage.answer(to: .get(key: "z", at: nil)) else {
            throw BrokenPromise(promise: "the transfer is committed")
        }
        let expected = Outcome.transaction(
            version: sum.version, succeeded: true, results: [.value(sum), .value(sum)])
        try stage.check(sum.bytes == "1" && ending == .committed(expected), "votes are joined")
    }

    @Test func `the source ends its open transaction first`() throws {
        let stage = try MergeStage()
        for key in ["m", "x"] as [Bytes] { try stage.split(at: key) }
        let prepares = try stage.prepares(
            of: Self.adding(to: "n", "z"), issuedAt: try stage.put("b", ""))
        let first = stage.outcome(of: prepares[0])
        try stage.orderMerge()
        _ = stage.cluster.run(within: .milliseconds(500)) { stage.wanted == .sessions }
        guard case .voted = first, case .voted = stage.outcome(of: prepares[1]) else {
            throw BrokenPromise(promise: "both tablets vote")
        }
        try stage.merge()
        let values = [stage.value(of: "n"), stage.value(of: "z")]
        try stage.check(values == ["1", "1"], "a committed transaction stays")
    }

    @Test func `digests from before and after a merge are not compared`() throws {
        let stage = try MergeStage(seed: 4)
        for key in ["m", "x"] as [Bytes] { try stage.split(at: key) }
        let prepares = try stage.prepares(
            of: Self.adding(to: "b", "z"), issuedAt: try stage.put("n", "v"))
        try stage.orderMerge()
        try stage.wait("the copy begins", every: .microseconds(100)) { stage.wanted != nil }
        // This vote stays open, and holds the receiver's closed version, until after the merge.
        guard case .voted = stage.outcome(of: prepares[0]) else {
            throw BrokenPromise(promise: "the receiver votes")
        }
        let replicas = stage.replicas(of: stage.tablets[0].id)
        func digest() throws -> Timestamp {
            try stage.check(stage.ask(stage.tablets[0], .contentDigest) == .done, "it is ordered")
            stage.cluster.run(for: .milliseconds(5))
            try stage.wait("the scans end") {
                !replicas.contains { $0.digests.content.isScanning && $0.problem == nil }
            }
            return replicas[0].digests.content.version
        }
        let before = try digest()
        try stage.merge()
        let machine = replicas[0].machine
        try stage.check(machine.closedVersion(in: machine.bounds) == before, "the vote is open")
        try stage.check(replicas[0].digests.content.version == .zero, "the old digest is gone")
        stage.cluster.observer = nil
        let after = try digest()
        stage.cluster.run(for: .milliseconds(100))
        try stage.check(replicas.allSatisfy { $0.problem == nil }, "equal copies stay whole")
        let closed = machine.closedVersion(in: machine.bounds)
        try stage.check(before < after && after <= closed, "the digest waits for the vote")
    }

    @Test func `the first version after a split leaves a gap for digests`() throws {
        let stage = try MergeStage()
        // Versions that are ahead of the clocks follow each other without gaps.
        let ahead = try stage.put("a", "v").advanced(by: 400 << 16)
        let replicas = stage.replicas(of: MergeStage.receiver)
        for replica in replicas { replica.clock.observe(ahead) }
        let last = try stage.put("a", "w")
        try #require(stage.cluster.direct(.splitTablet(MergeStage.receiver, at: "m")) == nil)
        try stage.wait("the split ends", every: .milliseconds(1)) { stage.tablets.count == 2 }
        try #require(replicas.allSatisfy { $0.machine.lastVersion == last })
        #expect(try stage.put("a", "x") == last.advanced(by: 2))
    }

    @Test func `a transaction that waits for a vanished tablet ends`() throws {
        let stage = try MergeStage()
        for key in ["m", "x"] as [Bytes] { try stage.split(at: key) }
        let prepares = try stage.prepares(
            of: Self.adding(to: "n", "z"), issuedAt: try stage.put("b", ""))
        try stage.orderMerge()
        try stage.wait("the copy ends", every: .microseconds(100)) { stage.wanted == .expiries }
        guard case .voted = stage.outcome(of: prepares[1]) else {
            throw BrokenPromise(promise: "the third tablet votes")
        }
        try stage.check(stage.value(of: "z") == nil, "locks end")
    }

    @Test(arguments: [false, true])
    func `a scan sees the writes from before its start`(isReversed: Bool) throws {
        let stage = try MergeStage()
        try stage.split()
        let keys: [Bytes] = isReversed ? ["z", "y", "b"] : ["a", "b", "y"]
        for key in keys { try stage.put(key, "1") }
        var scan = ScanRequest(from: "", to: nil, limit: 1, isReversed: isReversed)
        var (seen, tablet): ([Bytes], _) = ([], stage.tablets[isReversed ? 1 : 0])
        while case .page(let items, let next, _) = stage.ask(tablet, .scan(scan)) {
            seen += items.map(\.key)
            guard next != nil else { break }
            try stage.merge()
            (scan.page, tablet) = (next, stage.tablets[0])
        }
        try stage.check(seen == keys, "a scan misses no key")
    }

    @Test func `a watch of an idle source continues below the receiver's floor`() throws {
        let stage = try MergeStage(retention: .seconds(8))
        try stage.split()
        let (first, second) = (try stage.put("y", "1"), try stage.put("y", "2"))
        stage.cluster.run(for: .seconds(1))
        try stage.put("a", "1")
        stage.cluster.run(for: .seconds(11))
        let last = try stage.put("y", "3")
        try stage.merge()
        try stage.check(stage.changes(after: second) != nil, "a watch continues")
        stage.restartAfterFlush()
        let change = VersionedChange(.put(key: "y", value: "3"), at: last)
        try stage.check(stage.changes(after: second) == [change], "a restart keeps the seam")
        try stage.check(stage.value(of: "y", at: second) == "2", "an old version is readable")
        try stage.check(stage.changes(after: first) == nil, "lost history is refused")
        try stage.wait("the seam ends") {
            stage.replicas(of: MergeStage.receiver).allSatisfy {
                $0.machine.readFloor(in: KeyInterval(lower: "m")) > last
            }
        }
    }

    /// Merges while n3's replica of `lagging` ignores its leader, and recovers from n3 alone.
    private func recover(lagging: TabletID, after finish: (MergeStage) throws -> Void) throws
        -> (MergeStage, RecoveryPlan)
    {
        let stage = try MergeStage()
        stage.cluster.observer = nil
        try stage.split()
        try stage.check(stage.cluster.direct(.drain(node: "n3")) == nil, "n3 is drained")
        for key in ["a", "z"] as [Bytes] { try stage.put(key, "kept") }
        stage.cluster.run(for: .seconds(2))
        _ = stage.cluster.host(3).node?.tablets.peek(lagging)?.health.quarantine("a test")
        for key in ["b", "y"] as [Bytes] { try stage.put(key, "") }
        try finish(stage)
        let plan = try stage.cluster.recover(from: 3)
        stage.cluster.start(3)
        stage.cluster.run(for: .seconds(8))
        for key in ["a", "z"] as [Bytes] {
            let tablet = stage.tablets.last { $0.lower <= key }
            guard
                case .value(let value, _) = tablet.flatMap({
                    stage.ask($0, .get(key: key, at: nil))
                }),
                value?.bytes == "kept"
            else { throw BrokenPromise(promise: "a recovery keeps old values") }
        }
        return (stage, plan)
    }

    @Test func `a receiver from before the merge gets its source back`() throws {
        let (stage, _) = try recover(lagging: MergeStage.receiver) {
            try $0.merge()
            $0.cluster.run(for: .seconds(2))
        }
        try stage.check(stage.tablets.count == 2, "both tablets serve")
    }

    @Test(arguments: [TabletID.directory, MergeStage.source])
    func `a recovery ignores a source that the receiver has merged`(lagging: TabletID) throws {
        let (stage, plan) = try recover(lagging: lagging) { stage in
            let before = stage.tablets[0].generation
            try stage.orderMerge()
            try stage.wait("the merge is applied", every: .microseconds(100)) {
                stage.replicas(of: MergeStage.receiver).allSatisfy { $0.generation > before }
            }
        }
        #expect(plan.abandoned == [] && !plan.tablets.map(\.tablet).contains(MergeStage.source))
        try stage.awaitRemoval()
    }

    @Test func `a source thaws after a recovery has lost the plan`() throws {
        let (stage, _) = try recover(lagging: .directory) { stage in
            try stage.orderMerge()
            try stage.wait("the freeze", every: .microseconds(100)) { stage.wanted == .sessions }
        }
        try stage.check(stage.tablets.count == 2, "both tablets serve")
    }

    #if PLANTED_FAULTS
        private func findAll() {
            BrokenPromise.find(.mergeKeepsForeignKeys, breaking: "deleted values stay deleted") {
                try `no deleted value returns`()
            }
            for fault in [PlantedFault.frozenTabletServes, .thawedByTimeout] {
                BrokenPromise.find(fault, breaking: "keys have one owner") {
                    try `a client with an old directory cannot use the source`()
                }
            }
            BrokenPromise.find(.mergeForgetsSessions, breaking: "a write runs once") {
                try `a repeated write gets its outcome from the receiver`()
            }
            BrokenPromise.find(.mergeWhileOpen, breaking: "a committed transaction stays") {
                try `the source ends its open transaction first`()
            }
            BrokenPromise.find(.digestPredatesMerge, breaking: "equal copies stay whole") {
                try `digests from before and after a merge are not compared`()
            }
            BrokenPromise.find(.mergedTabletSilent, breaking: "locks end") {
                try `a transaction that waits for a vanished tablet ends`()
            }
            for isReversed in [false, true] {
                BrokenPromise.find(.scanCrossesSeam, breaking: "a scan misses no key") {
                    try `a scan sees the writes from before its start`(isReversed: isReversed)
                }
            }
            BrokenPromise.find(.mergeEndsHistory, breaking: "a watch continues") {
                try `a watch of an idle source continues below the receiver's floor`()
            }
            BrokenPromise.find(.sourceRemovedEarly, breaking: "a recovery keeps old values") {
                try `a receiver from before the merge gets its source back`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                MergeRuleTests().findAll()
            }
            let errors = String(
                decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self)
            #expect(errors == "")
        }
    #endif
}
