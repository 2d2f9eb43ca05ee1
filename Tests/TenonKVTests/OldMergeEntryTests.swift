import TenonCore
import TenonStore
import Testing

@testable import TenonKV

/// The stored pages of a merge under cluster version 4, which bring all TTLs after the values.
@Suite struct OldMergeEntryTests {
    @Test func `the expiry of a copied value stays, and that of a replaced value does not`() throws
    {
        let tablet = try TabletHarness(bounds: KeyInterval(lower: "", upper: "m"))
        tablet.logic = .ttlRows
        try tablet.apply(.put("a", "1"))
        let written = tablet.state.lastVersion
        let due = Timestamp(written.wallTime.later(by: .seconds(60)))
        let plan = TabletMerge(
            number: Timestamp(1),
            receiver: Participant(tablet: TabletHarness.tablet, generation: .first),
            source: Participant(tablet: TabletID(9), generation: .first),
            keys: KeyInterval(lower: "m", upper: nil))
        func apply(_ action: MergeStep.Action) throws {
            var batch = CommandBatchBuilder(clusterVersion: tablet.logic)
            batch.append(MergeStep(action, of: plan).command)
            try tablet.apply(payload: batch.finish(base: tablet.nextVersion))
        }
        func copy(_ items: BackupItem..., before stage: MergePosition.Stage) throws {
            let next = MergePosition(stage: stage)
            try apply(.page(MergePage(content: .items(items), version: written, next: next)))
        }
        func storedDue(of key: Bytes) throws -> Timestamp? {
            let blocks = PinnedBlocks()
            return try TabletHarness.load(blocks) { tablet.state.getWithDue(key, blocks: blocks) }
                .get().due
        }

        try apply(.open)
        try copy(
            BackupItem("n", at: written, .put("1")), BackupItem("o", at: written, .put("2")),
            before: .expiries)
        try copy(
            BackupItem("n", at: written, .expiry(due: due)),
            BackupItem("o", at: Timestamp(written.rawValue - 1), .expiry(due: due)),
            before: .sessions)
        let end = MergePage.Content.end(SessionCopy(tablet.state.sessions), rulesFloor: .zero)
        try apply(.page(MergePage(content: end, version: written)))

        #expect(tablet.state.bounds == .everything)
        #expect(try tablet.value("n") == "1" && tablet.value("o") == "2")
        #expect(try storedDue(of: "n") == due)
        #expect(try storedDue(of: "o") == nil)
    }
}
