/// The operation of a command, which the state machine executes.
///
/// A client sends a command in the format of the log entry. The leader checks the bytes and copies
/// them once, without encoding the command again.
///
/// Layout of a command:
///
///     kind 1 · flags 1 · session 40 if flagged · tagged fields if flagged ·
///     terms 8 if flagged · body
///     tagged fields: total length 4 · (tag 1 · length 4 · bytes)…
///
/// Tagged fields stay in the log entry. Stores and snapshots do not contain them (Rule F).
package enum Operation: Hashable, Sendable {
    /// Sets a key's value.
    case put(key: Bytes, value: Bytes, condition: Condition)
    /// Removes a key's value.
    case delete(key: Bytes, condition: Condition)
    /// Removes the values of all keys from `from` up to, but without, `to`. Nil means the end of
    /// the keyspace.
    case deleteRange(from: Bytes, to: Bytes?)
    /// Checks conditions, then runs one of two lists of operations.
    case transaction(Transaction)
    /// Reads a key inside a transaction.
    case get(key: Bytes)
    /// Raises the history floor (Rule S4). Leaders propose this command, clients do not.
    case raiseHistoryFloor(to: Timestamp)
    /// Raises the rules floor (Rule P1). Leaders propose this command, clients do not.
    case raiseRulesFloor(to: Timestamp)
    /// Refuses all writes that were first issued before a time (Rule S3). A restore sends this
    /// command, because a backup contains the effects of writes, but not their sessions.
    case raiseSessionFloor(to: Timestamp)
    /// Asks every replica for its content digest at this command's version (Rule S5). Leaders and
    /// operators propose this command, clients do not.
    case contentDigest
    /// Sets a key's value inside a transaction. The value expires after `lifetime` (Rule S12).
    case putExpiring(key: Bytes, value: Bytes, lifetime: TimeSpan)
    /// Sets the value of a new key inside a transaction, after all other steps (Rule S15).
    case append(AppendedKey, value: Bytes)
    /// Adds to a key's number inside a transaction. In the list `then`, a failed addition counts as
    /// a failed condition.
    indirect case add(Addition)
    /// Deletes values whose lifetime has ended (Rule S12). Leaders propose this command, clients do
    /// not.
    case expire([Expiry])
    /// A step of a transaction over several tablets (Rule S10).
    indirect case step(CommitStep)

    /// The key of an operation on a single key, or the template of an append; nil for all other
    /// operations.
    package var key: Bytes? {
        switch self {
        case .put(let key, _, _), .delete(let key, _), .get(let key), .putExpiring(let key, _, _):
            key
        case .add(let addition): addition.key
        case .append(let key, _): key.template
        case .deleteRange, .transaction, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor,
            .contentDigest,
            .expire, .step:
            nil
        }
    }

    /// The keys of a `deleteRange`; nil for all other operations.
    package var deletedRange: KeyInterval? {
        guard case .deleteRange(let from, let to) = self else { return nil }
        return KeyInterval(lower: from, upper: to)
    }

    /// The conditions and steps of a transaction, or of one tablet's part of a transaction.
    package var steps: Transaction? {
        switch self {
        case .transaction(let transaction): transaction
        case .step(.prepare(let prepare)): prepare.part
        default: nil
        }
    }
}

/// A transaction. If all `conditions` hold, `then` runs, otherwise `else`. All
/// operations of the list take effect at once.
package struct Transaction: Hashable, Sendable {
    /// The conditions, each on one key.
    package var conditions: [KeyCondition]
    /// The ranges that the transaction has scanned, in order and without overlaps. They are a
    /// further condition: only the keys of ``conditions`` may have a value there.
    package var scanned: [KeyInterval]
    /// Writes and gets, which run in order if all conditions hold.
    package var then: [Operation]
    /// The operations that run in order if a condition fails.
    package var `else`: [Operation]

    /// Creates a transaction.
    package init(
        conditions: [KeyCondition], scanned: [KeyInterval] = [], then: [Operation],
        else: [Operation] = []
    ) {
        self.scanned = scanned
        self.conditions = conditions
        self.then = then
        self.else = `else`
    }

    /// The number of conditions and operations, at most ``Limits/transactionOperationsMax``.
    package var operationCount: Int { conditions.count + then.count + `else`.count }

    /// The steps of `then`, followed by those of `else`. Without the latter, nothing is copied.
    package var allSteps: [Operation] { `else`.isEmpty ? then : then + `else` }

    /// Whether a step of either list deletes a range.
    package var deletesRange: Bool { hasStep(of: .deleteRange) }

    /// Whether a step of either list has this kind. Copies no step.
    func hasStep(of kind: CommandKind) -> Bool {
        func isAmong(_ steps: Span<Operation>) -> Bool {
            for place in steps.indices where steps[place].kind == kind { return true }
            return false
        }
        return isAmong(then.span) || isAmong(`else`.span)
    }
}

/// A condition of a transaction on one key.
public struct KeyCondition: Hashable, Sendable {
    /// The key.
    public var key: Bytes
    /// The condition.
    public var condition: Condition

    /// Creates a condition on a key.
    public init(key: Bytes, condition: Condition) {
        self.key = key
        self.condition = condition
    }
}

/// The identity of a client's write, by which the write runs only once (Rule S3).
package struct Session: Hashable, Sendable {
    package var client: ClientID
    package var sequence: SequenceNumber
    /// The cluster time of the first attempt. Every retry carries the same time.
    package var firstIssue: Timestamp
    /// The client no longer waits for any write below this sequence number. The tablet forgets the
    /// outcomes of lower numbers.
    package var lowWaterMark: SequenceNumber

    package init(
        client: ClientID, sequence: SequenceNumber, firstIssue: Timestamp,
        lowWaterMark: SequenceNumber
    ) {
        self.client = client
        self.sequence = sequence
        self.firstIssue = firstIssue
        self.lowWaterMark = lowWaterMark
    }

    package static let encodedBytes = 40

    /// Layout: client 16 · sequence 8 · first issue 8 · low-water mark 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(client)
        writer.identifier(sequence)
        writer.identifier(firstIssue)
        writer.identifier(lowWaterMark)
    }

    @inline(__always)
    package init(from reader: inout ByteReader) throws(DecodingError) {
        client = try reader.identifier(ClientID.self)
        sequence = try reader.identifier(SequenceNumber.self)
        firstIssue = try reader.identifier(Timestamp.self)
        lowWaterMark = try reader.identifier(SequenceNumber.self)
    }
}

/// An operation with its session and its tagged fields.
package struct Command: Hashable, Sendable {
    package var operation: Operation
    /// The session of a client's write; nil for a command that a leader proposes by itself.
    package var session: Session?
    /// Optional fields, for example a signature. The engine copies the bytes without reading them.
    package var taggedFields: Bytes?
    /// The settings of the keyspace, which only a leader adds.
    package var terms = LifeCycleTerms()

    package init(operation: Operation, session: Session? = nil, taggedFields: Bytes? = nil) {
        self.operation = operation
        self.session = session
        self.taggedFields = taggedFields
    }
}
