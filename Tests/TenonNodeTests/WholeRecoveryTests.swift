import TenonCore
import TenonDirectory
import TenonKV
import TenonRecovery
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

/// A recovery keeps transactions over tablets whole, or asks for the operator's consent (Rule C10).
@Suite(.needs(.optimisedEngine)) struct WholeRecoveryTests {
    @Test(arguments: UInt64(1)...8)
    func `a recovery under transfers keeps the sum`(seed: UInt64) throws {
        let bank = try RecoveryBank(seed: seed, nodes: seed.isMultiple(of: 2) ? 5 : 3)
        let plan = try bank.loseMajorityUnderTransfers()
        #expect(plan.tablets.contains { $0.isCut })
        try bank.expectWhole(after: plan)
    }

    @Test func `recoveries under transfers also finish commits`() throws {
        let finishing = try (UInt64(1)...8).first { seed in
            let bank = try RecoveryBank(seed: seed)
            let plan = try bank.loseMajorityUnderTransfers()
            guard plan.tablets.contains(where: { $0.finishedCount > 0 }) else { return false }
            try bank.expectWhole(after: plan)
            return true
        }
        #expect(finishing != nil)
    }

    @Test(arguments: UInt64(0)..<4)
    func `any recovery keeps the sum unless it needs consent`(series: UInt64) throws {
        let seeds = series * 12 + 1...series * 12 + 12
        let whole = try seeds.count { seed in
            let bank = try RecoveryBank(
                seed: seed, nodes: seed.isMultiple(of: 2) ? 5 : 3, retainsLog: seed % 8 < 4,
                isEncrypted: seed.isMultiple(of: 3))
            return try bank.recoversWithoutConsent(after: bank.loseMajorityUnderChanges())
        }
        #expect(whole >= seeds.count / 2)
    }

    @Test func `a node with copies and without a report needs consent`() throws {
        let bank = try RecoveryBank(nodes: 5)
        let reports = try bank.reports(of: [1, 2])
        try bank.plan(reports).requireAllCopies(in: reports)
        let plan = try bank.plan([reports[0]])
        let error = #expect(throws: RecoveryError.self) {
            try plan.requireAllCopies(in: [reports[0]], without: ["n3"])
        }
        #expect(error?.description.contains("--without n2") == true)
        try plan.requireAllCopies(in: [reports[0]], without: ["n2"])
    }

    @Test func `a flushed commit whose other part is lost needs consent`() throws {
        let bank = try RecoveryBank()
        let survivor = try bank.tearTransfer()
        bank.flush(on: survivor)
        let reports = try bank.reports(of: [survivor])
        let plan = try bank.plan(reports)
        #expect(plan.torn.map(\.losing) == [[bank.tablet(0)]])
        #expect(!plan.tablets.contains { $0.isCut })
        let error = #expect(throws: RecoveryError.self) {
            try plan.requireWholeTransactions(KeyspaceNames(reports), accepting: ["other"])
        }
        #expect(error?.description.contains("--accept-torn default") == true)
        try plan.requireWholeTransactions(KeyspaceNames(reports), accepting: ["default"])
    }

    @Test(arguments: [false, true])
    func `an accepted keyspace keeps all its entries`(isAccepted: Bool) throws {
        let bank = try RecoveryBank()
        let reports = try bank.reports(of: [bank.tearTransfer()])
        let plan = try bank.plan(reports, accepting: isAccepted ? ["default"] : [])
        // The later transfer follows the torn one in the second tablet, so its other part goes too.
        let cut = isAccepted ? [] : [1, 2].map(bank.tablet)
        #expect(plan.tablets.filter(\.isCut).map(\.tablet) == cut)
        #expect(bank.tornKeyspaces(plan, reports) == (isAccepted ? ["default"] : []))
        try bank.apply(plan)
        #expect((try bank.sum() == 0) == !isAccepted)
    }

    @Test func `a torn transaction that no survivor remembers needs consent`() throws {
        let bank = try RecoveryBank(retainsLog: false)
        let survivor = 1
        let before = try bank.reports(of: [survivor])[0]
        bank.cluster.startAll()
        try #require(bank.cluster.awaitLeaders())
        bank.transfer(from: 0, to: 1)
        bank.cluster.run(for: .seconds(3))
        bank.flush(on: survivor)
        var reports = try bank.reports(of: [survivor])
        let place = try #require(reports[0].tablets.firstIndex { $0.tablet == bank.tablet(0) })
        reports[0].tablets[place] = try #require(before.tablet(bank.tablet(0)))
        let plan = try bank.plan(reports)
        #expect(plan.torn == [] && plan.unchecked == [bank.tablet(1)])
    }

    @Test(arguments: [ClusterVersion.newest, .pagedTables])
    func `trimmed logs and idle tablets need consent only below logic version 7`(
        logic: ClusterVersion
    ) throws {
        let bank = try RecoveryBank(retainsLog: false, logic: logic)
        bank.transfer(from: 0, to: 2)
        bank.cluster.run(for: .seconds(5))
        bank.transfer(from: 0, to: 1)
        bank.cluster.run(for: .seconds(3))
        bank.flush(on: 1)
        let reports = try bank.reports(of: [1])
        #expect(reports[0].tablet(bank.tablet(0))?.transactions.commits == [])
        let torn = bank.tornKeyspaces(try bank.plan(reports), reports)
        #expect(torn == (logic == .newest ? [] : ["default"]))
    }

    @Test(arguments: [1, 3])
    func `a tablet without a copy needs consent unless it is the whole keyspace`(count: Int) throws
    {
        let bank = try RecoveryBank(tablets: count)
        var reports = try bank.reports(of: [1])
        reports[0].tablets.removeAll { $0.tablet == InitialDirectory.firstTablet }
        let plan = try bank.plan(reports, abandoning: [InitialDirectory.firstTablet])
        #expect(bank.tornKeyspaces(plan, reports) == (count == 1 ? [] : ["default"]))
    }

    @Test func `the oldest of too many partners raise the floor`() throws {
        var forgotten = ForgottenCommits()
        let numbers = (1...1_000).map { UInt64($0 * 7 % 1_001) }
        for number in numbers { forgotten.note(Timestamp(number), with: TabletID(number)) }
        #expect(forgotten.partners.count <= 256 && forgotten.floor < Timestamp(900))
        let kept = forgotten.partners.map(\.tablet.rawValue)
        #expect(numbers.allSatisfy { kept.contains($0) || Timestamp($0) <= forgotten.floor })
        var writer = ByteWriter()
        forgotten.encode(to: &writer)
        var reader = ByteReader(writer.take())
        #expect(try ForgottenCommits(from: &reader) == forgotten)
    }

    @Test func `the lost nodes end when they meet a survivor`() throws {
        let cluster = try RecoveryBank().cluster
        try cluster.recover(from: 1)
        cluster.start(1)
        for node in [2, 3] { cluster.start(node) }
        let areGone = cluster.run(within: .seconds(5), every: .milliseconds(5)) {
            [2, 3].allSatisfy {
                cluster.host($0).endReason?.contains("a recovery went on without this node") == true
            }
        }
        guard areGone else { throw BrokenPromise(promise: "the lost nodes end") }
    }

    #if PLANTED_FAULTS
        @Test func `the sum finds a recovery that overlooks torn transactions`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.recoveryTearsTransactions, breaking: "the sum stays") {
                    let bank = try RecoveryBank()
                    let reports = try bank.reports(of: [bank.tearTransfer()])
                    try bank.expectWhole(after: bank.plan(reports))
                }
            }
        }

        @Test func `the return of the lost nodes finds a missing fence`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.epochFenceOff, breaking: "the lost nodes end") {
                    try WholeRecoveryTests().`the lost nodes end when they meet a survivor`()
                }
            }
        }
    #endif
}
