import TenonCore

/// The workers of a closed loop, each of which waits for its answers.
enum Workers {
    /// Runs `work` for each worker number at the same time, and returns all items in any order.
    static func collect<Item: Sendable>(
        from count: Int, _ work: @escaping @Sendable (Int) async throws -> [Item]
    ) async throws -> [Item] {
        try await withThrowingTaskGroup(of: [Item].self) { group in
            for worker in 0..<count { group.addTask { try await work(worker) } }
            return try await group.reduce(into: []) { $0 += $1 }
        }
    }
}

extension SeededGenerator {
    /// Returns a value that does not compress, with 8 bytes for each word.
    mutating func value(words: Int) -> Bytes {
        var writer = ByteWriter(capacity: 8 * words)
        for _ in 0..<words { writer.uint64(next()) }
        return Bytes(writer.take())
    }
}
