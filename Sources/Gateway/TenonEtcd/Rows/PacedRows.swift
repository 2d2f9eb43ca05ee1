import TenonCore
import TenonWire

/// Limits the large reads that are under way, so that a commit waits behind only a few at the node.
actor PacedRows: RowStore {
    /// The most rows of a read that never waits.
    private static let fewRows = 16

    private let rows: any RowStore
    private var freeTurns = 4
    /// The number of side reads bounds this queue.
    private var waiting: [CheckedContinuation<Void, Never>] = []

    init(_ rows: any RowStore) { self.rows = rows }

    func origin() async throws -> Bytes { try await rows.origin() }

    func read(_ keys: [Bytes], at version: Timestamp?) async throws
        -> (values: [StoredValue?], version: Timestamp)
    {
        guard keys.count > Self.fewRows else { return try await rows.read(keys, at: version) }
        await takeTurn()
        defer { passTurn() }
        return try await rows.read(keys, at: version)
    }

    func scan(from: Bytes, to: Bytes, limit: Int, at version: Timestamp?) async throws -> RowPage {
        await takeTurn()
        defer { passTurn() }
        return try await rows.scan(from: from, to: to, limit: limit, at: version)
    }

    func write(_ steps: [Operation], if conditions: [KeyCondition]) async throws -> Timestamp? {
        try await rows.write(steps, if: conditions)
    }

    private func takeTurn() async {
        guard freeTurns == 0 else { return freeTurns -= 1 }
        await withCheckedContinuation { waiting.append($0) }
    }

    private func passTurn() {
        if waiting.isEmpty { freeTurns += 1 } else { waiting.removeFirst().resume() }
    }
}
