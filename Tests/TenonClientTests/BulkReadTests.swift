import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient

/// Long reads, from tablet 2 below the key "m" and from tablet 3.
@Suite(.waits) struct BulkReadTests {
    private let version = Version(1_000_000 << 16)

    private func withKeys(
        _ keys: [Bytes], valueBytes: Int = 1, _ body: (FakeCluster, Keyspace) async throws -> Void
    ) async throws {
        let cluster = try await FakeCluster(border: "m")
        let value = StoredValue(
            bytes: Bytes(Array(repeating: 1, count: valueBytes)), version: version)
        cluster.set { for key in keys { $0.values[key] = value } }
        do {
            try await withTenonClient(endpoints: cluster.endpoints, configuration: .patient) {
                try await body(cluster, $0.keyspace("default"))
            }
        } catch {
            try await cluster.stop()
            throw error
        }
        try await cluster.stop()
    }

    private func keys(_ prefix: String, _ count: Int) -> [Bytes] {
        (0..<count).map { Bytes("\(prefix)\(1_000 + $0)") }
    }

    private func keys(of pages: inout PacedPages) async throws -> [Bytes] {
        var keys: [Bytes] = []
        while let page = try await pages.next() { keys += page.items.map(\.key) }
        return keys
    }

    @Test(arguments: [
        ScanRange(), ScanRange(from: "a1100", to: "m"), ScanRange(from: "m"),
        ScanRange(from: "a1290", to: "z1005"), ScanRange(prefix: "q"),
    ])
    func `pages that are read ahead have each key once and in order`(range: ScanRange) async throws
    {
        let all = keys("a", 300) + ["m"] + keys("z", 200)
        try await withKeys(all) { _, keyspace in
            for version in [version, nil] {
                var pages = PacedPages(of: range, at: version, in: keyspace)
                let inside = all.filter(KeyInterval(lower: range.from, upper: range.to).contains)
                let found = try await keys(of: &pages)
                #expect(found == inside)
            }
        }
    }

    @Test func `lost history of a later tablet shows before the first page`() async throws {
        try await withKeys(["a", "z"]) { cluster, keyspace in
            cluster.set { $0.scanRefusals[TabletID(3)] = Refusal(.historyGone, "gone") }
            var pages = PacedPages(of: ScanRange(), at: version, in: keyspace)
            let error = await #expect(throws: TenonError.self) { try await pages.next() }
            #expect(error?.kind == .historyGone)
        }
    }

    @Test func `pages end if the name comes to mean another keyspace`() async throws {
        try await withKeys(["a", "z"]) { cluster, keyspace in
            // The second tablet gets no token before the change.
            cluster.set { $0.scanRefusals[TabletID(3)] = Refusal(.invalid, "not now") }
            var pages = PacedPages(of: ScanRange(), at: version, in: keyspace)
            _ = try await pages.next()
            await pages.close()
            cluster.set { $0.scanRefusals = [:] }
            cluster.become(1, keyspace: KeyspaceID(5))
            _ = try await keyspace.client.describe()
            let error = await #expect(throws: TenonError.self) { try await keys(of: &pages) }
            #expect(error?.kind == .historyGone)
        }
    }

    @Test func `another failure of a later tablet counts only at its turn`() async throws {
        let all = keys("a", 20) + ["z"]
        try await withKeys(all) { cluster, keyspace in
            cluster.set { $0.scanRefusals[TabletID(3)] = Refusal(.invalid, "not now") }
            var pages = PacedPages(of: ScanRange(), at: version, in: keyspace)
            let first = try await pages.next()?.items.map(\.key) ?? []
            cluster.set { $0.scanRefusals = [:] }
            let rest = try await keys(of: &pages)
            #expect(first + rest == all)
        }
    }

    @Test func `a later tablet is read ahead by only a few megabytes`() async throws {
        try await withKeys(keys("a", 150) + keys("z", 150), valueBytes: 64 << 10) {
            cluster, keyspace in
            var pages = PacedPages(of: ScanRange(), at: version, in: keyspace)
            while try await pages.next()?.next != nil {}
            cluster.set { $0.scanRefusals[TabletID(3)] = Refusal(.historyGone, "gone") }
            await #expect(throws: TenonError.self) { try await keys(of: &pages) }
        }
    }

    @Test func `a tablet that refuses a hold costs no other tablet its hold`() async throws {
        try await withKeys([]) { cluster, keyspace in
            cluster.set { $0.scanRefusals[TabletID(2)] = Refusal(.historyGone, "gone") }
            let failures = try await keyspace.renewHistory(of: ScanRange(), at: version)
            #expect(failures.map(\.keys) == [KeyInterval(lower: "", upper: "m")])
            #expect(cluster.state.withLock { $0.versionsAsked } == [version, version])
        }
    }

    @Test func `a task waits until the window has a place`() async {
        let window = ReadWindow()
        for _ in 0..<window.width { _ = await window.enter() }
        let hasEntered = Locked(false)
        let late = Task {
            _ = await window.enter()
            hasEntered.withLock { $0 = true }
        }
        while window.waiting == 0, !hasEntered.withLock({ $0 }) { await Task.yield() }
        #expect(window.waiting == 1)
        window.leave()
        await late.value
    }

    @Test func `timely answers widen the window, and a queue halves it once`() async {
        let window = ReadWindow()
        var ticket = await window.enter()
        for _ in 1..<ReadWindow.widthMax {
            ticket = await window.enter()
            window.note(ticket, bytes: 100_000, from: nil, after: .milliseconds(10))
        }
        #expect(window.width == ReadWindow.widthMax)
        let far = TabletDescriptor(
            id: TabletID(3), keyspace: .default, generation: .first, lower: "", upper: nil,
            leader: NodeID(2))
        window.note(ticket, bytes: 100_000, from: far, after: .milliseconds(300))
        window.note(ticket, bytes: 100, from: nil, after: .milliseconds(300))
        #expect(window.width == ReadWindow.widthMax)
        for _ in 0..<3 { window.note(ticket, bytes: 100_000, from: nil, after: .milliseconds(300)) }
        #expect(window.width == ReadWindow.widthMax / 2)
    }
}
