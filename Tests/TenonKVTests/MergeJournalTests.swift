import TenonCore
import Testing

@testable import TenonKV

@Suite struct MergeJournalTests {
    @Test func `a journal ends above 2 MiB, and then answers for no version`() {
        var journal = MergeJournal()
        journal.keep(after: .zero, last: Timestamp(1))
        let overhead = VersionedChange(.put(key: "a", value: ""), at: .zero).byteCount
        let value = Bytes([UInt8](repeating: 0, count: (1 << 20) - overhead))
        for version: UInt64 in 2...3 {
            journal.note(VersionedChange(.put(key: "a", value: value), at: Timestamp(version)))
        }
        #expect(journal.changes(after: Timestamp(1), through: Timestamp(3))?.changes.count == 2)
        journal.note(VersionedChange(.delete(key: "a"), at: Timestamp(4)))
        #expect(!journal.isOn)
        #expect(journal.changes(after: Timestamp(3), through: Timestamp(4)) == nil)
    }
}
