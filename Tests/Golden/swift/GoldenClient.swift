import FoundationEssentials
import TenonClient

/// Writes and reads golden records with the Swift library, for `Tests/Golden/records`.
///
/// Releases have stored these values, so they never change. `records.py` adds a tuple, a payment
/// and an entry between `write` and `read`.
@main
struct GoldenClient {
    let keys: Keyspace

    static func main() async throws {
        var configuration = TenonClient.Configuration()
        configuration.isInsecure = true
        configuration.timeout = .seconds(60)
        try await withTenonClient(endpoints: ["127.0.0.1:7501"], configuration: configuration) {
            let client = GoldenClient(keys: $0.keyspace("default"))
            let (table, queue) = (GoldenTable(keys: client.keys), GoldenQueue(keys: client.keys))
            switch CommandLine.arguments.last {
            case "write":
                try await client.write()
                try await table.write()
                try await queue.write()
            case "read":
                try await client.read()
                try await table.read()
                try await queue.read()
            case "continue":
                try await client.appendFurther()
                try await table.change()
                try await queue.drain()
            default: throw Mismatch(description: "usage: golden-client write | read | continue")
            }
        }
    }

    private struct Request: Encodable {
        var to = "zoë/1"
        var amount = 30
    }

    private let parts: [TupleKey.Part] = [
        .null, .bytes(Bytes([0, 255] as [UInt8])), .text("zoë\0"),
        .tuple(TupleKey(parts: [.text("in"), .null])), .integer(Int128(Int64.min)),
        .integer(Int128(UInt64.max)), .double(-1.5), .bool(true), .uuid(0x1234),
    ]
    private let date = Date(timeIntervalSince1970: 1_700_000_000.125)

    private func write() async throws {
        try await keys.put(TupleKey(parts: [.text("tuple"), .text("swift")] + parts), "swift")
        _ = try await keys.transaction(once: TupleKey("payment", "swift"), request: Request()) {
            $0.add(30, to: "balance")
            $0.append(to: TupleKey("entry"), "first")
            $0.append(to: TupleKey("entry"), "second")
            return "paid by swift"
        }
        try await keys.transaction(once: TupleKey("closing", date), request: [date]) { tx in
            tx.append(to: TupleKey("entry"), "third")
        }
    }

    private func read() async throws {
        let tuples = try await keys.page(TupleKey("tuple").prefixRange, limit: 9).items
        try require(
            tuples.map { try TupleKey(bytes: $0.key).parts },
            ["python", "swift"].map { [.text("tuple"), .text($0)] + parts })
        for writer in ["python", "swift"] {
            let key = TupleKey("payment", writer)
            let result = try await keys.transaction(once: key, request: Request()) { _ in "again" }
            try require(result, "paid by \(writer)")
            try await require(refusal: .keyReused) {
                _ = try await keys.transaction(once: key, request: Request(amount: 31)) { _ in "" }
            }
        }
        try await keys.transaction(once: TupleKey("closing", date), request: [date]) { tx in
            tx.append(to: TupleKey("entry"), "again")
        }
        try require(await keys.get("balance")?.text, "60")
        try require(await entries(), ["first", "second", "third", "python"])
    }

    private func appendFurther() async throws {
        try await keys.transaction { $0.append(to: TupleKey("entry"), "last") }
        try require(await entries(), ["first", "second", "third", "python", "last"])
    }

    private func entries() async throws -> [String?] {
        try await keys.page(TupleKey("entry").prefixRange, limit: 9).items.map(\.value.text)
    }
}

struct Mismatch: Error, CustomStringConvertible { let description: String }

func require<Value: Equatable>(_ found: Value, _ expected: Value) throws {
    guard found != expected else { return }
    throw Mismatch(description: "found \(found), but expected \(expected)")
}

func require(refusal: TenonError.Kind, _ body: () async throws -> Void) async throws {
    do {
        try await body()
    } catch let error as TenonError where error.kind == refusal {
        return
    }
    throw Mismatch(description: "a call has succeeded, but must fail as \(refusal)")
}
