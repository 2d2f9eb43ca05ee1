import Foundation
import TenonCore
import TenonMemory
import TenonText
import Testing

@testable import TenonClient

/// Indexes as data, which Swift's key paths share with programs that know only JSON.
@Suite(.serialized) struct IndexFieldTests {
    enum State: String, Codable, KeyPart { case open, paid }

    struct Bill: Codable, Equatable {
        enum CodingKeys: String, CodingKey {
            case id, state, due, note
            case customer = "customer_id"
        }

        var id: Int
        var customer: String
        var state = State.open
        var due = Date(timeIntervalSince1970: 0)
        var note: String?

        var lowerCustomer: String { customer.lowercased() }
        var agenda: TupleKey { TupleKey(state, due) }
    }

    let bills = TenonTable("bill", id: \Bill.id).index("owner", \.customer).index("state", \.state)
        .index("due", \.due).unique("remark", \.note)
    let foreign = TableRules(name: "bill", id: "id", indexes: [])

    private func put(_ json: String, id: Int, in keys: Keyspace) async throws {
        let change = RecordChange(of: id.keyPart) { _ in Bytes(json) }
        try await keys.transaction { try await $0.apply([change], to: foreign) }
    }

    private func fields(in keys: Keyspace) async throws -> [[IndexField]?] {
        try await keys.get(foreign.schemaKey, as: TableSchema.self)?.indexes.map(\.fields) ?? []
    }

    @Test func `another language maintains the indexes of key paths`() async throws {
        try await withKeys { keys in
            // The note has the value of the customer in the first record.
            for bill in [Bill(id: 1, customer: "a", note: "a"), Bill(id: 2, customer: "a")] {
                try await keys.transaction { try await $0.put(bill, into: bills) }
            }
            #expect(
                try await fields(in: keys)
                    == [["customer_id"], ["state"], [IndexField("due", as: .date)], ["note"]])
            let json =
                #"{"id":2,"customer_id":"b","state":"paid","due":"1970-01-01T02:00:00+01:00"}"#
            try await put(json, id: 2, in: keys)
            let found = try await keys.transaction { tx in
                try await [
                    tx.find(in: bills, where: \.customer, is: "a"),
                    tx.find(in: bills, where: \.state, is: .paid),
                    tx.find(in: bills, where: \.due, is: Date(timeIntervalSince1970: 3_600)),
                ]
            }
            #expect(found.map { $0.map(\.id) } == [[1], [2], [2]])
            let twin = await failure { try await put(#"{"id":3,"note":"a"}"#, id: 3, in: keys) }
            let odd = await failure { try await put(#"{"id":3,"due":"soon"}"#, id: 3, in: keys) }
            let unix = await failure {
                try await put(#"{"id":3,"due":1767225600}"#, id: 3, in: keys)
            }
            #expect([twin?.kind, odd?.kind, unix?.kind] == [.notUnique, .invalid, .invalid])
        }
    }

    @Test func `the field of a nil property is found by its name`() async throws {
        try await withKeys { keys in
            try await keys.transaction { try await $0.put(Bill(id: 1, customer: "a"), into: bills) }
            #expect(try await fields(in: keys).last == ["note"])
        }
    }

    @Test func `a computed index refuses other writers, unless it declares its fields`()
        async throws
    {
        try await withKeys { keys in
            let table = TenonTable("bill", id: \Bill.id).index("lower", \.lowerCustomer)
                .index("agenda", \.agenda, fields: ["state", IndexField("due", as: .date)])
            try await keys.transaction { try await $0.put(Bill(id: 1, customer: "a"), into: table) }
            let json = #"{"id":2,"customer_id":"B","state":"paid","due":"1970-01-01T00:00:01Z"}"#
            #expect(await failure { try await put(json, id: 2, in: keys) }?.kind == .invalid)
            try await keys.dropIndex("lower", of: table)
            try await put(json, id: 2, in: keys)
            let paid = try await keys.snapshot {
                try await $0.find(in: table, where: \.agenda, from: TupleKey(State.paid), to: nil)
            }
            #expect(paid.map(\.id) == [2])
        }
    }

    @Test func `a decoder that changes or adds a value reveals no field`() async throws {
        struct Tag: Codable {
            var id: Int
            var name: String
            var group: String

            init(from decoder: any Decoder) throws {
                let fields = try decoder.container(keyedBy: CodingKeys.self)
                id = try fields.decode(Int.self, forKey: .id)
                name = try fields.decode(String.self, forKey: .name).lowercased()
                group = try fields.decodeIfPresent(String.self, forKey: .group) ?? "all"
            }
        }
        let tags = TenonTable("bill", id: \Tag.id).index("name", \.name).index("group", \.group)
        try await withKeys { keys in
            let tag = try Bytes(#"{"id":1,"name":"a","group":"b"}"#).decoded(as: Tag.self)
            try await keys.transaction { try await $0.put(tag, into: tags) }
            #expect(try await fields(in: keys) == [nil, nil])
        }
    }

    @Test func `a record that a newer type cannot decode is replaced and deleted`() async throws {
        struct Old: Codable { var id: Int, customer: String }
        struct New: Codable { var id: Int, customer: String, currency: String }
        let old = TenonTable("bill", id: \Old.id).index("customer", \.customer)
        let new = TenonTable("bill", id: \New.id).index("customer", \.customer)
        try await withKeys { keys in
            try await keys.transaction { tx in
                for id in 1...2 { try await tx.put(Old(id: id, customer: "a"), into: old) }
            }
            try await keys.transaction { tx in
                try await tx.put(New(id: 1, customer: "b", currency: "EUR"), into: new)
                try await tx.delete(2, from: new)
            }
            let entries = try await keys.page(TupleKey("bill", 1).prefixRange, limit: 9).items
            #expect(entries.map(\.key) == [TupleKey("bill", 1, 0, "b", 1).tenonBytes])
        }
    }

    @Test(arguments: [false, true])
    func `the pages of a range have each record once`(isReversed: Bool) async throws {
        try await withKeys { keys in
            try await keys.transaction { tx in
                for id in 0..<12 {
                    let due = Date(timeIntervalSince1970: Double(id % 4))
                    try await tx.put(Bill(id: id, customer: "a", due: due), into: bills)
                }
            }
            let (from, to) = (Date(timeIntervalSince1970: 1), Date(timeIntervalSince1970: 3))
            var found: [Bill] = []
            for _ in 0..<4 {
                found += try await keys.transaction {
                    try await $0.find(
                        in: bills, where: \.due, from: from, to: to, isReversed: isReversed,
                        after: found.last, limit: 2)
                }
            }
            let ascending = [1, 5, 9, 2, 6, 10]
            #expect(found.map(\.id) == (isReversed ? ascending.reversed() : ascending))
        }
    }
}
