import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonRecovery
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonKV
@testable import TenonNode
@testable import TenonReplica

/// Lifetimes, backups and recovery plans across merges (Rules M8, S12, M6).
@Suite(.needs(.optimisedEngine)) struct MergeLifetimeTests {
    private static func expiring(_ key: Bytes) -> Operation {
        .putExpiring(key: key, value: "1", lifetime: .seconds(600))
    }

    @Test func `the work of a frozen source does not grow with its data`() throws {
        let work = try [100, 1_000].map { count in
            let stage = try MergeStage(memtableBytes: 1 << 20)
            try stage.split()
            try stage.write(all: (0..<count).map { Self.expiring(Bytes("n\($0)")) })
            var counts: [Int] {
                [
                    stage.replicas(of: MergeStage.source).reduce(0) { $0 + $1.store.scanSteps },
                    stage.replicas(of: MergeStage.receiver)
                        .map { Int($0.machine.appliedIndex.rawValue) }.max() ?? 0,
                ]
            }
            try stage.orderMerge()
            try stage.reach(.lastChanges)
            let before = counts
            try stage.reach(.sessions)
            let work = zip(counts, before).map { $0 - $1 }
            try stage.merge()
            try stage.check(stage.lifetimes().count == count, "all lifetimes arrive")
            return work
        }
        guard work[0] == work[1] else { throw BrokenPromise(promise: "the pause is constant") }
    }

    @Test func `values that are written during a merge keep their lifetimes`() throws {
        let stage = try MergeStage()
        try stage.split()
        try stage.write(all: (0..<100).map { Self.expiring(Bytes("n\($0)")) })
        try stage.orderMerge()
        var count = 0
        while stage.tablets.count > 1, count < 300 {
            try stage.write(
                Self.expiring("renewed"), Self.expiring(Bytes("o\(count)")),
                .delete(key: Bytes("n\(count)"), condition: .none))
            count += 1
        }
        try stage.check(count > 2 && stage.tablets.count == 1, "the merge ends under writes")
        try stage.check(stage.lifetimes().count == 100 + 2 * count, "all lifetimes arrive")
        for key in ["renewed"] + (0..<count).map({ Bytes("o\($0)") }) {
            try stage.check(stage.expires(key), "the values expire")
        }
    }

    @Test func `repeated splits and merges add no rows for past lifetimes`() throws {
        let stage = try MergeStage()
        let keys = (0..<10).map { Bytes("n\($0)") }
        for _ in 0..<3 { try stage.write(all: keys.map(Self.expiring)) }
        try stage.write(all: keys.map { .delete(key: $0, condition: .none) })
        let now = try stage.put("z", "")
        let request = BackupRequest(.expiries, of: .everything, after: .zero, through: now)
        let before = try stage.items(request)
        for _ in 0..<4 {
            try stage.split()
            try stage.merge(stage.tablets[1].id)
            try stage.awaitRemoval()
            let rows = try stage.items(request)
            try stage.check(before.count == 30 && Set(rows) == Set(before), "the history stays")
            try stage.check(rows.count <= 2 * before.count, "rows do not grow")
        }
    }

    @Test func `the size of a source includes its lifetimes`() throws {
        let stage = try MergeStage()
        try stage.split()
        try stage.write(all: (0..<100).map { Self.expiring(Bytes("n\($0)")) })
        stage.restartAfterFlush()
        let source = stage.replicas(of: MergeStage.source)[0]
        let (side, keys) = (
            Participant(tablet: source.id, generation: .first), source.machine.bounds
        )
        var plan = TabletMerge(number: .zero, receiver: side, source: side, keys: keys)
        #expect(source.isSmallEnough(for: plan))
        plan.bytesMax = UInt64(2 * source.store.bytes(of: keys))
        #expect(!source.isSmallEnough(for: plan))
    }

    /// The client keeps its position and widens its keys, as the released agents do.
    @Test(arguments: [BackupRequest.Subject.expiries, .rangeDeletions])
    func `a backup misses nothing if a merge comes between two pages`(
        subject: BackupRequest.Subject
    ) throws {
        let stage = try MergeStage(memtableBytes: 1 << 20)
        try stage.split()
        func step(_ name: String) -> Operation {
            let key = name + String(repeating: "-", count: 1_000)
            return subject == .expiries
                ? Self.expiring(Bytes(key)) : .deleteRange(from: Bytes(key), to: Bytes(key + "z"))
        }
        try stage.write(step("n"))
        stage.cluster.run(for: .seconds(1))
        for group in 0..<40 { try stage.write(all: (0..<4).map { step("a\(group)/\($0)") }) }
        var request = BackupRequest(
            subject, of: stage.tablets[0].keys, after: .zero, through: try stage.put("b", ""))
        let first = try stage.page(request)
        try stage.check(first.position != nil, "the walk has several pages")
        try stage.merge()
        (request.keys, request.position) = (.everything, first.position)
        try stage.check(Set(first.items + stage.items(request)).count == 161, "a backup is whole")
    }

    @Test func `a restart during an adoption makes no value permanent`() throws {
        let stage = try MergeStage()
        func delayAdoption(by span: TimeSpan) {
            for replica in stage.replicas(of: MergeStage.receiver) {
                replica.expiry.reviewNotBefore = stage.cluster.now + span
            }
        }
        delayAdoption(by: .seconds(100))
        // The log of a migrated cluster has entries of version 3, which record no TTL row.
        let replicas = stage.replicas(of: MergeStage.receiver)
        for replica in replicas {
            replica.settings.clusterVersion = .backups
            replica.machine.logic = .backups
        }
        try stage.write(Self.expiring("n"))
        try stage.check(replicas.contains { $0.machine.expiries.isAdopting }, "the entry is old")
        for replica in replicas { replica.settings.clusterVersion = .newest }
        try stage.put("a", "")
        stage.restartAfterFlush()
        delayAdoption(by: .seconds(6))
        var addition = Addition(key: "n", amount: 1)
        addition.keepsLifetime = true
        try stage.write(.add(addition))
        try stage.check(stage.value(of: "n") == "2" && stage.expires("n"), "the sum expires")
    }

    @Test(arguments: [false, true])
    func `a recovery calls no transaction of a merged tablet torn`(isRemoved: Bool) throws {
        let stage = try MergeStage()
        stage.cluster.observer = nil
        try stage.split()
        let both = Transaction(conditions: [], then: [Self.expiring("a"), Self.expiring("z")])
        for prepare in try stage.prepares(of: both, issuedAt: try stage.put("b", "")) {
            _ = stage.outcome(of: prepare)
        }
        try stage.check(stage.value(of: "z") == "1", "the transaction commits")
        if !isRemoved { stage.cluster.crash(1) }
        try stage.merge()
        if isRemoved { try stage.awaitRemoval() }
        stage.cluster.run(for: .seconds(1))
        try stage.check(stage.cluster.recover(from: 3).torn.isEmpty, "nothing is torn")
    }

    #if PLANTED_FAULTS
        private func findAll() {
            BrokenPromise.find(.frozenSourceSearches, breaking: "the pause is constant") {
                try `the work of a frozen source does not grow with its data`()
            }
            BrokenPromise.find(.mergeMissesLateLifetimes, breaking: "all lifetimes arrive") {
                try `values that are written during a merge keep their lifetimes`()
            }
            BrokenPromise.find(.mergeRenewsPastLifetimes, breaking: "rows do not grow") {
                try `repeated splits and merges add no rows for past lifetimes`()
            }
            for kind in [BackupRequest.Subject.expiries, .rangeDeletions] {
                BrokenPromise.find(.backupKeepsPosition, breaking: "a backup is whole") {
                    try `a backup misses nothing if a merge comes between two pages`(subject: kind)
                }
            }
            BrokenPromise.find(.restartEndsAdoption, breaking: "the sum expires") {
                try `a restart during an adoption makes no value permanent`()
            }
            for isGone in [false, true] {
                BrokenPromise.find(.mergedTabletCountsAsLost, breaking: "nothing is torn") {
                    try `a recovery calls no transaction of a merged tablet torn`(isRemoved: isGone)
                }
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                MergeLifetimeTests().findAll()
            }
            let errors = String(
                decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self)
            #expect(errors == "")
        }
    #endif
}

extension MergeStage {
    fileprivate func reach(_ next: MergePosition.Stage) throws {
        try wait("\(next) comes", every: .microseconds(50)) { wanted == next }
    }

    fileprivate func expires(_ key: Bytes) throws -> Bool {
        guard case .document(let bytes) = answer(to: .lifetime(key: key)) else { return false }
        return try LifetimeAnswer(decoding: bytes).remainingMilliseconds != nil
    }
}
