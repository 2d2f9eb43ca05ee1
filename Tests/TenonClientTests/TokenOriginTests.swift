import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

/// Watch positions and page tokens that meet another history.
@Suite(.waits) struct TokenOriginTests {
    private typealias Tokens = (position: Bytes, pages: [Bytes])

    /// Runs `body` on the keyspace `default`, which has two tablets and the number `keyspace`.
    private func withKeys<Result>(
        cluster id: UInt64 = 1, keyspace: KeyspaceID = .default,
        _ body: (Keyspace, FakeCluster) async throws -> Result
    ) async throws -> Result {
        let cluster = try await FakeCluster(nodes: 1, border: "m")
        cluster.become(id, keyspace: keyspace)
        let result = try await withTenonClient(
            endpoints: cluster.endpoints, configuration: .patient
        ) {
            for key in ["a", "b", "z"] { try await $0.keyspace("default").put(key, "1") }
            return try await body($0.keyspace("default"), cluster)
        }
        try await cluster.stop()
        return result
    }

    /// Returns a position, a token within a tablet, and a token at a border.
    private func tokens(of keys: Keyspace) async throws -> Tokens {
        let pages = try await [keys.scanPage(limit: 1), keys.scanPage(limit: 5)]
        return (try await keys.watch(prefix: "").start.bytes, pages.compactMap(\.next?.bytes))
    }

    private func errors(using tokens: Tokens, in keys: Keyspace) async throws -> [TenonError.Kind] {
        var kinds: [TenonError.Kind] = []
        do {
            _ = try await keys.watch(prefix: "a", after: WatchPosition(bytes: tokens.position))
        } catch let error as TenonError { kinds.append(error.kind) }
        for page in tokens.pages {
            do {
                _ = try await keys.scanPage(page: ScanToken(bytes: page))
            } catch let error as TenonError { kinds.append(error.kind) }
        }
        return kinds
    }

    @Test(arguments: [1, 2] as [UInt64], [KeyspaceID.default, KeyspaceID(5)])
    func `a token works only in its own cluster and keyspace`(id: UInt64, keyspace: KeyspaceID)
        async throws
    {
        let tokens = try await withKeys { keys, _ in try await self.tokens(of: keys) }
        let kinds = try await withKeys(cluster: id, keyspace: keyspace) { keys, _ in
            try await errors(using: tokens, in: keys)
        }
        let isOwn = id == 1 && keyspace == .default
        #expect(kinds == (isOwn ? [] : [.historyGone, .historyGone, .historyGone]))
    }

    @Test func `a token of a neighbouring keyspace is invalid`() async throws {
        let kinds = try await withKeys { keys, cluster in
            cluster.set { $0.newKeyspace = "other" }
            return try await errors(using: tokens(of: keys), in: keys.client.keyspace("other"))
        }
        #expect(kinds == [.invalid, .invalid, .invalid])
    }

    @Test func `a token that is newer than the client's directory works`() async throws {
        let new = KeyspaceID(5)
        let tokens = try await withKeys(keyspace: new) { keys, _ in try await self.tokens(of: keys)
        }
        let kinds = try await withKeys { keys, cluster in
            cluster.become(1, keyspace: new)
            return try await errors(using: tokens, in: keys)
        }
        #expect(kinds == [])
    }

    @Test func `stored tokens without an origin still work`() async throws {
        let position = WatchPosition(
            [.init(from: "", version: Version(1))], epoch: .first, origin: nil)
        let old: Tokens = (position.bytes, [Bytes([1, 1, 0x6D] as [UInt8])])
        try await withKeys { keys, _ async throws in
            #expect(try await errors(using: old, in: keys) == [])
            let watch = try await keys.watch(prefix: "", after: WatchPosition(bytes: old.position))
            #expect(watch.start.origin == watch.origin)
        }
    }

    @Test func `an open watch never continues in a new keyspace of its name`() async throws {
        try await withKeys { keys, cluster in
            var events = try await keys.watch(prefix: "").makeAsyncIterator()
            cluster.become(1, keyspace: KeyspaceID(5))
            cluster.set { $0.faultOf = { _ in .refuse(Refusal(.invalid, "the watch went on")) } }
            _ = try await keys.client.describe()
            let error = await #expect(throws: TenonError.self) { try await events.next() }
            #expect(error?.kind == .historyGone)
        }
    }

    @Test func `both formats have fixed bytes`() throws {
        func number(_ value: UInt8) -> [UInt8] { [value, 0, 0, 0, 0, 0, 0, 0] }
        let known = TokenOrigin(cluster: ClusterID(high: 3, low: 4), keyspace: KeyspaceID(5))
        let stamp: [UInt8] = [[2], number(3), number(4), [5, 0, 0, 0]].flatMap(\.self)
        for (origin, start) in [(nil, [1]), (known, stamp)] {
            let position = WatchPosition(
                [.init(from: "", version: Version(7))], epoch: Epoch(6), origin: origin)
            let bytes = Bytes([start, number(6), [0, 0, 0, 0], number(7), [0]].flatMap(\.self))
            #expect(position.bytes == bytes)
            #expect(try WatchPosition(bytes: bytes) == position)
            let token = ScanToken(.border("m"), origin: origin)
            #expect(try ScanToken(bytes: Bytes(start + [1, 0x6D])) == token)
        }
    }

    @Test(
        arguments: [
            (Goodbye(reason: "this node stops"), TenonError.Kind.unavailable),
            // Nodes of all releases write these words.
            (Goodbye(reason: "this is cluster 1, not \(ClusterID(high: 9, low: 9))"), .historyGone),
            (Goodbye(reason: "another authority", isDenial: true), .denied),
        ], [1, 2])
    func `a watch tells an outage from another cluster at most addresses`(
        ending: (Goodbye, TenonError.Kind), addresses: Int
    ) throws {
        let (goodbye, kind) = ending
        var stage = try Stage()
        try stage.settle()
        for link in 0..<3 { stage.lose(link) }
        let request = WatchRequest(from: "a", to: "b", after: Version(1))
        let id = stage.submit(.ask(.watch(request)), .part(TabletID(2), .first))
        for _ in 0...100 {
            while let link = stage.opened.popLast() {
                if link < addresses { stage.feed(link) { $0.raw(goodbye.framed()) } }
                stage.lose(link)
            }
            stage.pass(.milliseconds(50))
        }
        #expect(stage.error(of: id)?.kind == (addresses == 1 ? .unavailable : kind))
    }
}

extension FakeCluster {
    func become(_ id: UInt64, keyspace: KeyspaceID) {
        set {
            $0.editDirectory = { directory in
                directory.cluster = ClusterID(high: id, low: id)
                directory.logic = ClusterLogic(.oldestLive)
                directory.keyspaces = [.init(id: keyspace, name: "default")]
                for place in directory.tablets.indices {
                    directory.tablets[place].keyspace = keyspace
                }
            }
        }
    }
}
