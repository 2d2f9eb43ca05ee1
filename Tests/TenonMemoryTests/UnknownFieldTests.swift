import TenonCore
import TenonMemory
import Testing

/// An older program changes a record that a newer one has written.
@Suite(.serialized) struct UnknownFieldTests {
    struct Part: Codable, Hashable { var name: String }

    struct Card: Codable {
        var id: Int
        var limit: Double?
        var holder: Part?
        var parts: [Part]?
        var tags: Set<String>?
    }

    let cards = TenonTable("card", id: \Card.id)

    /// Stores a record, and returns its JSON after the change; nil if the change is refused.
    func json<Record: Codable & Sendable>(
        _ stored: String, in table: TenonTable<Int, Record>,
        after change: (inout Record) -> Void
    ) async throws -> String? {
        var result: String?
        try await withKeys { keys in
            try await keys.put(table.key(of: 1), stored)
            do {
                try await keys.transaction { tx in
                    var record = try #require(try await tx.get(1, from: table))
                    change(&record)
                    try await tx.put(record, into: table)
                }
                result = try await keys.get(table.key(of: 1))?.text
            } catch let error as TenonError where error.kind == .invalid {
                #expect(try await keys.get(table.key(of: 1))?.text == stored)
            }
        }
        return result
    }

    @Test func `unknown fields keep all their digits, also in nested objects`() async throws {
        let unknown = #""frozen":true,"sum":123456789012345678901234567890.10,"z":{"a":[1e400]}"#
        let stored = #"{"id":1,"limit":1,"holder":{"name":"a","vip":true},\#(unknown)}"#
        let changed = try await json(stored, in: cards) { (card: inout Card) in
            card.limit = 2
            card.holder?.name = "b"
        }
        #expect(changed == #"{"holder":{"name":"b","vip":true},"id":1,"limit":2,\#(unknown)}"#)
    }

    @Test func `a removed field goes, and an unchanged number is not rounded`() async throws {
        let stored = #"{"holder":{"name":"a","vip":true},"id":1,"limit":0.12345678901234567890123}"#
        let changed = try await json(stored, in: cards) { (card: inout Card) in card.holder = nil }
        #expect(changed == #"{"id":1,"limit":0.12345678901234567890123}"#)
    }

    @Test func `an array with unknown fields can only grow`() async throws {
        let stored = #"{"id":1,"parts":[{"name":"a"},{"name":"b","vip":true}]}"#
        let grown = try await json(stored, in: cards) { (card: inout Card) in
            card.parts?.append(Part(name: "c"))
        }
        #expect(grown == #"{"id":1,"parts":[{"name":"a"},{"name":"b","vip":true},{"name":"c"}]}"#)
        #expect(
            try await json(stored, in: cards) { (card: inout Card) in card.parts?[1].name = "c" }
                == nil)
    }

    @Test func `other arrays and sets change freely`() async throws {
        let tags = (0..<20).map { "\"\($0)\"" }.joined(separator: ",")
        let stored = #"{"id":1,"new":1,"parts":[{"name":"a","x":null}],"tags":[\#(tags)]}"#
        let changed = try await json(stored, in: cards) { (card: inout Card) in
            card.parts?[0].name = "b"
            card.tags?.remove("0")
        }
        let text = try #require(changed)
        let card = try Bytes(text).decoded(as: Card.self)
        #expect(card.parts == [Part(name: "b")] && card.tags?.count == 19)
        #expect(text.hasSuffix(#""new":1}"#))
    }

    @Test func `a field under its former name cannot undo a change`() async throws {
        struct Renamed: Codable {
            enum Names: CodingKey { case id, limit, former }
            var id = 1
            var limit: Int?

            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: Names.self)
                limit =
                    try fields.decodeIfPresent(Int.self, forKey: .limit)
                    ?? fields.decodeIfPresent(Int.self, forKey: .former)
            }
        }
        let table = TenonTable("card", id: \Renamed.id)
        #expect(try await json(#"{"former":5,"id":1}"#, in: table) { $0.limit = nil } == nil)
    }

    @Test func `a record that cannot be decoded loses its fields only by a deletion`() async throws
    {
        let table = TenonTable("card", id: \Card.id)
        try await withKeys { keys in
            try await keys.put(table.key(of: 1), #"{"frozen":true,"id":1,"limit":"none"}"#)
            let card = Card(id: 1, limit: 2)
            let error = await failure {
                try await keys.transaction { try await $0.put(card, into: table) }
            }
            #expect(error?.kind == .invalid)
            try await keys.transaction { tx in
                try await tx.delete(1, from: table)
                try await tx.insert(card, into: table)
            }
            #expect(try await keys.get(table.key(of: 1))?.text == #"{"id":1,"limit":2}"#)
        }
    }
}
