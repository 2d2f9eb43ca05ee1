import TenonCore
import TenonMemory
import Testing

@Suite struct TableTests {
    struct Card: Codable, Equatable {
        var id: Int
        var owner: String
        var number: String?
    }

    let plain = TenonTable("card", id: \Card.id)
    var indexed: TenonTable<Int, Card> { plain.index("owner", \.owner).unique("number", \.number) }

    func ids(of owner: String, in keys: Keyspace, after: Int? = nil) async throws -> [Int] {
        try await keys.transaction {
            try await $0.find(in: indexed, where: \.owner, is: owner, after: after).map(\.id)
        }
    }

    func put(_ card: Card, into table: TenonTable<Int, Card>, _ keys: Keyspace) async throws {
        try await keys.transaction { try await $0.put(card, into: table) }
    }

    func entryCount(in keys: Keyspace) async throws -> Int {
        try await keys.page(ScanRange(prefix: TupleKey("card", 1)), limit: 10_000).items.count
    }

    @Test func `indexes follow their records`() async throws {
        try await withKeys { keys in
            try await keys.transaction { tx in
                for id in [3, -1, 2] {
                    try await tx.insert(Card(id: id, owner: "a"), into: indexed)
                }
                try await tx.put(Card(id: 2, owner: "a\0b", number: "7"), into: indexed)
                let found = try await tx.find(in: indexed, where: \.number, is: "7")
                #expect(found.map(\.id) == [2])
            }
            #expect(try await ids(of: "a", in: keys) == [-1, 3])
            #expect(try await ids(of: "a", in: keys, after: -1) == [3])
            try await keys.transaction { try await $0.delete(2, from: indexed) }
            #expect(try await keys.get(2, from: indexed) == nil)
            #expect(try await entryCount(in: keys) == 2)
        }
    }

    @Test func `only one of many writers gets a unique value`() async throws {
        try await withKeys { keys in
            let kinds = try await Array(1...6).map(width: 6) { id -> TenonError.Kind? in
                do {
                    try await put(Card(id: id, owner: "a", number: "7"), into: indexed, keys)
                } catch {
                    return (error as? TenonError)?.kind
                }
                return nil
            }
            #expect(kinds.count { $0 == .notUnique } == 5 && kinds.contains(nil))
            let twins = await failure {
                try await keys.transaction { tx in
                    async let first: Void = tx.put(
                        Card(id: 8, owner: "b", number: "8"), into: indexed)
                    try await tx.put(Card(id: 9, owner: "b", number: "8"), into: indexed)
                    try await first
                }
            }
            let id = try await ids(of: "a", in: keys)[0]
            let again = await failure {
                try await keys.transaction {
                    try await $0.insert(Card(id: id, owner: ""), into: indexed)
                }
            }
            #expect([twins?.kind, again?.kind] == [.notUnique, .notUnique])
        }
    }

    @Test func `an index is built beside writers, and older programs are refused`() async throws {
        try await withKeys { keys in
            try await keys.transaction { tx in
                for id in 0..<300 {
                    try await tx.put(Card(id: id, owner: "\(id % 3)", number: "\(id)"), into: plain)
                }
            }
            #expect(await failure { _ = try await ids(of: "0", in: keys) }?.kind == .invalid)
            async let build: Void = keys.buildIndexes(of: indexed)
            var random = SeededGenerator(seed: 1)
            for _ in 0..<40 {
                let id = Int(random.below(330))
                try await put(
                    Card(id: id, owner: "\(id % 2)", number: "n\(id)"), into: indexed, keys)
                try await keys.transaction { try await $0.delete(id / 2, from: indexed) }
            }
            try await build
            let cards = try await keys.page(indexed.records, limit: 999).values(as: Card.self)
            for owner in ["0", "1", "2"] {
                #expect(
                    try await ids(of: owner, in: keys)
                        == cards.filter { $0.owner == owner }.map(\.id))
            }
            #expect(try await entryCount(in: keys) == 2 * cards.count)
            #expect(await failure { try await put(cards[0], into: plain, keys) }?.kind == .invalid)
            for name in ["owner", "number"] { try await keys.dropIndex(name, of: indexed) }
            try await put(cards[0], into: plain, keys)
            #expect(try await entryCount(in: keys) == 0)
        }
    }

    @Test(arguments: [1, 20])
    func `a build stops at a duplicate, and continues after its change`(changed: Int) async throws {
        try await withKeys { keys in
            for id in 1...20 {
                try await put(Card(id: id, owner: "a", number: "\(id % 19)"), into: plain, keys)
            }
            #expect(await failure { try await keys.buildIndexes(of: indexed) }?.kind == .notUnique)
            try await put(Card(id: changed, owner: "a", number: "new"), into: indexed, keys)
            try await keys.buildIndexes(of: indexed)
            let found = try await keys.snapshot(of: [indexed]) {
                try await $0.find(in: indexed, where: \.number, is: "1").map(\.id)
            }
            #expect(try await entryCount(in: keys) == 40)
            #expect(found == [21 - changed])
        }
    }
}
