import TenonCore
import TenonDispatch
import TenonMemory
import TenonWire
import Testing

extension TenonClient {
    private func tablets() async throws -> ArraySlice<TabletDescriptor> {
        try await describe().tablets(of: .default)
    }

    fileprivate func split(at border: Bytes) async throws {
        let tablet = try #require(try await tablets().last { $0.lower < border })
        try await direct(.splitTablet(tablet.id, at: border))
        while try await !tablets().contains(where: { $0.lower == border }) {}
    }

    fileprivate func merge(at border: Bytes) async throws {
        while let tablet = try await tablets().first(where: { $0.lower == border }) {
            // The directory refuses the order while an earlier change is unfinished.
            _ = try? await direct(.mergeTablet(tablet.id))
        }
    }
}

/// A program that replaces all its prices at once.
private struct Prices {
    static let names: [Bytes] = ["p/a", "p/g", "p/n", "p/u"]
    static let deletion = Change.deleteRange(from: "p/", to: "p0")

    let keys: Keyspace

    init(_ tenon: TenonClient) { keys = tenon.keyspace("default") }

    @discardableResult
    func replace(by price: Int) async throws -> Version {
        let puts = Self.names.map { TransactionStep.put($0, "\(price)") }
        return try await keys.apply(then: [.deleteRange(prefix: "p/")] + puts).version
    }

    func count(at version: Version? = nil) async throws -> Int {
        try await keys.getMany(Self.names, at: version).count { $0 != nil }
    }

    static func event(of price: Int) -> [Change] {
        [deletion] + names.map { .put(key: $0, value: Bytes("\(price)")) }
    }

    /// Returns the first events after a position. Each second event is followed by a restart.
    func events(_ count: Int, after start: WatchPosition) async throws -> [[Change]] {
        var (position, events) = (start, [[Change]]())
        while events.count < count {
            let watch = try await keys.watch(
                prefix: "p/", after: WatchPosition(bytes: position.bytes))
            for try await event in watch.prefix(min(2, count - events.count)) {
                events.append(event.changes)
                position = event.position
            }
        }
        return events
    }

    /// Returns the keyspace for a write with an idempotency key, as the HTTP API derives it.
    func keyed(_ write: UInt64, issuedAt version: Version) -> Keyspace {
        let session = Session(
            client: ClientID(high: 7, low: 7),
            sequence: WriteFingerprint(digest: write << 20).firstSequence, firstIssue: version,
            lowWaterMark: WriteFingerprint.mark)
        return keys.with(.replacingSession(of: nil, by: session))
    }
}

/// A program for one tablet notices no border (Rule D5).
@Suite(.serialized) struct BorderTests {
    // MARK: Watches

    private static func runningWatchIsWhole(seed: UInt64) async throws -> Bool {
        try await withMemoryTenon(seed: seed, splitAt: ["p/m"]) { tenon in
            let prices = Prices(tenon)
            let start = try await prices.keys.watch(prefix: "p/").start
            async let events = prices.events(12, after: start)
            for round in 0..<4 {
                async let change: Void =
                    round < 2
                    ? tenon.split(at: round == 0 ? "p/f" : "p/t")
                    : tenon.merge(at: round == 2 ? "p/m" : "p/t")
                for price in 3 * round..<3 * round + 3 { try await prices.replace(by: price) }
                try await change
            }
            return try await events == (0..<12).map(Prices.event)
        }
    }

    @Test(arguments: [1, 2] as [UInt64])
    func `a watch reports whole transactions while tablets split and merge`(seed: UInt64)
        async throws
    {
        #expect(try await Self.runningWatchIsWhole(seed: seed))
    }

    private static func backlogIsWhole() async throws -> Bool {
        try await withMemoryTenon { tenon in
            let prices = Prices(tenon)
            let start = try await prices.keys.watch(prefix: "p/").start
            for price in 0..<3 { try await prices.replace(by: price) }
            try await tenon.split(at: "p/m")
            return try await prices.events(3, after: start) == (0..<3).map(Prices.event)
        }
    }

    @Test func `a watch that continues after a split reports the earlier transactions whole`()
        async throws
    {
        #expect(try await Self.backlogIsWhole())
    }

    /// A lock delays the watch's read of one tablet, and a transaction commits meanwhile.
    private static func newWatchIsWhole() async throws -> Bool {
        try await withMemoryTenon(splitAt: ["m"]) { tenon in
            let keys = tenon.keyspace("default")
            let abandoned = try Transaction(if: [], then: [.put("b", "0"), .put("y", "0")])
            #expect(try await keys.abandon(abandoned, afterVoteFor: "b"))
            async let starting = keys.watch(prefix: "")
            for _ in 0..<3 { _ = try await keys.get("z") }
            try await keys.apply(then: [.put("a", "1"), .put("z", "1")])
            var events = try await starting.makeAsyncIterator()
            try await keys.apply(then: [.put("a", "2"), .put("z", "2")])
            return try await events.next()?.changes.map(\.key) == ["a", "z"]
        }
    }

    @Test func `a new watch begins inside no transaction`() async throws {
        #expect(try await Self.newWatchIsWhole())
    }

    @Test func `a watch costs resting tablets no entry`() async throws {
        try await withMemoryTenon(splitAt: ["f", "m", "t"]) { tenon in
            let keys = tenon.keyspace("default")
            func restingVersions() async throws -> [Version] {
                [try await keys.read("g").version, try await keys.read("u").version]
            }
            try await keys.put("a", "0")
            let before = try await restingVersions()
            var events = try await keys.watch(prefix: "").makeAsyncIterator()
            for names in [["a"], ["a", "n"], ["n"]] as [[Bytes]] {
                try await keys.apply(then: names.map { .put($0, "1") })
                #expect(try await events.next()?.changes.map(\.key) == names)
            }
            #expect(try await restingVersions() == before)
        }
    }

    // MARK: Range deletions

    private static func deletionsAreAtomic() async throws -> Bool {
        try await withMemoryTenon { tenon in
            let prices = Prices(tenon)
            var areAtomic = true
            for round in 0..<4 {
                async let change: Void =
                    round < 2
                    ? tenon.split(at: round == 0 ? "p/f" : "p/t")
                    : tenon.merge(at: round == 2 ? "p/f" : "p/t")
                for price in 0..<3 {
                    try await prices.replace(by: price)
                    let deletion = try await prices.keys.deleteRange(prefix: "p/")
                    let counts = [
                        try await prices.count(at: deletion.version.previous),
                        try await prices.count(),
                    ]
                    areAtomic = areAtomic && deletion.isAtomic && counts == [4, 0]
                }
                try await change
            }
            return areAtomic
        }
    }

    @Test func `a range is deleted at one version while tablets split and merge`() async throws {
        #expect(try await Self.deletionsAreAtomic())
    }

    @Test(arguments: [false, true])
    func `an idempotency key deletes once, although the border changes`(isMerged: Bool) async throws
    {
        try await withMemoryTenon(splitAt: isMerged ? ["p/m"] : []) { tenon in
            let prices = Prices(tenon)
            let keyed = prices.keyed(1, issuedAt: try await prices.replace(by: 1))
            let first = try await keyed.deleteRange(prefix: "p/")
            try await prices.replace(by: 2)
            try await isMerged ? tenon.merge(at: "p/m") : tenon.split(at: "p/m")
            for _ in 0..<2 {
                #expect(try await keyed.deleteRange(prefix: "p/").version == first.version)
            }
            #expect(try await prices.count() == 4)
        }
    }

    @Test(arguments: ["p/b", "p/z"])
    func `the idempotency key of another write deletes no part`(written: String) async throws {
        try await withMemoryTenon(splitAt: ["p/m"]) { tenon in
            let prices = Prices(tenon)
            let version = try await prices.replace(by: 1)
            try await prices.keyed(1, issuedAt: version).put(written, "1")
            let error = await failure {
                try await prices.keyed(2, issuedAt: version).deleteRange(prefix: "p/")
            }
            #expect(error?.reason == .keyConflict(.otherWrite) && error?.outcome == .notApplied)
            #expect(try await prices.count() == 4)
        }
    }

    @Test func `only a range over more than 32 tablets is deleted in parts`() async throws {
        let borders = (10..<10 + Limits.transactionTabletsMax).map { "p/\($0)" }
        try await withMemoryTenon(splitAt: borders) { tenon in
            let keys = tenon.keyspace("default")
            try await keys.putMany(borders.map { (key: $0, value: "1") })
            #expect(try await keys.deleteRange(from: "p/10", to: "q").isAtomic)
            #expect(try await keys.page(ScanRange(), limit: 1).items.isEmpty)
            try await keys.putMany(borders.map { (key: $0, value: "2") })
            let wide = try await keys.deleteAll()
            #expect(!wide.isAtomic && wide.points.count == borders.count + 1)
            #expect(try await keys.page(ScanRange(), limit: 1).items.isEmpty)
        }
    }

    #if PLANTED_FAULTS
        @Test func `a watch that ignores partners is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .watchIgnoresPartners
                let isWhole = try await BorderTests.runningWatchIsWhole(seed: 1)
                precondition(!isWhole, "the planted fault has no effect")
            }
        }

        @Test func `a watch that ignores moved keys is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .watchIgnoresMovedKeys
                let isWhole = try await BorderTests.backlogIsWhole()
                precondition(!isWhole, "the planted fault has no effect")
            }
        }

        @Test func `a watch that begins inside a transaction is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .watchStartsInsideCommit
                let isWhole = try await BorderTests.newWatchIsWhole()
                precondition(!isWhole, "the planted fault has no effect")
            }
        }

        @Test func `a deletion in parts is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .rangeDeletedInParts
                let areAtomic = try await BorderTests.deletionsAreAtomic()
                precondition(!areAtomic, "the planted fault has no effect")
            }
        }
    #endif
}
