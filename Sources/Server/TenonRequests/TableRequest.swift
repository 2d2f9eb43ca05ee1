import TenonClient
import TenonCore
import TenonText

/// A request for a table, as `Docs/Reference/Records.md` describes it.
package struct TableRequest: Sendable {
    private enum Work {
        case change([RecordChange], within: OpenTransaction?)
        case find(Search, at: Version?, within: OpenTransaction?)
        case build(after: IndexBuild.Position?)
        case dropIndex(String)
    }

    private struct Search {
        let index: String
        let exactly: JSON?
        let from: JSON?
        let to: JSON?
        let isReversed: Bool
        let limit: Int
        let after: Bytes?
    }

    private static let itemsMax = 1_000

    private let table: TableRules
    private let work: Work

    /// Returns nil if `name` is another operation.
    init?(_ name: String, _ json: JSON) throws(InputError) {
        func table(with fields: [String]) throws(InputError) -> TableRules {
            try json.accept(["table"] + fields + JSONRequest.commonFields, in: name)
            return try json.table()
        }
        switch name {
        case "changeRecords":
            let table = try table(with: ["changes", "within"])
            let changes = try json.list("changes").map { item throws(InputError) in
                try item.change(in: table)
            }
            guard (1...Limits.transactionOperationsMax).contains(changes.count) else {
                throw InputError("\"changes\" needs 1 to \(Limits.transactionOperationsMax) items")
            }
            (self.table, work) = (table, .change(changes, within: try json.openTransaction()))
        case "find":
            self.table = try table(
                with: ["index", "is", "from", "to", "reverse", "limit", "after", "at", "within"])
            work = .find(
                try Self.search(json), at: try json.version("at"),
                within: try json.openTransaction())
        case "buildIndexes":
            self.table = try table(with: ["after"])
            work = .build(after: try json.continuation { IndexBuild.Position($0) })
        case "dropIndex":
            self.table = try table(with: ["index"])
            work = .dropIndex(try json.textNeeded("index"))
        default: return nil
        }
    }

    private static func search(_ json: JSON) throws(InputError) -> Search {
        guard json["from64"] == nil, json["to64"] == nil else {
            throw InputError("\"from\" and \"to\" of a search are values of JSON, not base64")
        }
        guard json["is"] == nil || json["from"] ?? json["to"] == nil else {
            throw InputError("give \"is\", or \"from\" and \"to\", not both")
        }
        return Search(
            index: try json.textNeeded("index"), exactly: json["is"], from: json["from"],
            to: json["to"], isReversed: try json.flag("reverse"),
            limit: try json.count("limit", 1...itemsMax) ?? itemsMax,
            after: try json.continuation(Base64.decode))
    }

    /// Whether the request commits a write that a repetition would apply again.
    var commitsChanges: Bool { if case .change(_, nil) = work { true } else { false } }

    /// Executes the request, and returns the members of its answer.
    func perform(on keys: Keyspace, timeout: Duration) async throws -> [JSON.Member] {
        switch work {
        case .change(let changes, nil):
            let version = try await keys.versionedTransaction(timeout: timeout) {
                try await $0.apply(changes, to: table)
            }.version
            return version.map { [.init("version", .version($0))] } ?? []
        case .change(let changes, let open?):
            return try await Self.continuing(open, on: keys, at: nil, timeout: timeout) {
                try await $0.apply(changes, to: table)
                return []
            }
        case .find(let search, let version, nil):
            return try await keys.reading(table.keys, at: version, timeout: timeout) {
                try await find(search, in: $0)
            }
        case .find(let search, let version, let open?):
            return try await Self.continuing(open, on: keys, at: version, timeout: timeout) {
                try await find(search, in: $0)
            }
        case .build(let position):
            let next = try await IndexBuild(of: table, in: keys).step(after: position)
            return next.map { [.init("next", .string($0.description))] } ?? []
        case .dropIndex(let name):
            try await keys.dropIndex(name, of: table)
            return []
        }
    }

    private func find(_ wanted: Search, in scope: TransactionScope) async throws -> [JSON.Member] {
        var search = try await IndexSearch(index: wanted.index, of: table, in: scope)
        let fields = search.fields ?? []
        func part(_ value: JSON) throws -> TupleKey.Part {
            guard let part = fields.part(of: value) else {
                throw table.error(.invalid, "the index \"\(wanted.index)\" takes \(fields.text)")
            }
            return part
        }
        if case .array(let values) = wanted.exactly, values.count < fields.count {
            throw table.error(.invalid, "\"is\" needs a value for each of \(fields.text)")
        }
        if let value = wanted.exactly { search.keep(try part(value)) }
        search.keep(from: try wanted.from.map(part), to: try wanted.to.map(part))
        search.order(isReversed: wanted.isReversed, after: wanted.after)
        var limit = wanted.limit
        while true {
            do {
                let matches = try await search.run(limit: limit, in: scope)
                let last = matches.count == limit ? matches.last : nil
                return [AnswerJSON.member(of: matches.map(\.record))]
                    + (last.map { [.init("next", .string(Base64.encode($0.entry)))] } ?? [])
            } catch let error as TenonError where error.kind == .tooLarge && limit > 1 {
                // Large records end the page early.
                limit = max(1, limit / 4)
            }
        }
    }

    private static func continuing(
        _ open: OpenTransaction, on keys: Keyspace, at version: Version?, timeout: Duration,
        _ body: (TransactionScope) async throws -> [JSON.Member]
    ) async throws -> [JSON.Member] {
        let (result, further) = try await keys.continuing(open, at: version, timeout: timeout, body)
        switch result {
        case .success(let members): return members + further.members
        case .failure(let error):
            return [.init("refusal", AnswerJSON.failure(error))] + further.members
        }
    }
}

extension OpenTransaction {
    fileprivate var members: [JSON.Member] {
        let reads = reads.sorted { $0.key < $1.key }.map { key, value in
            JSON.object([.init("key", bytes: key)] + (value.map(JSON.members(of:)) ?? []))
        }
        let steps = writes.map { write -> JSON in
            let key = JSON.Member("key", bytes: write.key ?? Bytes())
            guard case .put(_, let value, _) = write else {
                return .object([.init("op", "delete"), key])
            }
            return .object([.init("op", "put"), key, .init("value", bytes: value)])
        }
        let ranges = scanned.map { JSON.object(JSON.range(from: $0.lower, to: $0.upper)) }
        return [
            .init("reads", .array(reads)), .init("scanned", .array(ranges)),
            .init("then", .array(steps)),
        ]
    }
}
