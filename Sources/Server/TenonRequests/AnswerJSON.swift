package import TenonClient
package import TenonCore
package import TenonText

/// The JSON answers of `tenon pipe`, of HTTP and of the option `--json`. `Docs/Reference/JSON.md` describes
/// them.
package enum AnswerJSON {
    /// The answer to a put.
    package static func written(_ written: Response<Version>) -> JSON {
        ok([.init("version", .version(written.value))], at: written.at)
    }

    /// The answer to an add.
    package static func added(_ sum: Response<StoredValue>) -> JSON {
        ok(JSON.found(sum.value), at: sum.at)
    }

    /// An event of a watch.
    package static func event(_ event: WatchEvent) -> JSON {
        let changes = event.changes.map { change -> JSON in
            switch change {
            case .put(let key, let value):
                .object([
                    .init("op", "put"), .init("key", bytes: key), .init("value", bytes: value),
                ])
            case .delete(let key): .object([.init("op", "delete"), .init("key", bytes: key)])
            case .deleteRange(let from, let to):
                .object([.init("op", "deleteRange")] + JSON.range(from: from, to: to))
            }
        }
        return [
            "version": .version(event.version), "changes": .array(changes),
            "position": .string(Base64.encode(event.position.bytes)),
        ]
    }

    /// The history of a key.
    package static func history(_ values: [PastValue]) -> JSON {
        let items = values.map { past in
            JSON.object(
                [
                    .init("version", .version(past.version)),
                    .init("found", .bool(past.bytes != nil)),
                ]
                    + (past.bytes.map { [.init("value", bytes: $0)] } ?? []))
        }
        return ok([.init("items", .array(items))], at: nil)
    }

    /// The answer to a get.
    package static func got(_ read: Response<StoredValue?>) -> JSON {
        ok(JSON.found(read.value), at: read.at, read.age)
    }

    /// The answer to a get that asks for the lifetime.
    package static func gotWithLifetime(_ read: Response<ExpiringValue?>) -> JSON {
        let left = read.value?.expiresIn.map { JSON.number("\(TimeSpan($0).wholeMilliseconds)") }
        let lifetime = left.map { [JSON.Member("expiresInMs", $0)] } ?? []
        return ok(JSON.found(read.value?.stored) + lifetime, at: read.at, read.age)
    }

    /// The answer to a getMany. If the keys are in several tablets, each item has its own `at`, and
    /// the answer has the `at` of the first item.
    package static func gotMany(_ reads: [Response<StoredValue?>]) -> JSON {
        let isOfOneTablet = Set(reads.map(\.at)).count <= 1
        let items = reads.map { read in
            JSON.object(
                JSON.found(read.value) + (isOfOneTablet ? [] : [.init("at", point(read.at))]))
        }
        guard let first = reads.first else { return ok([.init("items", .array([]))], at: nil) }
        return ok(
            [.init("items", .array(items))], at: first.at, ReadAge.oldest(reads.map(\.age)))
    }

    /// The answer to a delete.
    package static func deleted(_ deleted: DeleteResult) -> JSON {
        ok(
            [.init("version", .version(deleted.version)), .init("found", .bool(deleted.found))],
            at: deleted.at)
    }

    /// The answer to a deleteRange. If the deletion was not atomic, `points` lists the point of
    /// each part.
    package static func deletedRange(_ deleted: RangeDeletion) -> JSON {
        var members = [JSON.Member("version", .version(deleted.version))]
        if !deleted.isAtomic {
            members.append(.init("points", .array(deleted.points.map(point))))
        }
        return ok(members, at: deleted.at)
    }

    /// The answer to a scan.
    package static func page(_ page: ScanPage) -> JSON { listed(rows(page)) }

    /// The items of a scan or a page, and its answer without them.
    package typealias Rows = (items: [Item], rest: JSON)

    static func rows(_ page: ScanPage) -> Rows {
        let next = page.next.map { [JSON.Member("page", .string(Base64.encode($0.bytes)))] } ?? []
        return (page.items, ok(next, at: page.at, page.age))
    }

    static func rows(_ page: KeyPage) -> Rows {
        let next = page.next.map { [JSON.Member("next", .string($0.description))] } ?? []
        return (page.items, ok(next, at: nil))
    }

    /// The answer to a scan or a page.
    static func listed(_ rows: Rows) -> JSON {
        guard case .object(var members) = rows.rest else { return rows.rest }
        members.insert(member(of: rows.items), at: 1)
        return .object(members)
    }

    /// The answer to a receipt.
    static func receipt(_ read: Response<StoredValue?>, of request: BusinessRequest)
        throws(TenonError) -> JSON
    {
        guard let stored = read.value?.bytes else {
            return ok([.init("found", false)], at: read.at)
        }
        let answer: JSON.Member =
            if let key = try request.decline(in: stored) {
                .init("declined", bytes: key)
            } else {
                .init("result", bytes: try request.result(in: stored))
            }
        return ok([.init("found", true), answer], at: read.at)
    }

    static func member(of items: [Item]) -> JSON.Member {
        let objects = items.map { item in
            JSON.object([.init("key", bytes: item.key)] + JSON.members(of: item.value))
        }
        return JSON.Member("items", .array(objects))
    }

    /// The answer to a snapshot.
    static func snapshot(_ version: Version) -> JSON {
        ok([.init("version", .version(version))], at: nil)
    }

    /// The answer to a transaction that names the cause of its failure.
    static func explained(
        _ result: TransactionResult, of transaction: Transaction, valueBytesMax: Int
    ) -> JSON {
        if result.succeeded { return transacted(result, valueBytesMax: valueBytesMax) }
        let failed: [JSON.Member] =
            transaction.cause(of: result).map {
                [
                    .init("by", $0.isCondition ? "condition" : "addition"),
                    .init("key", bytes: $0.key),
                ] + JSON.found($0.current) + ($0.isMalformed ? [.init("malformed", true)] : [])
            } ?? [.init("by", "range")]
        return ok(
            [
                .init("succeeded", false), .init("results", .array([])),
                .init("failed", .object(failed)), .init("version", .version(result.version)),
            ], at: result.at)
    }

    /// The answer to a transaction. The transaction has run, so values that do not fit cause no
    /// error: their results have `valueOmitted` instead.
    ///
    /// - Parameter valueBytesMax: the size of the values that fit even if each byte needs an
    ///   escape. Other values may fill an answer of the same size.
    package static func transacted(_ transaction: TransactionResult, valueBytesMax: Int = .max)
        -> JSON
    {
        var bytesLeft = min(valueBytesMax, .max / JSON.escapedBytesMax) * JSON.escapedBytesMax
        let results = transaction.results.map { step in
            let bytes = step.storedValue.map { JSON.encodedSize(of: $0.bytes) } ?? 0
            guard bytes <= bytesLeft else { return resultWithoutValue(step) }
            bytesLeft -= bytes
            return JSON.result(step)
        }
        return ok(
            [
                .init("succeeded", .bool(transaction.succeeded)), .init("results", .array(results)),
                .init("version", .version(transaction.version)),
            ], at: transaction.at)
    }

    private static func resultWithoutValue(_ step: OperationResult) -> JSON {
        let empty = JSON.result(step.mapValue { StoredValue(bytes: Bytes(), version: $0.version) })
        guard case .object(let members) = empty else { return empty }
        return .object(members.map { $0.name == "value" ? .init("valueOmitted", true) : $0 })
    }

    /// The answer for an error.
    package static func failure(_ error: TenonError) -> JSON {
        var members: [JSON.Member] = [
            .init("ok", false), .init("error", .string(error.kind.description)),
            .init("outcome", .string(error.outcome.rawValue)),
            .init("message", .string(error.message)),
        ]
        if let retryAfter = error.retryAfter {
            let (seconds, atto) = retryAfter.components
            members.append(
                .init("retryAfterMs", .integer(seconds * 1_000 + atto / 1_000_000_000_000_000)))
        }
        if error.kind == .conditionFailed { members += JSON.found(error.current) }
        if let key = error.failedKey { members.append(.init("key", bytes: key)) }
        if let at = error.at { members.append(.init("at", point(at))) }
        return .object(members)
    }

    /// Parses the page token of an earlier answer.
    package static func token(_ text: String) throws(TenonError) -> ScanToken {
        guard let bytes = Base64.decode(text, bytesMax: ScanToken.bytesMax) else {
            throw TenonError(
                .invalid, .notApplied,
                "the page token is too long, or not base64: pass `page` unchanged")
        }
        return try ScanToken(parsing: bytes)
    }

    private static func ok(
        _ members: [JSON.Member], at point: Point?, _ age: ReadAge = .newest
    ) -> JSON {
        .object(
            [.init("ok", true)] + members + (point.map { [.init("at", self.point($0))] } ?? [])
                + stale(age))
    }

    /// The largest possible age of the data. The JSON contains null if the age is unknown, and no
    /// member for the newest data.
    private static func stale(_ age: ReadAge) -> [JSON.Member] {
        switch age {
        case .newest: []
        case .within(let milliseconds):
            [.init("stale", ["withinMs": .integer(UInt64(milliseconds))])]
        case .unknown: [.init("stale", ["withinMs": .null])]
        }
    }

    private static func point(_ point: Point) -> JSON {
        ["tablet": .integer(point.tablet.rawValue), "version": .version(point.version)]
    }
}
