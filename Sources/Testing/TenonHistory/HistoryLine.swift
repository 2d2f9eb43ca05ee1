import FoundationEssentials
import TenonChecker
import TenonCore

/// An operation as a line of a history file. The line is a JSON object with these fields:
///
///     p                  the worker, a number
///     t0, t1             start and end in ns on one monotonic clock; t1 is null without an answer
///     op                 get, getMany, put, delete, cas, scan, deleteRange or txn; another name
///                        stands for an operation that no checker models
///     res                ok, fail (never applied) or unknown (applied now, later or never)
///     at                 tablet and version of the answer: {"tablet":2,"version":"…"} (Rule S7)
///     key, value         the key of the operation, and the value of a put or a cas
///     expect             condition of a cas or a delete: the old value, null for a missing key,
///                        {"version":"…"} or {"present":true}
///     read               the value that the operation found; null for a missing key
///     version            the version of a write, or of the value that a read found
///     found              for a delete: whether the key had a value
///     asOf               for a read at a version: this version
///     from, to           the range of a scan or a deleteRange
///     limit, reverse     the parameters of a scan
///     items              the result of a scan: [{"key":…,"value":…,"version":"…"}]
///     rest               for a page before the last page of a scan: the key where the next page
///                        begins; for a reverse scan, the key where the next page ends
///     keys               for a getMany: its keys
///     values             for each key of a getMany: null, or {"value":…,"version":"…"}
///     if                 for a txn: its conditions, each with its key (``HistoryPart``)
///     then, else         the steps that run if all conditions hold, or otherwise (``HistoryStep``)
///     succeeded          whether all conditions held
///     results            the result of each step that ran (``HistoryPart``)
///
/// Keys and values are text. If the bytes are not UTF-8, the field contains base64, and its name
/// ends with "64". Versions are decimal numbers as text. Readers accept any order of the fields,
/// and ignore unknown fields.
struct HistoryLine: HistoryFields {
    private struct Point: Codable {
        let tablet: WholeNumber
        let version: VersionText
    }

    /// The field `expect`: the old value, or another condition.
    private enum Expectation: Codable {
        case value(String)
        case other(HistoryPart)

        init(from decoder: any Decoder) throws {
            let text = try? String(from: decoder)
            self = try text.map(Self.value) ?? .other(HistoryPart(from: decoder))
        }

        func encode(to encoder: any Encoder) throws {
            switch self {
            case .value(let text): try text.encode(to: encoder)
            case .other(let condition): try condition.encode(to: encoder)
            }
        }
    }

    private let p: WholeNumber
    private let t0: WholeNumber
    private let t1: WholeNumber??
    private var op = ""
    private let res: String
    private var at: Point?
    private var key: String?
    private var key64: Data?
    private var value: String?
    private var value64: Data?
    private var expect: Expectation??
    private var expect64: Data?
    private var read: String??
    private var read64: Data?
    private var version: VersionText?
    private var found: Bool?
    private var asOf: VersionText?
    private var from: String?
    private var from64: Data?
    private var to: String?
    private var to64: Data?
    private var limit: WholeNumber?
    private var reverse: Bool?
    private var items: [HistoryPart]?
    private var rest: String?
    private var rest64: Data?
    private var keys: [String]?
    private var keys64: [Data]?
    private var values: [HistoryPart?]?
    private var `if`: [HistoryPart]?
    private var then: [HistoryStep]?
    private var `else`: [HistoryStep]?
    private var succeeded: Bool?
    private var results: [HistoryPart]?

    // MARK: Writing

    init(_ operation: HistoryOperation) {
        p = WholeNumber(operation.worker)
        t0 = WholeNumber(operation.sentAt.nanoseconds)
        t1 = .some(operation.answeredAt.map { WholeNumber($0.nanoseconds) })
        res = operation.result.rawValue
        at = operation.at.map {
            Point(tablet: WholeNumber($0.tablet.rawValue), version: VersionText($0.version))
        }
        version = operation.version.map(VersionText.init)
        found = operation.found
        asOf = operation.asOf.map(VersionText.init)
        self[\.key, \.key64] = operation.key
        self[\.rest, \.rest64] = operation.rest
        switch operation.read {
        case nil: break
        case .absent: read = .some(nil)
        case .value(let bytes):
            read = bytes.text.map { .some($0) }
            read64 = bytes.dataUnlessText
        }
        writeAction(of: operation)
    }

    private mutating func writeAction(of operation: HistoryOperation) {
        switch operation.action {
        case .get: op = "get"
        case .delete: op = "delete"
        case .other(let name): op = name
        case .put(_, let value):
            op = "put"
            self[\.value, \.value64] = value
        case .compareAndSet(_, let value, let condition):
            op = "cas"
            self[\.value, \.value64] = value
            writeExpectation(condition)
        case .compareAndDelete(_, let condition):
            op = "delete"
            writeExpectation(condition)
        case .scan(let from, let to, let limit, let isReverse):
            op = "scan"
            self[\.from, \.from64] = from
            self[\.to, \.to64] = to
            self.limit = limit.map { WholeNumber($0) }
            reverse = isReverse ? true : nil
            items = operation.items.map { HistoryPart($0) }
        case .deleteRange(let from, let to):
            op = "deleteRange"
            self[\.from, \.from64] = from
            self[\.to, \.to64] = to
        case .getMany(let wanted):
            op = "getMany"
            let texts = wanted.compactMap(\.text)
            keys = texts.count == wanted.count ? texts : nil
            keys64 = keys == nil ? wanted.map { Data($0.array) } : nil
            values = operation.values.map { $0.map { HistoryPart(value: $0) } }
        case .transaction(let transaction):
            op = "txn"
            `if` = transaction.conditions.map { HistoryPart($0.condition, of: $0.key) }
            then = transaction.then.map { HistoryStep($0) }
            `else` = transaction.else.map { HistoryStep($0) }
            succeeded = operation.succeeded
            results = succeeded == nil ? nil : operation.results.map { HistoryPart($0) }
        }
    }

    private mutating func writeExpectation(_ condition: Condition) {
        switch condition {
        case .none: break
        case .absent: expect = .some(nil)
        case .present, .version: expect = .other(HistoryPart(condition))
        case .value(let bytes):
            expect = bytes.text.map { .value($0) }
            expect64 = bytes.dataUnlessText
        }
    }

    // MARK: Reading

    func operation() throws -> HistoryOperation {
        let answeredAt = t1.flatMap { $0?.value }
        guard answeredAt ?? t0.value >= t0.value else { throw HistoryError.field("t1") }
        let readBytes = Bytes(text: read.flatMap { $0 }, base64: read64)
        var operation = try HistoryOperation(
            worker: Int(clamping: p.value), sentAt: Instant(nanoseconds: t0.value),
            answeredAt: answeredAt.map { Instant(nanoseconds: $0) }, action: action(),
            result: HistoryOperation.Result(rawValue: res).required("res"),
            read: readBytes.map { .value($0) } ?? read.map { _ in .absent },
            version: version?.timestamp, found: found,
            at: at.map { .init(tablet: TabletID($0.tablet.value), version: $0.version.timestamp) },
            asOf: asOf?.timestamp, items: (items ?? []).map { try $0.item() })
        operation.rest = self[\.rest, \.rest64]
        operation.values = try (values ?? []).map { try $0?.storedValue() }
        operation.succeeded = succeeded
        if case .transaction(let transaction) = operation.action, let succeeded {
            let steps = succeeded ? transaction.then : transaction.else
            guard results?.count ?? 0 == steps.count else { throw HistoryError.field("results") }
            operation.results = try zip(results ?? [], steps).map { try $0.result(of: $1) }
        }
        return operation
    }

    private func action() throws -> HistoryOperation.Action {
        let key = self[\.key, \.key64]
        let value = self[\.value, \.value64]
        let from = self[\.from, \.from64] ?? Bytes()
        let to = self[\.to, \.to64]
        switch op {
        case "get": return try .get(key: key.required("key"))
        case "put": return try .put(key: key.required("key"), value: value.required("value"))
        case "cas":
            return try .compareAndSet(
                key: key.required("key"), value: value.required("value"), expect: expectation())
        case "delete" where try expectation() == .none: return try .delete(key: key.required("key"))
        case "delete": return try .compareAndDelete(key: key.required("key"), expect: expectation())
        case "scan":
            return .scan(
                from: from, to: to, limit: limit.map { Int(clamping: $0.value) },
                isReverse: reverse ?? false)
        case "deleteRange": return .deleteRange(from: from, to: to)
        case "getMany":
            return .getMany(
                keys: keys?.map { Bytes($0) } ?? (keys64 ?? []).map { Bytes(Array($0)) })
        case "txn":
            return try .transaction(
                Transaction(
                    conditions: (`if` ?? []).map { try $0.keyCondition() },
                    then: (then ?? []).map { try $0.operation() },
                    else: (`else` ?? []).map { try $0.operation() }))
        default: return .other(name: op)
        }
    }

    private func expectation() throws(HistoryError) -> Condition {
        switch expect {
        case .none: expect64.map { .value(Bytes(Array($0))) } ?? .none
        case .some(.none): .absent
        case .some(.value(let text)?): .value(Bytes(text))
        case .some(.other(let part)?): try part.condition(in: "expect")
        }
    }
}
