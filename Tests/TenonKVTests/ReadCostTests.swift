import TenonCore
import TenonKV
import TenonStore
import TenonTestTraits
import Testing

/// Each read has a bound for its steps, its pinned blocks and its answer (Rule S9).
@Suite(.needs(.optimisedEngine)) struct ReadCostTests {
    private let tablet: TabletHarness
    private let limits = StoreConfiguration()
    /// A value that shrinks to 16 KiB on disk.
    private static let zeros = Bytes([UInt8](repeating: 0, count: Limits.valueBytesMax))

    init() throws { tablet = try TabletHarness() }

    private func key(_ number: Int, bytes: Int = 6) -> Bytes {
        Bytes(Array("k\(10_000 + number)".utf8) + [UInt8](repeating: 0x78, count: bytes - 6))
    }

    private func commit(_ steps: [Operation], logic: ClusterVersion = .newest) throws {
        var batch = CommandBatchBuilder(clusterVersion: logic)
        let operation = Operation.transaction(Transaction(conditions: [], then: steps))
        batch.append(Bytes(Command(operation: operation).encoded()))
        let outcome = try tablet.apply(payload: batch.finish(base: tablet.nextVersion))
        if case .refused(let reason) = outcome[0] { Issue.record("\(reason)") }
    }

    /// Runs a read to its end, and checks the work of each attempt.
    private func bounded<Value>(
        pinning bytesMax: Int = 48 << 20, _ read: (PinnedBlocks) throws -> StoreRead<Value>
    ) throws -> Value {
        let blocks = PinnedBlocks()
        for _ in 0..<200 {
            let before = tablet.store.scanSteps
            let result = try read(blocks)
            try #require(tablet.store.scanSteps - before <= limits.scanStepsMax + 300)
            try #require(blocks.bytes <= bytesMax)
            switch result {
            case .ready(let value): return value
            case .needs(let missing): blocks.add(try missing.run())
            }
        }
        throw NoProgress()
    }

    private struct NoProgress: Error {}

    private func scan(_ first: TabletScan) throws -> [[ScanAnswer.Item]] {
        var (request, pages) = (first, [[ScanAnswer.Item]]())
        repeat {
            let page = try bounded { tablet.state.scan(request, blocks: $0) }.get()
            let bytes = page.items.reduce(0) { $0 + $1.key.count + $1.value.bytes.count }
            #expect(page.items.count <= request.limit)
            #expect(page.items.count == 1 || bytes <= Limits.scanBytesMax)
            pages.append(page.items)
            request.pageToken = page.pageToken
        } while request.pageToken != nil
        return pages
    }

    private func getMany(_ keys: [Bytes]) throws -> [Bytes?] {
        var found: [Bytes?] = []
        while found.count < keys.count {
            let rest = Array(keys[found.count...])
            let values = try bounded(pinning: 72 << 20) {
                tablet.state.getMany(rest, at: nil, blocks: $0)
            }.get().values
            try #require(!values.isEmpty)
            #expect(values.reduce(0) { $0 + ($1?.bytes.count ?? 0) } <= 8 << 20)
            found += values.map { $0?.bytes }
        }
        return found
    }

    /// Returns the encoded answer, which must fit into a frame.
    private func framed(_ encode: (inout ByteWriter) -> Void) throws -> ByteReader {
        var writer = ByteWriter()
        encode(&writer)
        let bytes = writer.count
        try #require(bytes < Limits.frameBytesMax - 64)
        return ByteReader(writer.take())
    }

    /// Returns all batches of a watch that reads the store.
    private func watch(_ keys: KeyInterval = .everything) throws -> [[Change]] {
        var (after, batches) = (Timestamp.zero, [[Change]]())
        let state = tablet.state
        while after < state.lastVersion {
            var scan = try bounded { _ in
                .ready(
                    ChangeScan(
                        of: state, interval: keys, after: after, through: state.lastVersion))
            }
            var step = ChangeScan.Step.more
            while case .more = step {
                step = try bounded { blocks in
                    let next = scan.step(state, blocks: blocks)
                    if case .needs(let read) = next { return .needs(read) }
                    return .ready(next)
                }
            }
            guard case .done(let batch) = step, batch.through > after else { throw NoProgress() }
            var reader = try framed(batch.encode)
            batches.append(try ChangeBatch(from: &reader).changes.map(\.change))
            after = batch.through
        }
        return batches
    }

    private func backup(
        _ subject: BackupRequest.Subject, after: Timestamp? = .zero,
        from position: BackupPage.Position? = nil
    ) throws -> [BackupPage] {
        var request = BackupRequest(
            subject, of: .everything, after: after, through: tablet.state.lastVersion)
        request.position = position
        var pages: [BackupPage] = []
        while pages.count < 500 {
            let page = try bounded { try tablet.state.backupPage(request, blocks: $0) }.get()
            var reader = try framed(page.encode)
            pages.append(try BackupPage(from: &reader))
            guard let next = page.next else { return pages }
            (request.keys.lower, request.position) = (next, page.position)
        }
        throw NoProgress()
    }

    @Test func `large deleted values pin few blocks, however well they compress`() throws {
        let keys = (0..<20).map { key($0) }
        for key in keys { try commit([.put(key, Self.zeros)]) }
        try commit([.put("a", "1"), .put("z", "2")])
        try tablet.flush()
        try commit([.deleteRange(from: "k", to: "l")])
        #expect(try getMany(keys + ["z"]) == keys.map { _ in nil } + ["2"])
        #expect(try scan(TabletScan(.everything)).joined().map(\.key) == ["a", "z"])
        #expect(
            try scan(TabletScan(.everything, isReversed: true)).joined().map(\.key) == ["z", "a"])
    }

    @Test(arguments: [false, true])
    func `a page passes only a few MiB of deleted keys`(isReversed: Bool) throws {
        try commit((0..<100).map { .delete(key($0, bytes: Limits.keyBytesMax)) })
        #expect(try scan(TabletScan(.everything, isReversed: isReversed)).count == 2)
    }

    @Test func `very many range deletions come in pages, each deletion once`() throws {
        let keys = (0..<5_500).map { key($0) }
        for half in [keys[..<3_000], keys[3_000...]] {
            try tablet.apply(half.map { Command(operation: .deleteRange(from: $0, to: "l")) })
        }
        #expect(try watch().joined().map(\.key) == keys)
        #expect(try backup(.rangeDeletions).flatMap(\.items).map(\.key) == keys)
    }

    @Test(arguments: [ClusterVersion(3), .ttlRows])
    func `the largest replacement of a range can be watched and backed up`(logic: ClusterVersion)
        throws
    {
        let keys = (0..<128).map { key($0, bytes: Limits.keyBytesMax - 1) }
        try commit([.deleteRange(from: "a", to: "b")], logic: logic)
        try commit([.deleteRange(from: "k", to: nil)] + keys.map { .put($0, "") }, logic: logic)
        func digests() throws -> (Digest?, BackupDigest) {
            (
                try tablet.contentDigest(),
                try backup(.digest).reduce(into: .init()) { $0.add($1.digest) }
            )
        }
        let before = try digests()
        try tablet.flush()
        #expect(try digests() == before)
        let changes = Array(try watch().joined())
        #expect(changes.count == 130)
        #expect(changes[1] == .deleteRange(from: "k", to: nil))

        let pages = try backup(.rangeDeletions)
        let starts = ["a", "k"] + (logic == .ttlRows ? [] : keys.map(\.successor))
        let isComplete = pages.flatMap(\.items).map(\.key) == starts
        #expect(isComplete)
        guard var foreign = pages[0].position else { return }
        foreign.row = Bytes(foreign.row.array.prefix(4) + [UInt8](repeating: 0, count: 8))
        #expect(try backup(.rangeDeletions, from: foreign).flatMap(\.items).count == 129)
    }

    @Test func `a key between two deleted ranges is not reported as deleted`() throws {
        try commit([.put("b", "stays")])
        try commit(
            [.deleteRange(from: "a", to: "b"), .deleteRange(from: "b\0", to: "c")], logic: .first)
        try tablet.flush()
        #expect(try watch().joined().map(\.key) == ["b", "a", "b\0"])
    }

    @Test func `nested deletions of a transaction are one recent change`() throws {
        tablet.state.collectsChanges = true
        try commit((0..<9).map { .deleteRange(from: key($0), to: key(99 - $0)) })
        var recent = RecentChanges(after: .zero)
        recent.append(tablet.state.changes, bytesMax: 1 << 20)
        let batch = recent.batch(in: .everything, after: .zero, through: .newest)
        #expect(batch?.changes.map(\.change) == [.deleteRange(from: key(0), to: key(99))])
    }

    @Test func `the history of a key has no deletion beside a write of the same version`() throws {
        try commit([.deleteRange(from: "a", to: "z"), .put("k", "new")])
        let changes = try watch(KeyInterval(lower: "k", upper: "k\0"))
        #expect(changes == [[.put(key: "k", value: "new")]])
    }

    @Test(arguments: UInt64(1)...4)
    func `reads up to all limits stay within their bounds, and miss nothing`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        func draw<Item>(_ items: [Item]) -> Item { items[Int(random.below(UInt64(items.count)))] }
        let keys = (0..<24).map { key($0, bytes: draw([6, 6, 2_000, Limits.keyBytesMax])) }
        var model: [Bytes: Bytes] = [:]
        for round in 0..<30 {
            let (key, other) = (draw(keys), draw(keys))
            let value = Self.zeros[0..<draw([0, 9, 9, 70_000, 1 << 20, Limits.valueBytesMax])]
            let isRange = draw([false, false, other < key])
            let first: Operation = isRange ? .deleteRange(from: other, to: nil) : .delete(other)
            try commit([first, .put(key, value)], logic: round < 15 ? .first : .newest)
            model.follow(isRange ? .deleteRange(from: other, to: nil) : .delete(key: other))
            model[key] = value
            if round % 12 == 11 { try tablet.flush() }
        }
        let live = model.keys.sorted()
        for isReversed in [false, true] {
            let limit = draw([1, 3, Limits.scanItemsMax])
            let found = try scan(TabletScan(.everything, isReversed: isReversed, limit: limit))
            #expect(found.joined().map(\.key) == (isReversed ? live.reversed() : live))
        }
        let asked = (0..<draw([24, Limits.getManyKeysMax])).map { $0 < 24 ? draw(keys) : key($0) }
        #expect(try getMany(asked).map { $0?.count } == asked.map { model[$0]?.count })
        #expect(try backup(.values, after: nil).flatMap(\.items).map(\.key) == live)
        let mirror = try watch().joined().reduce(into: [Bytes: Bytes]()) { $0.follow($1) }
        #expect(mirror.mapValues(\.count) == model.mapValues(\.count))
    }
}

extension [Bytes: Bytes] {
    fileprivate mutating func follow(_ change: Change) {
        switch change {
        case .put(let key, let value): self[key] = value
        case .delete(let key): self[key] = nil
        case .deleteRange(let from, let to):
            self = filter { !KeyInterval(lower: from, upper: to).contains($0.key) }
        }
    }
}
