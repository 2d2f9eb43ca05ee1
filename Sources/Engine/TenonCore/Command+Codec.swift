/// The numbers of command kinds on disk and on the wire. A number is never reused for another
/// meaning.
@usableFromInline package enum CommandKind: UInt8, Sendable {
    case put = 1
    case delete = 2
    case deleteRange = 3
    case transaction = 4
    case get = 5
    case raiseHistoryFloor = 6
    case contentDigest = 7
    case expire = 8
    // The numbers 9 and 10 are reserved.
    case raiseRulesFloor = 11
    case add = 12
    case putExpiring = 13
    case raiseSessionFloor = 14
    case addExpiring = 15
    case prepare = 16
    case commit = 17
    case abort = 18
    case refuse = 19
    case forget = 20
    /// A step of a merge of tablets, which is no ``Operation``.
    case merge = 31
    case adjust = 21
    case adjustExpiring = 22
    case append = 23
}

/// The fields before the body of a command. Code that needs only these fields does not decode the
/// whole ``Command``.
package struct CommandHeader: Hashable, Sendable {
    package var kind: CommandKind
    package var session: Session?
    package var taggedFields: Bytes?
    package var terms = LifeCycleTerms()

    package init(from reader: inout ByteReader) throws(DecodingError) {
        kind = try CommandKind(from: &reader)
        let flags = try reader.uint8()
        guard flags & ~(Command.sessionFlag | Command.taggedFieldsFlag | Command.termsFlag) == 0
        else {
            throw .unknownKind(field: "command flags", value: UInt64(flags))
        }
        session = flags & Command.sessionFlag == 0 ? nil : try Session(from: &reader)
        taggedFields =
            flags & Command.taggedFieldsFlag == 0
            ? nil
            : try reader.lengthPrefixedBytes(
                "tagged fields", atMost: Command.taggedFieldsBytesMax)
        if flags & Command.termsFlag != 0 { terms = try LifeCycleTerms(from: &reader) }
    }
}

extension Command {
    static let sessionFlag: UInt8 = 1
    fileprivate static let taggedFieldsFlag: UInt8 = 2
    fileprivate static let termsFlag: UInt8 = 4
    /// The largest size of the tagged fields of one command, in bytes.
    package static let taggedFieldsBytesMax = 4_096

    package func encode(to writer: inout ByteWriter) {
        Command.encode(operation, session, taggedFields, terms, to: &writer)
    }

    /// Encodes a command from its parts, without a copy of the operation.
    package static func encode(
        _ operation: borrowing Operation, _ session: Session?, _ taggedFields: Bytes? = nil,
        _ terms: LifeCycleTerms = LifeCycleTerms(), to writer: inout ByteWriter
    ) {
        writer.uint8(operation.kind.rawValue)
        writer.uint8(
            (session.map { _ in Command.sessionFlag } ?? 0)
                | (taggedFields.map { _ in Command.taggedFieldsFlag } ?? 0)
                | (terms.isEmpty ? 0 : Command.termsFlag))
        session?.encode(to: &writer)
        if let taggedFields { writer.lengthPrefixed(taggedFields) }
        if !terms.isEmpty { terms.encode(to: &writer) }
        operation.encodeBody(to: &writer)
    }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        encode(to: &writer)
        return writer.take()
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let header = try CommandHeader(from: &reader)
        session = header.session
        taggedFields = header.taggedFields
        terms = header.terms
        operation = try Operation(kind: header.kind, from: &reader)
    }
}

extension CommandKind {
    init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let kind = CommandKind(rawValue: byte) else {
            throw .unknownKind(field: "command", value: UInt64(byte))
        }
        self = kind
    }
}

extension Operation {
    var kind: CommandKind {
        switch self {
        case .put: .put
        case .delete: .delete
        case .deleteRange: .deleteRange
        case .transaction: .transaction
        case .get: .get
        case .raiseHistoryFloor: .raiseHistoryFloor
        case .raiseRulesFloor: .raiseRulesFloor
        case .raiseSessionFloor: .raiseSessionFloor
        case .contentDigest: .contentDigest
        case .putExpiring: .putExpiring
        case .append: .append
        case .add(let addition) where addition.isShared:
            addition.mayExpire ? .adjustExpiring : .adjust
        case .add(let addition): addition.mayExpire ? .addExpiring : .add
        case .expire: .expire
        case .step(let step): step.kind
        }
    }

    func encodeBody(to writer: inout ByteWriter) {
        switch self {
        case .put(let key, let value, let condition):
            condition.encode(to: &writer)
            writer.lengthPrefixed(key)
            writer.lengthPrefixed(value)
        case .delete(let key, let condition):
            condition.encode(to: &writer)
            writer.lengthPrefixed(key)
        case .deleteRange(let from, let to):
            writer.lengthPrefixed(from)
            writer.flag(to != nil)
            if let to { writer.lengthPrefixed(to) }
        case .transaction(let transaction):
            transaction.encode(to: &writer)
        case .get(let key):
            writer.lengthPrefixed(key)
        case .raiseHistoryFloor(let floor), .raiseRulesFloor(let floor),
            .raiseSessionFloor(let floor):
            writer.identifier(floor)
        case .contentDigest:
            break
        case .putExpiring(let key, let value, let lifetime):
            writer.lengthPrefixed(key)
            writer.lengthPrefixed(value)
            writer.uint64(UInt64(lifetime.wholeMilliseconds))
        case .append(let key, let value):
            writer.lengthPrefixed(key.template)
            writer.lengthPrefixed(value)
        case .add(let addition):
            addition.encode(to: &writer)
        case .expire(let expiries):
            writer.uint32(UInt32(expiries.count))
            for expiry in expiries { expiry.encode(to: &writer) }
        case .step(let step):
            step.encodeBody(to: &writer)
        }
    }

    /// Reads the body of a command of this kind.
    package init(kind: CommandKind, from reader: inout ByteReader) throws(DecodingError) {
        switch kind {
        case .put:
            let condition = try Condition(from: &reader)
            let key = try reader.key()
            self = .put(
                key: key,
                value: try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax),
                condition: condition)
        case .delete:
            let condition = try Condition(from: &reader)
            self = .delete(key: try reader.key(), condition: condition)
        case .deleteRange:
            let from = try reader.key()
            self = .deleteRange(from: from, to: try reader.flag("range end") ? reader.key() : nil)
        case .transaction:
            self = .transaction(try Transaction(from: &reader))
        case .get:
            self = .get(key: try reader.key())
        case .raiseHistoryFloor:
            self = .raiseHistoryFloor(to: try reader.identifier(Timestamp.self))
        case .raiseRulesFloor:
            self = .raiseRulesFloor(to: try reader.identifier(Timestamp.self))
        case .raiseSessionFloor:
            self = .raiseSessionFloor(to: try reader.identifier(Timestamp.self))
        case .contentDigest:
            self = .contentDigest
        case .putExpiring:
            self = .putExpiring(
                key: try reader.key(),
                value: try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax),
                lifetime: try reader.lifetime())
        case .append:
            guard let key = AppendedKey(template: try reader.key()) else {
                throw .malformed("the key of an append")
            }
            self = .append(
                key, value: try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax))
        case .add, .addExpiring:
            self = .add(try Addition(from: &reader, mayExpire: kind == .addExpiring))
        case .adjust, .adjustExpiring:
            self = .add(try Addition(from: &reader, mayExpire: kind == .adjustExpiring).shared)
        case .expire:
            var expiries: [Expiry] = []
            for _ in 0..<(try reader.count("expiries", itemBytes: 30, atMost: Expiry.countMax)) {
                expiries.append(try Expiry(from: &reader))
            }
            self = .expire(expiries)
        case .prepare, .commit, .abort, .refuse, .forget:
            self = .step(try CommitStep(kind: kind, from: &reader))
        case .merge: throw .unknownKind(field: "command", value: UInt64(kind.rawValue))
        }
    }
}

extension Transaction {
    /// The number that announces scanned ranges. No count of conditions is so high.
    private static let scannedMark = UInt32.max

    /// Layout: three lists (conditions, then, else), each with a count 4 and its items. An
    /// operation is kind 1 · body. A transaction with scans begins with mark 4 · ranges.
    func encode(to writer: inout ByteWriter) {
        if !scanned.isEmpty {
            writer.uint32(Transaction.scannedMark)
            scanned.encodeScanned(to: &writer)
        }
        writer.uint32(UInt32(conditions.count))
        for item in conditions {
            writer.lengthPrefixed(item.key)
            item.condition.encode(to: &writer)
        }
        Transaction.encode(then.span, to: &writer)
        Transaction.encode(`else`.span, to: &writer)
    }

    private static func encode(_ operations: Span<Operation>, to writer: inout ByteWriter) {
        writer.uint32(UInt32(operations.count))
        for place in operations.indices {
            writer.uint8(operations[place].kind.rawValue)
            operations[place].encodeBody(to: &writer)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        (conditions, scanned) = ([], [])
        var ahead = reader
        if try ahead.uint32() == Transaction.scannedMark {
            scanned = try ahead.scannedRanges()
            reader = ahead
        }
        let conditionCount = try reader.count(
            "conditions", itemBytes: 5, atMost: Limits.transactionOperationsMax)
        conditions.reserveCapacity(conditionCount)
        for _ in 0..<conditionCount {
            let key = try reader.key()
            conditions.append(KeyCondition(key: key, condition: try Condition(from: &reader)))
        }
        then = try Transaction.operations(from: &reader)
        `else` = try Transaction.operations(from: &reader)
        guard operationCount <= Limits.transactionOperationsMax else {
            throw .tooLong(
                field: "transaction", count: operationCount,
                bound: Limits.transactionOperationsMax)
        }
    }

    private static func operations(
        from reader: inout ByteReader
    ) throws(DecodingError) -> [Operation] {
        let count = try reader.count(
            "operations", itemBytes: 5, atMost: Limits.transactionOperationsMax)
        var operations: [Operation] = []
        operations.reserveCapacity(count)
        for _ in 0..<count {
            let kind = try CommandKind(from: &reader)
            // Only plain reads and writes may be nested, so a message cannot make the decoder
            // recurse.
            switch kind {
            case .put, .delete, .deleteRange, .get, .putExpiring, .add, .addExpiring, .adjust,
                .adjustExpiring, .append:
                operations.append(try Operation(kind: kind, from: &reader))
            case .merge, .transaction, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor,
                .contentDigest, .expire,
                .prepare, .commit, .abort, .refuse, .forget:
                throw .unknownKind(field: "operation", value: UInt64(kind.rawValue))
            }
        }
        return operations
    }
}

extension ByteReader {
    /// Reads a key with its length, at most ``Limits/keyBytesMax`` bytes.
    package mutating func key() throws(DecodingError) -> Bytes {
        try lengthPrefixedBytes("key", atMost: Limits.keyBytesMax)
    }
}

extension Command {
    /// Whether an encoded command only deletes. Nodes accept deletes even if the disk is full
    /// (Rule L6).
    package static func isDelete(_ encoded: Bytes) -> Bool {
        guard !encoded.isEmpty, let kind = CommandKind(rawValue: encoded[0]) else { return false }
        return kind == .delete || kind == .deleteRange
    }

    /// Whether an encoded command is a transaction, or a part of one, that writes no value. A full
    /// disk accepts these too (Rule L6). - Complexity: O(steps).
    package static func isTransactionWithoutValues(_ encoded: Bytes) -> Bool {
        var reader = ByteReader(encoded)
        guard let steps = (try? Command(from: &reader))?.operation.steps,
            !isPlanted(.fullDiskRefusesTransactions)
        else { return false }
        let kinds = steps.allSteps.map(\.kind)
        // The session table would store the values of mere gets. Another part may have the deletes.
        return kinds.allSatisfy { [.delete, .deleteRange, .get].contains($0) }
            && (isPrepare(encoded) || kinds.isEmpty || kinds.contains { $0 != .get })
    }

    /// Whether the command that begins at `offset` has tagged fields.
    package static func hasTaggedFields(_ encoded: Bytes, at offset: Int) -> Bool {
        encoded.count > offset + 1 && encoded[offset + 1] & taggedFieldsFlag != 0
    }

    /// Whether an encoded command asks for a vote (Rule S10).
    package static func isPrepare(_ encoded: Bytes) -> Bool {
        !encoded.isEmpty && encoded[0] == CommandKind.prepare.rawValue
    }
}
