import TenonCore
import TenonMemory
import Testing

@Suite(.serialized) struct TableTests {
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

    @Test func `an index is built beside writers, and older programs maintain it`() async throws {
        try await withKeys { keys in
            try await keys.transaction { tx in
                for id in 0..<300 {
                    try await tx.put(Card(id: id, owner: "\(id % 3)", number: "\(id)"), into: plain)
                }
            }
            #expect(await failure { _ = try await ids(of: "0", in: keys) }?.kind == .invalid)
            async let build: Void = keys.buildIndexes(of: indexed)
            let prepared = plain.index("owner", \.owner).index("number", \.number)
            var random = SeededGenerator(seed: 1)
            for _ in 0..<40 {
                let id = Int(random.below(330))
                try await put(
                    Card(id: id, owner: "\(id % 2)", number: "n\(id)"), into: prepared, keys)
                try await keys.transaction { try await $0.delete(id / 2, from: prepared) }
            }
            try await build
            let cards = try await keys.page(indexed.records, limit: 999).values(as: Card.self)
            for owner in ["0", "1", "2"] {
                #expect(
                    try await ids(of: owner, in: keys)
                        == cards.filter { $0.owner == owner }.map(\.id))
            }
            #expect(try await entryCount(in: keys) == 2 * cards.count)
            try await put(Card(id: 999, owner: "old"), into: plain, keys)
            #expect(try await ids(of: "old", in: keys) == [999])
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

    @Test func `a unique rule without its index refuses only new values`() async throws {
        try await withKeys { keys in
            try await put(Card(id: 1, owner: "a", number: "7"), into: plain, keys)
            let twin = Card(id: 2, owner: "a", number: "7")
            #expect(await failure { try await put(twin, into: indexed, keys) }?.kind == .invalid)
            try await put(Card(id: 1, owner: "b", number: "7"), into: indexed, keys)
            try await put(Card(id: 3, owner: "b"), into: indexed, keys)
            try await keys.buildIndexes(of: plain.index("number", \.number))
            #expect(await failure { try await put(twin, into: indexed, keys) }?.kind == .invalid)
        }
    }

    @Test func `records from before the first write are not missed`() async throws {
        try await withKeys { keys in
            try await keys.put(plain.key(of: 1), json: Card(id: 1, owner: "a", number: "7"))
            let twin = Card(id: 2, owner: "a", number: "7")
            #expect(await failure { _ = try await ids(of: "a", in: keys) }?.kind == .invalid)
            #expect(await failure { try await put(twin, into: indexed, keys) }?.kind == .invalid)
            try await put(Card(id: 3, owner: "a"), into: indexed, keys)
            #expect(await failure { _ = try await ids(of: "a", in: keys) }?.kind == .invalid)
            try await keys.buildIndexes(of: indexed)
            #expect(try await ids(of: "a", in: keys) == [1, 3])
            #expect(await failure { try await put(twin, into: indexed, keys) }?.kind == .notUnique)
        }
    }

    @Test(arguments: [false, true])
    func `a build enters imported records`(isInUse: Bool) async throws {
        try await withKeys { keys in
            if isInUse { try await put(Card(id: 1, owner: "b"), into: indexed, keys) }
            for id in 1...3 {
                try await keys.put(
                    plain.key(of: id), json: Card(id: id, owner: "a", number: "\(id)"))
            }
            try await keys.buildIndexes(of: indexed)
            #expect(try await ids(of: "a", in: keys) == [1, 2, 3])
            try await keys.put(plain.key(of: 4), json: Card(id: 4, owner: "a", number: "1"))
            #expect(await failure { try await keys.buildIndexes(of: indexed) }?.kind == .notUnique)
            try await keys.put(plain.key(of: 4), json: Card(id: 5, owner: "a"))
            let misplaced = await failure { try await keys.buildIndexes(of: indexed) }
            #expect(misplaced?.kind == .malformedValue)
            #expect(misplaced?.failedKey == plain.key(of: 4).tenonBytes)
        }
    }

    @Test func `an outdated entry finds nothing, and blocks nothing`() async throws {
        try await withKeys { keys in
            for id in 1...5 {
                try await put(Card(id: id, owner: "a", number: "\(id)"), into: indexed, keys)
            }
            try await keys.put(plain.key(of: 1), json: Card(id: 1, owner: "b"))
            try await keys.delete(plain.key(of: 2))
            let found = try await keys.transaction { tx in
                try await tx.find(in: indexed, where: \.owner, is: "a", limit: 2)
                    + tx.find(in: indexed, where: \.number, is: "1")
            }
            #expect(found.map(\.id) == [3, 4])
            for id in 1...2 {
                try await put(Card(id: 10 + id, owner: "c", number: "\(id)"), into: indexed, keys)
            }
        }
    }

    @Test func `a first write runs again if another one overtakes it`() async throws {
        try await withKeys { keys in
            var runs = 0
            try await keys.transaction { tx in
                runs += 1
                _ = try await tx.get(TupleKey("card", 2))
                if runs == 1 { try await put(Card(id: 1, owner: "a"), into: indexed, keys) }
                try await tx.insert(Card(id: 2, owner: "a", number: "7"), into: indexed)
            }
            #expect(try await ids(of: "a", in: keys) == [1, 2])
        }
    }

    @Test func `a search runs again if the first write overtakes it`() async throws {
        try await withKeys { keys in
            var runs = 0
            let found = try await keys.transaction { tx in
                runs += 1
                _ = try await tx.get(TupleKey("card", 2))
                if runs == 1 { try await put(Card(id: 1, owner: "a"), into: indexed, keys) }
                return try await tx.find(in: indexed, where: \.owner, is: "a")
            }
            #expect(found.map(\.id) == [1])
        }
    }

    @Test func `an indexed value must be stored`() async throws {
        struct Note: Codable {
            enum CodingKeys: CodingKey { case id }
            var id: Int
            var tag = ""
        }
        let notes = TenonTable("note", id: \Note.id).index("tag", \.tag)
        try await withKeys { keys in
            let error = await failure {
                try await keys.transaction { try await $0.put(Note(id: 1, tag: "a"), into: notes) }
            }
            #expect(error?.kind == .invalid)
        }
    }
}
