import TenonClient
import TenonCore

/// Reads records that never change, many at a time or as a range. Each record must have its
/// original value, whichever node answers and whichever faults have happened.
struct RecordQueries: BusinessLoad {
    let scenario = BusinessScenario.queries
    let journal = BusinessJournal([])
    let store: any BusinessStore
    let homes: [String]

    private static let records: UInt64 = 2_000
    private static let keysOfRead = 50
    private static let pageLimit = 100

    func prepare() async throws(TenonError) {
        for home in homes {
            try await store.fill(
                (0..<Self.records).map { (Self.key($0, of: home), Self.record($0, of: home)) })
        }
    }

    func step(_ random: inout SeededGenerator) async throws(TenonError) {
        let home = homes[Int(random.below(UInt64(homes.count)))]
        let first = random.below(RecordQueries.records - UInt64(RecordQueries.pageLimit))
        if random.below(2) == 0 {
            try await read((0..<Self.keysOfRead).map { _ in random.below(Self.records) }, of: home)
        } else {
            let range = ScanRange(
                from: RecordQueries.key(first, of: home), to: Bytes(home).prefixSuccessor)
            let page = try await store.page(
                of: range, limit: RecordQueries.pageLimit, after: nil)
            journal.check(
                page.items.count == RecordQueries.pageLimit,
                "a page of \(page.items.count) records of \(home)")
            for (number, item) in zip(first..., page.items) {
                check(number, of: home, item.value)
            }
        }
    }

    func settle() async throws(TenonError) {
        for home in homes { try await read(Array(0..<Self.records), of: home) }
    }

    private func read(_ numbers: [UInt64], of home: String) async throws(TenonError) {
        let values = try await store.values(of: numbers.map { Self.key($0, of: home) }, at: nil)
        for (number, value) in zip(numbers, values) { check(number, of: home, value) }
    }

    private func check(_ number: UInt64, of home: String, _ value: StoredValue?) {
        journal.check(
            value?.bytes == RecordQueries.record(number, of: home),
            "record \(number) of \(home) is missing or another")
    }

    private static func key(_ number: UInt64, of home: String) -> Bytes {
        Bytes(home + String(100_000 + number))
    }

    private static func record(_ number: UInt64, of home: String) -> Bytes {
        Bytes("\(home)record \(number), as it was opened")
    }
}
