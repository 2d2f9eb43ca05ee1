import Foundation
import TenonClient
import TenonText

/// The record of the scenarios' table.
struct Bill: Codable {
    var id: Int
    var state: String
    var due: Date
    var iban: String?
    var note: String?

    var agenda: TupleKey { TupleKey(state, due) }

    static let table = TenonTable("bill", id: \Bill.id)
        .unique("iban", \.iban).index("due", \.due)
        .index("agenda", \.agenda, fields: ["state", IndexField("due", as: .date)])
}

/// The record of an older program, which knows fewer fields and no index.
private struct OlderBill: Codable {
    var id: Int
    var state: String

    static let table = TenonTable("bill", id: \OlderBill.id)
}

/// The commands for the table of bills.
extension Driver {
    /// Runs `insert` or `store`.
    static func store(_ command: Command, in tx: TransactionScope) async throws {
        if command.json["older"] != nil {
            let bill = try command.decoded("record", as: OlderBill.self)
            return try await tx.put(bill, into: OlderBill.table)
        }
        let bill = try command.decoded("record", as: Bill.self)
        if command.op == "insert" { return try await tx.insert(bill, into: Bill.table) }
        try await tx.put(bill, into: Bill.table)
    }

    /// Returns the bills that a search finds.
    static func find(_ command: Command, in scope: some ReadScope) async throws -> [Bill] {
        let isReversed = command.json["reverse"] == .bool(true)
        switch command.text("index") {
        case "iban":
            return try await scope.find(in: Bill.table, where: \.iban, is: command.text("is"))
        case "due":
            let from = try command.decoded("from", as: Date?.self)
            let to = try command.decoded("to", as: Date?.self)
            return try await scope.find(
                in: Bill.table, where: \.due, from: from, to: to, isReversed: isReversed,
                limit: command.limit)
        default:
            let state = command.text("state") ?? ""
            let to = try command.decoded("to", as: Date.self)
            return try await scope.find(
                in: Bill.table, where: \.agenda, from: TupleKey(state), to: TupleKey(state, to))
        }
    }
}
