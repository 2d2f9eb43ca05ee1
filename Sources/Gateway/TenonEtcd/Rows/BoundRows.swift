import TenonCore
import TenonWire

/// The rows of one history, for one tenure.
///
/// After a forced promotion, each client of a gateway leaves the old primary in its own time. Both
/// clusters would answer a read at the tenure's version, with different rows (Rule B10).
struct BoundRows<Rows: FollowingRows>: RowStore {
    private let main: Rows
    /// The rows that a read tries, in this order.
    private var sources: [Rows]
    private let history: Rows.History

    /// Binds rows to the history of their last answer.
    init(_ rows: Rows) {
        main = rows
        sources = [rows]
        history = rows.history
    }

    /// Returns the same rows, whose reads prefer another client.
    func reading(through other: Rows) -> BoundRows {
        var rows = self
        rows.sources = [other, main]
        return rows
    }

    func origin() async throws -> Bytes { try await main.origin() }

    func read(_ keys: [Bytes], at version: Timestamp?) async throws
        -> (values: [StoredValue?], version: Timestamp)
    {
        try await withinHistory { try await $0.read(keys, at: version) }
    }

    func scan(from: Bytes, to: Bytes, limit: Int, at version: Timestamp?) async throws -> RowPage {
        try await withinHistory { try await $0.scan(from: from, to: to, limit: limit, at: version) }
    }

    /// The conditions of a tenure's writes hold in no other history.
    func write(_ steps: [Operation], if conditions: [KeyCondition]) async throws -> Timestamp? {
        try await main.write(steps, if: conditions)
    }

    private func withinHistory<Value>(_ read: (Rows) async throws -> Value) async throws
        -> Value
    {
        for source in sources {
            // A client that comes from another history may have sent the read there.
            let before = source.history
            let value = try await read(source)
            if before == history, source.history == history { return value }
        }
        throw KeyspaceProblem.replaced
    }
}
