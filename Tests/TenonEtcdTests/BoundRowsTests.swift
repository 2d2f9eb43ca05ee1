import TenonCore
import TenonWire
import Testing

@testable import TenonEtcd

/// A tenure reads only the history in which it began (Rule B10).
struct BoundRowsTests {
    /// Rows whose only key is the name of the history that has answered.
    private final class Client: FollowingRows {
        /// The present history, and the one that follows the next answer.
        let state: Locked<(present: Bytes, next: Bytes)>

        init(in present: Bytes, then next: Bytes? = nil) {
            state = Locked((present, next ?? present))
        }

        var history: Bytes { state.withLock { $0.present } }

        func origin() -> Bytes { history }
        func write(_: [Operation], if _: [KeyCondition]) -> Timestamp? { nil }

        func read(_: [Bytes], at _: Timestamp?) -> (values: [StoredValue?], version: Timestamp) {
            ([nil], .zero)
        }

        func scan(from _: Bytes, to _: Bytes, limit _: Int, at _: Timestamp?) -> RowPage {
            state.withLock { RowPage(rows: [(exchange(&$0.present, with: $0.next), "")]) }
        }
    }

    private func answer(of rows: some RowStore) async throws -> Bytes {
        try await rows.scan(from: "", to: "z", limit: 1, at: Timestamp(1)).rows[0].key
    }

    @Test(arguments: ["old", "new"] as [Bytes])
    func `a second client that lags leaves the read to the first`(next: Bytes) async throws {
        let rows = BoundRows(Client(in: "new")).reading(through: Client(in: "old", then: next))
        #expect(try await answer(of: rows) == "new")
    }

    @Test func `the reads of a tenure end when its clients have left`() async {
        let client = Client(in: "old")
        let rows = BoundRows(client).reading(through: Client(in: "new"))
        client.state.withLock { $0 = ("new", "new") }
        await #expect(throws: KeyspaceProblem.replaced) { try await answer(of: rows) }
        await #expect(throws: KeyspaceProblem.replaced) { try await rows.read(["a"], at: .zero) }
    }
}
