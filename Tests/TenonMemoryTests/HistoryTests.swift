import TenonCore
import TenonMemory
import Testing

@Suite(.serialized) struct HistoryTests {
    @Test func `a history has all values, unless the call has a limit`() async throws {
        try await withMemoryTenon { tenon in
            let keys = tenon.keyspace("default")
            let count = Keyspace.pageLimit + 1
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<count { group.addTask { try await keys.add(1, to: "a") } }
            }
            #expect(
                try await keys.history(of: "a").map(\.bytes) == (1...count).map { Bytes("\($0)") })
            #expect(try await keys.history(of: "a", limit: 1).map(\.bytes) == [Bytes("\(count)")])
        }
    }
}
