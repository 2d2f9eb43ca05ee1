import TenonCore
import TenonMemory
import TenonWire
import Testing

/// Reads of several keys see one instant (Rule S16). Each account has its own tablet.
@Suite(.serialized) struct InstantTests {
    enum Reader: CaseIterable {
        case scan, reversedScan, staleScan, getMany, staleGetMany, page, reversedPage, snapshot
    }

    private static let accounts = ["a", "g", "n", "u"]
    private static let borders = ["f", "m", "t"]

    private func balances(by reader: Reader, in keys: Keyspace) async throws -> [StoredValue?] {
        let isReversed = reader == .reversedScan || reader == .reversedPage
        let staleness: Staleness = reader == .staleScan || reader == .staleGetMany ? .any : .none
        let all = ScanRange(isReversed: isReversed)
        switch reader {
        case .scan, .reversedScan, .staleScan:
            return try await keys.scan(all, staleness: staleness).reduce([]) { $0 + [$1.value] }
        case .getMany, .staleGetMany:
            return try await keys.getMany(Self.accounts, staleness: staleness)
        case .page, .reversedPage: return try await keys.page(all, limit: 9).items.map(\.value)
        case .snapshot: return try await keys.snapshot { try await $0.getMany(Self.accounts) }
        }
    }

    /// Runs `read` again and again, until each writer has run for all its rounds.
    private func race(
        writers: Int, _ write: @escaping @Sendable (_ round: Int) async throws -> Void,
        against read: () async throws -> Void
    ) async throws {
        let running = Locked(writers)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for writer in 0..<writers {
                group.addTask {
                    defer { running.withLock { $0 -= 1 } }
                    for round in 0..<24 { try await write(writer + round) }
                }
            }
            repeat { try await read() } while running.withLock { $0 > 0 }
            try await group.waitForAll()
        }
    }

    @Test(arguments: Reader.allCases)
    func `no read adds up half a transfer`(reader: Reader) async throws {
        try await withMemoryTenon(splitAt: Self.borders) { tenon in
            let keys = tenon.keyspace("default")
            try await keys.apply(then: Self.accounts.map { .put($0, "100") })
            _ = try await keys.getMany(Self.accounts)
            try await race(writers: 2) { round in
                let (from, to) = (Self.accounts[round % 4], Self.accounts[(round + 1) % 4])
                try await keys.apply(then: [.add(-7, to: from), .add(7, to: to)])
            } against: {
                let found = try await balances(by: reader, in: keys)
                #expect(try found.reduce(0) { try $0 + ($1?.decoded(as: Int.self) ?? 0) } == 400)
            }
        }
    }

    @Test(arguments: [false, true])
    func `a page finds a key that moves between tablets`(isReversed: Bool) async throws {
        try await withMemoryTenon(splitAt: Self.borders) { tenon in
            let keys = tenon.keyspace("default")
            try await keys.put("a", "parcel")
            try await race(writers: 1) { round in
                let (from, to) = (Self.accounts[round % 4], Self.accounts[(round + 1) % 4])
                try await keys.apply(then: [.delete(from), .put(to, "parcel")])
            } against: {
                let range = ScanRange(isReversed: isReversed)
                let first = try await keys.firstItems(of: range, limit: 1)
                #expect(first.items.count == 1)
            }
        }
    }

    /// Scans in pages of one key, and runs `between` after each. Each token travels as bytes.
    private func values(
        of keys: Keyspace, isReversed: Bool = false, between: (Int) async throws -> Void
    ) async throws -> [String?] {
        var (found, token) = ([String?](), ScanToken?.none)
        repeat {
            let page = try await keys.scanPage(
                ScanRange(isReversed: isReversed), limit: 1, page: token)
            found += page.items.map(\.value.text)
            token = try page.next.map { try ScanToken(bytes: $0.bytes) }
            if !page.items.isEmpty { try await between(found.count) }
        } while token != nil
        return found
    }

    /// Splits the tablet of `key` there, or merges the border at `key` away.
    private func toggleBorder(at key: Bytes, of tenon: TenonClient) async throws {
        func holder() async throws -> TabletDescriptor {
            let directory = try await tenon.describe()
            let keyspace = try #require(directory.keyspace(named: "default"))
            return try #require(directory.tablet(of: keyspace.id, holding: key))
        }
        let tablet = try await holder()
        let wasBorder = tablet.lower == key
        try await tenon.direct(
            wasBorder ? .mergeTablet(tablet.id) : .splitTablet(tablet.id, at: key))
        while try await (holder().lower == key) == wasBorder { await Task.yield() }
    }

    @Test(arguments: [[], borders], [false, true])
    func `a scan keeps its instant while its tablets split and merge`(
        borders: [String], isReversed: Bool
    ) async throws {
        try await withMemoryTenon(splitAt: borders) { tenon in
            let keys = tenon.keyspace("default")
            for account in Self.accounts { try await keys.put(account, "old") }
            let found = try await values(of: keys, isReversed: isReversed) { count in
                for account in Self.accounts { try await keys.put(account, "new") }
                if count == 1 { try await toggleBorder(at: "m", of: tenon) }
            }
            #expect(found == ["old", "old", "old", "old"])
        }
    }

    @Test func `a slow scan keeps the history of the tablets ahead`() async throws {
        try await withMemoryTenon(splitAt: Self.borders) { tenon, cluster in
            let keys = tenon.keyspace("default")
            for account in Self.accounts { try await keys.put(account, "old") }
            let found = try await values(of: keys) { _ in
                for _ in 0..<3 {
                    try await keys.put("u", "new")
                    try await cluster.advanceTime(by: .seconds(150))
                }
            }
            #expect(found == ["old", "old", "old", "old"])
        }
    }

    @Test func `a scan keeps the version of a tablet that has rested for a day`() async throws {
        try await withMemoryTenon(splitAt: Self.borders) { tenon, cluster in
            let keys = tenon.keyspace("default")
            for account in Self.accounts { try await keys.put(account, "old") }
            // The first step lets the tablets finish their upkeep.
            for hours in [1, 24] { try await cluster.advanceTime(by: .seconds(hours * 3_600)) }
            let found = try await values(of: keys) { _ in
                try await keys.put("u", "new")
                try await cluster.advanceTime(by: .seconds(150))
            }
            #expect(found == ["old", "old", "old", "old"])
        }
    }

    @Test func `keys beyond one request come from one instant`() async throws {
        try await withKeys { keys in
            let names = (0..<Limits.getManyKeysMax).map { "b\($0)" } + ["c", "z"]
            try await keys.apply(then: [.put("b0", "0"), .put("c", "0"), .put("z", "0")])
            try await race(writers: 1) { round in
                try await keys.apply(then: ["b0", "c", "z"].map { .put($0, "\(round)") })
            } against: {
                let values = try await keys.getMany(names)
                #expect(Set(values.compactMap { $0?.text }).count == 1)
            }
        }
    }
}
