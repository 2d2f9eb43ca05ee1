import TenonCore
import TenonKV
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// Clients from before logic version 5 at the borders of tablets (Rule M8). `MergeStage.ask` has
/// their hello, and `MergeStage.answer` has the hello of this library.
struct OldReaderTests {
    private let toBorder = RequestBody.scan(ScanRequest(from: "", to: "m", limit: 9))

    private func checkBan(_ stage: MergeStage) throws {
        var reason = ""
        do { try stage.merge() } catch let error as BrokenPromise { reason = error.promise }
        try stage.check(reason.contains("before logic version 5"), "the border stays")
        try stage.put("z", "served")
    }

    @Test(arguments: [false, true])
    func `a border stays for an old scan, also after restarts`(isReversed: Bool) throws {
        let stage = try MergeStage()
        try stage.split()
        try stage.put("z", "1")
        let reversed = RequestBody.scan(ScanRequest(from: "m", to: nil, limit: 9, isReversed: true))
        _ = stage.ask(stage.tablets[isReversed ? 1 : 0], isReversed ? reversed : toBorder)
        for node in 1...3 {
            stage.cluster.crash(node)
            stage.cluster.start(node)
            stage.cluster.run(for: .seconds(2))
        }
        try checkBan(stage)
    }

    @Test func `an old scan waits for a merge that is under way, and cancels it`() throws {
        let stage = try MergeStage()
        try stage.split()
        try stage.orderMerge()
        try stage.wait("the copy begins", every: .microseconds(100)) { stage.wanted == .values }
        #expect(stage.ask(stage.tablets[0], toBorder) == .refusal(Tablet.beingMerged))
        try checkBan(stage)
    }

    @Test func `new clients and old scans inside a tablet allow a merge`() throws {
        let stage = try MergeStage()
        try stage.split()
        #expect(stage.answer(to: toBorder) != nil)
        #expect(stage.ask(stage.tablets[0], .scan(ScanRequest(from: "", to: "f", limit: 9))) != nil)
        try stage.merge()
    }

    @Test func `a ban lasts while its client is connected, and ten minutes longer`() {
        var (own, other, now) = (OldReaders(), OldReaders(), Instant.zero)
        own.note(ConnectionID(1), in: .default, now: now)
        for minute in 1...45 {
            now = now + .seconds(60)
            for ban in own.renew(now: now, isOpen: { _ in minute < 30 }) {
                other.heard(ban, now: now)
            }
            for ban in other.bans(now: now) { own.heard(ban, now: now) }
            for node in [own, other] {
                #expect(node.bansMerges(in: .default, now: now) == (minute < 40))
                #expect(!node.bansMerges(in: KeyspaceID(77), now: now))
            }
        }
    }

    #if PLANTED_FAULTS
        @Test func `the scenario finds its planted fault`() async {
            await #expect(processExitsWith: .success) {
                BrokenPromise.find(.oldReadersIgnored, breaking: "the border stays") {
                    try OldReaderTests()
                        .`a border stays for an old scan, also after restarts`(isReversed: false)
                }
            }
        }
    #endif
}
