import Foundation
import TenonClient
import TenonSecurity
import TenonText

/// A line of the conductor. `Tests/Clients/scenarios.txt` describes the commands.
struct Command {
    struct Wrong: Error { let json: JSON }

    let json: JSON

    /// Returns the next command; nil at the end of the input. The wait takes no thread of the tasks.
    static func read() async throws -> Command? {
        let line: String? = await withCheckedContinuation { waiter in
            Thread.detachNewThread { waiter.resume(returning: readLine()) }
        }
        return try line.map { Command(json: try JSONParser.parse(Array($0.utf8)[...])) }
    }

    static func answer(_ json: JSON) { FileHandle.standardOutput.write(Data(json.bytes + [10])) }

    var op: String { text("op") ?? "" }
    var timeout: Duration? { duration("timeoutMs") }
    var bounds: ClosedRange<Int64> { (number("min") ?? .min)...(number("max") ?? .max) }
    var limit: Int? { number("limit").map { Int($0) } }

    func text(_ name: String) -> String? {
        if case .string(let text) = json[name] { text } else { nil }
    }

    func number(_ name: String) -> Int64? {
        if case .number(let digits) = json[name] { Int64(digits) } else { nil }
    }

    func duration(_ name: String) -> Duration? { number(name).map { .milliseconds($0) } }

    func bytes(_ name: String) throws -> Bytes { try data(json[name]).tenonBytes }

    /// Returns a field as a type of an application. A missing field counts as null.
    func decoded<Value: Decodable>(_ name: String, as type: Value.Type) throws -> Value {
        try Bytes((json[name] ?? .null).bytes).decoded(as: type)
    }

    /// Returns the request of `once`.
    func request() throws -> any Encodable {
        guard let amount = text("amount") else { return Request(json: json["request"] ?? .null) }
        return Payment(
            id: try decoded("id", as: UUID.self), amount: Decimal(string: amount),
            at: try decoded("at", as: Date.self), note: text("note"))
    }

    func keys() throws -> [Bytes] {
        guard case .array(let keys) = json["keys"] else { throw Wrong(json: json) }
        return try keys.map { try data($0).tenonBytes }
    }

    /// The endpoints that replace those of the cluster's folder; nil for none.
    var addresses: [String]? {
        guard case .array(let all) = json["addresses"] else { return nil }
        return all.compactMap { if case .string(let text) = $0 { text } else { nil } }
    }

    func data(_ json: JSON?) throws -> any BytesConvertible {
        if case .string(let text) = json { return text }
        guard let tuple = json.flatMap({ TupleKey(json: $0) }) else { throw Wrong(json: self.json) }
        return tuple
    }

    func range() throws -> ScanRange {
        var range = try data(json["prefix"]).prefixRange
        range.isReversed = json["reverse"] == .bool(true)
        return range
    }

    func condition() throws -> Condition {
        if let version = text("ifVersion").flatMap({ UInt64($0) }) {
            return .version(Version(version))
        }
        if json["ifValue"] != nil { return .value(try bytes("ifValue")) }
        return json["ifAbsent"] == nil ? .none : .absent
    }
}

extension JSON {
    static func encoded(_ value: some Encodable) throws -> JSON {
        try JSONParser.parse(Array((Bytes(portableJSON: value).text ?? "").utf8)[...])
    }

    /// Shows bytes as text, or in hexadecimal digits if they are not UTF-8.
    static func shown(_ bytes: Bytes?) -> JSON {
        bytes.map { .string($0.text ?? $0.hexadecimalText) } ?? .null
    }

    static func shown(_ error: TenonError) -> JSON {
        [
            "error": .string(error.kind.description), "outcome": .string(error.outcome.rawValue),
            "failedKey": shown(error.failedKey), "current": shown(error.current?.bytes),
        ]
    }

    static func shown(_ change: Change) -> JSON {
        switch change {
        case .put(let key, let value): ["put", shown(key), shown(value)]
        case .delete(let key): ["delete", shown(key)]
        case .deleteRange(let from, let to): ["deleteRange", shown(from), shown(to)]
        }
    }
}

/// A request whose types each language encodes in its own way.
struct Payment: Encodable {
    let id: UUID
    let amount: Decimal?
    let at: Date
    let note: String?
}

/// The request of a transaction that runs once, as a type of an application would encode it.
struct Request: Encodable {
    let json: JSON

    func encode(to encoder: any Encoder) throws {
        switch json {
        case .null: try String?.none.encode(to: encoder)
        case .bool(let isTrue): try isTrue.encode(to: encoder)
        case .number(let digits): try Int64(digits).encode(to: encoder)
        case .string(let text): try text.encode(to: encoder)
        case .array(let items): try items.map(Request.init).encode(to: encoder)
        case .object(let members):
            try Dictionary(uniqueKeysWithValues: members.map { ($0.name, Request(json: $0.value)) })
                .encode(to: encoder)
        }
    }
}
