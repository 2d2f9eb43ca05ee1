import Foundation
import TenonClient
import TenonTestTraits
import Testing

/// Scans and `Codable` values in the closures of transactions, on a real node.
@Suite(.serialized, .clusterSlot, .hangLimit, .needs(.releaseProgram))
struct TransactionScanTests {
    private struct Seat: Codable, Equatable {
        var row: Int
        var guest: String
    }

    /// Runs `body` on three tablets. The keys `!…` and `~…` are in different tablets.
    private func withKeys(_ body: (TestCluster, Keyspace) async throws -> Void) async throws {
        try await TestCluster.with(nodes: 1, tablets: 3) { cluster in
            try await connect(to: cluster) { try await body(cluster, $0) }
        }
    }

    private func connect(to cluster: TestCluster, _ body: (Keyspace) async throws -> Void)
        async throws
    {
        try await withTenonClient(
            endpoints: [cluster.endpoints], certificates: cluster.certificates,
            configuration: Patience.client
        ) { try await body($0.keyspace("default")) }
    }

    @Test func `twelve guests count the seats in all tablets, and only five get one`() async throws
    {
        try await withKeys { _, keys in
            try await withThrowingDiscardingTaskGroup { group in
                for guest in 0..<12 {
                    let key = (guest.isMultiple(of: 2) ? "!" : "~") + "\(guest)"
                    group.addTask {
                        try await keys.transaction { tx in
                            let seat = Seat(row: try await tx.scan().count, guest: key)
                            guard seat.row < 5 else { return }
                            try tx.put(key, json: seat)
                            #expect(try await tx.get(key, as: Seat.self) == seat)
                        }
                    }
                }
            }
            let taken = try await keys.transaction {
                try await $0.scan(ScanRange(isReversed: true))
            }
            #expect(taken.map(\.key) == taken.map(\.key).sorted(by: >))
            let seats = try await keys.getMany(taken.map(\.key), as: Seat.self)
            #expect(seats.compactMap { $0?.row }.sorted() == [0, 1, 2, 3, 4])
            let (key, seat) = (taken[0].key, try #require(seats[0]))
            try await keys.put(
                key, json: seat, expiresIn: .seconds(900), if: .value(Bytes(json: seat)))
            #expect(try await keys.getWithLifetime(key)?.expiresIn != nil)
        }
    }

    @Test func `a closure runs again only after a change in the part that it has read`()
        async throws
    {
        try await withKeys { cluster, keys in
            func runs(_ change: () async throws -> Void) async throws -> Int {
                var count = 0
                try await keys.transaction { tx in
                    count += 1
                    _ = try await tx.scan(prefix: "!", limit: 2)
                    if count == 1 { try await change() }
                    tx.add(1, to: "!z", within: 0...4)
                }
                return count
            }
            func split(at key: String) async throws {
                try await cluster.succeed("tablet", "split", "default", "--at", key)
            }
            for key in ["!a", "!p", "!x"] { try await keys.put(key, "1") }
            #expect(try await runs { try await keys.put("!q", "1") } == 1)
            #expect(try await runs { try await split(at: "!m") } == 1)
            let afterPhantom = try await runs {
                try await split(at: "!c")
                try await keys.put("!d", "1")
            }
            #expect(afterPhantom == 2)
            #expect(try await runs { try await keys.deleteRange(prefix: "!a") } == 2)
            let error = await #expect(throws: TenonError.self) { try await runs {} }
            #expect(error?.kind == .conditionFailed)
        }
    }

    @Test func `a scan passes own deletions and the longest key, and needs its rights`()
        async throws
    {
        try await withKeys { cluster, keys in
            let longest = Bytes("!c" + String(repeating: ".", count: Limits.keyBytesMax - 2))
            for key in ["!a", "!b", longest, "!d", "~e"] { try await keys.put(key, "1") }
            let ends = try await keys.transaction { tx in
                for key in ["!a", "!b", "~e"] { tx.delete(key) }
                return try await tx.scan(limit: 1) + tx.scan(ScanRange(isReversed: true), limit: 1)
            }
            #expect(ends.map(\.key) == [longest, "!d"])
            try await cluster.succeed(
                "access", "role", "create", "clerk", "--allow", "default:! read,write,export",
                "--allow", "default:~ scan")
            try await connect(to: cluster.client("clerk", roles: "clerk")) { keys in
                func count(_ prefix: String) async throws {
                    try await keys.transaction {
                        $0.put("!n", "\(try await $0.scan(prefix: prefix).count)")
                    }
                }
                try await count("!")
                try await count("~")
                let error = await #expect(throws: TenonError.self) { try await count("#") }
                #expect(error?.kind == .denied)
            }
        }
    }
}
