package import TenonChecker
internal import TenonCore
package import TenonText

/// Operations as lines of a history file. Each line is a JSON object with these fields:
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
///     if, then, else, succeeded, results
///                        for a txn: see `Transaction+JSON.swift`
///
/// Keys and values are text. If the bytes are not UTF-8, the field contains base64, and its name
/// ends with "64". Versions are decimal numbers as text. Readers accept any order of the fields,
/// and ignore unknown fields.
extension HistoryOperation {
    /// The JSON object for the line of this operation.
    package var json: JSON {
        var members: [JSON.Member] = []
        members.reserveCapacity(12)
        members.append(.init("p", .integer(worker)))
        members.append(.init("t0", .integer(sentAt.nanoseconds)))
        members.append(.init("t1", answeredAt.map { .integer($0.nanoseconds) } ?? .null))
        members.append(.init("op", .string(name)))
        if let key { members.append(.init("key", bytes: key)) }
        addAction(to: &members)
        members.append(.init("res", .string(result.rawValue)))
        switch read {
        case nil: break
        case .absent: members.append(.init("read", .null))
        case .value(let bytes): members.append(.init("read", bytes: bytes))
        }
        if let version { members.append(.init("version", .version(version))) }
        if let found { members.append(.init("found", .bool(found))) }
        if let at {
            let point: JSON = [
                "tablet": .integer(at.tablet.rawValue), "version": .version(at.version),
            ]
            members.append(.init("at", point))
        }
        if let asOf { members.append(.init("asOf", .version(asOf))) }
        if let rest { members.append(.init("rest", bytes: rest)) }
        if case .transaction = action, let succeeded {
            members.append(.init("succeeded", .bool(succeeded)))
            members.append(.init("results", .array(results.map(JSON.result))))
        }
        return .object(members)
    }

    private func addAction(to members: inout [JSON.Member]) {
        switch action {
        case .get, .delete, .other: break
        case .put(_, let value): members.append(.init("value", bytes: value))
        case .compareAndSet(_, let value, let expect):
            members += [.init("value", bytes: value)] + expect.expectation
        case .scan(let from, let to, let limit, let isReverse):
            members += JSON.range(from: from, to: to)
            if let limit { members.append(.init("limit", .integer(limit))) }
            if isReverse { members.append(.init("reverse", true)) }
            members.append(.init("items", .array(items.map(\.json))))
        case .deleteRange(let from, let to): members += JSON.range(from: from, to: to)
        case .compareAndDelete(_, let expect): members += expect.expectation
        case .getMany(let keys):
            let stored = values.map { $0.map { JSON.object(JSON.members(of: $0)) } ?? .null }
            members.append(HistoryOperation.member(of: keys))
            members.append(.init("values", .array(stored)))
        case .transaction(let transaction): members += transaction.members
        }
    }

    /// Returns the field `keys` with texts. If any key is not UTF-8, returns `keys64` with all keys
    /// in base64.
    private static func member(of keys: [Bytes]) -> JSON.Member {
        let texts = keys.compactMap(\.text)
        return texts.count == keys.count
            ? .init("keys", .array(texts.map { .string($0) }))
            : .init("keys64", .array(keys.map { .string(Base64.encode($0)) }))
    }

    private var name: String {
        switch action {
        case .get: "get"
        case .put: "put"
        case .delete, .compareAndDelete: "delete"
        case .getMany: "getMany"
        case .transaction: "txn"
        case .compareAndSet: "cas"
        case .scan: "scan"
        case .deleteRange: "deleteRange"
        case .other(let name): name
        }
    }
}

extension HistoryOperation.Item {
    fileprivate var json: JSON {
        var members: [JSON.Member] = [.init("key", bytes: key), .init("value", bytes: value)]
        if let version { members.append(.init("version", .version(version))) }
        return .object(members)
    }
}

extension Condition {
    /// The field `expect` of a conditional write; empty without a condition.
    fileprivate var expectation: [JSON.Member] {
        switch self {
        case .absent: [.init("expect", .null)]
        case .value(let bytes): [.init("expect", bytes: bytes)]
        case .version(let version): [.init("expect", ["version": .version(version)])]
        case .present: [.init("expect", ["present": true])]
        case .none: []
        }
    }
}
