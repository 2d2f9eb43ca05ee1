import TenonClient
import TenonTestTraits
import Testing

/// `tenon tablet merge`, and a client that still knows the tablets from before.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct TabletMergeTests {
    @Test func `a split behind a merge finds its key again`() async throws {
        try await TestCluster.with(nodes: 1, tablets: 1) { cluster in
            try await cluster.succeed("tablet", "split", "default", "--at", "m")
            for (border, next) in [("m", "p"), ("p", "t"), ("t", "x")] {
                try await cluster.succeed("tablet", "merge", "default", "--at", border, "--no-wait")
                try await cluster.succeed("tablet", "split", "default", "--at", next)
            }
            let again = try await cluster.failure("tablet", "split", "default", "--at", "x")
            #expect(again.contains("at this key already"))
        }
    }

    @Test func `a stored position continues after a merge, and a range goes as one event`()
        async throws
    {
        try await TestCluster.with(nodes: 1, options: [Patience.retention]) { cluster in
            for key in ["m", "x"] {
                try await cluster.succeed("tablet", "split", "default", "--at", key)
            }
            try await withTenonClient(
                endpoints: [cluster.endpoints], certificates: cluster.certificates,
                configuration: Patience.client
            ) { client in
                let keys = client.keyspace("default")
                for key in ["a", "c", "n", "y"] { try await keys.put(key, "1") }
                let stored = try await keys.watch(prefix: "").start.bytes
                let result = try await keys.transaction(then: [
                    .deleteRange(from: "b", to: "z"), .put("n", "2"),
                ])
                try await cluster.succeed("tablet", "merge", "default", "--at", "m")
                let last = try await keys.put("d", "3")
                var watch = try await keys.watch(
                    prefix: "", after: WatchPosition(bytes: stored), inOrder: true
                ).makeAsyncIterator()
                let event = try await watch.next()
                #expect(event?.version == result.version)
                let changes: [Change] = [
                    .deleteRange(from: "b", to: "z"), .put(key: "n", value: "2"),
                ]
                #expect(event?.changes == changes)
                #expect(try await watch.next()?.version == last)
                var left: [Bytes] = []
                for try await item in keys.scan() { left.append(item.key) }
                #expect(left == ["a", "d", "n"])
            }
        }
    }

    @Test func `a transfer, a scan and a watch continue after a merge`() async throws {
        try await TestCluster.with(nodes: 1, tablets: 1) { cluster in
            try await cluster.succeed("tablet", "split", "default", "--at", "m")
            try await withTenonClient(
                endpoints: [cluster.endpoints], certificates: cluster.certificates,
                configuration: Patience.client
            ) { client in
                let keys = client.keyspace("default")
                for key in ["a", "b", "y"] { try await keys.put(key, "1") }
                var scan = keys.scan(pageLimit: 1).makeAsyncIterator()
                #expect(try await scan.next()?.key == "a")
                let ranges = [ScanRange(), ScanRange(isReversed: true)]
                let atBorder = try await [keys.scanPage(ranges[0]), keys.scanPage(ranges[1])]
                var watch = try await keys.watch(prefix: "").makeAsyncIterator()
                try await cluster.succeed("tablet", "merge", "default", "--at", "m")
                let result = try await keys.transaction(then: [.put("a", "0"), .put("y", "2")])
                #expect(try await watch.next()?.version == result.version)
                #expect(try await [scan.next()?.key, scan.next()?.key] == ["b", "y"])
                for (range, first) in zip(ranges, atBorder) {
                    let items = try await first.items + keys.scanPage(range, page: first.next).items
                    let found = items.map(\.key)
                    #expect((range.isReversed ? found.reversed() : found) == ["a", "b", "y"])
                }
            }
            try await cluster.succeed("verify")
            let again = try await cluster.failure("tablet", "merge", "default", "--at", "m")
            #expect(again.contains("no tablet of default begins at this key"))
            #expect(try await cluster.failure("tablet", "merge", "2").contains("is the first"))
        }
    }
}
