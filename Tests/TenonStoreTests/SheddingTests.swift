import TenonCore
import TenonSimulator
import TenonStore
import Testing

/// Before a merge, a store drops all data behind its tablet's end (Rule M1).
@Suite struct SheddingTests {
    private let store: Store

    init() throws { store = try StoreRig(SimulatedDisk(seed: 1)).store }

    @Test func `a key in memory from the border on needs a flush`() {
        store.put(.user("l"), "own", at: Timestamp(1))
        #expect(store.shed(from: "m") == .done)
        store.put(.user("m"), "foreign", at: Timestamp(2))
        #expect(store.shed(from: "m") == .needsFlush)
        store.freezeMemtable(flush: FlushRecord(index: LogIndex(1), term: Term(1), payload: ""))
        #expect(store.shed(from: "m") == .needsFlush)
    }

    @Test func `a range deletion in memory that crosses the border needs a flush`() {
        store.deleteRange(from: .user("a"), to: .user("m"), at: Timestamp(1))
        #expect(store.shed(from: "m") == .done)
        store.deleteRange(from: .user("a"), to: .user("m\0"), at: Timestamp(2))
        #expect(store.shed(from: "m") == .needsFlush)
    }
}
