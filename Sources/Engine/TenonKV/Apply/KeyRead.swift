package import TenonCore

/// A key that a command reads when it is applied, and the facts that the command needs (Rule S9).
package struct KeyRead: Hashable, Sendable {
    /// The purposes of a read. Each purpose includes the facts of the purposes before it.
    package enum Purpose: Comparable, Sendable {
        /// The command needs the key's expiry.
        case lifetime
        /// The command also needs the version and the size of the value.
        case version
        /// The command may return the value to its client.
        case answer
    }

    package let key: Bytes
    let purpose: Purpose
    /// The size of the value in a condition. A value of another size differs without a comparison.
    let comparedCount: Int?
    /// Whether the command must not run while the key's value is due (Rule S12).
    var waitsIfDue: Bool

    package init(_ key: Bytes, for purpose: Purpose, if condition: Condition = .none) {
        self.key = key
        self.purpose = purpose
        comparedCount = condition.comparedCount
        waitsIfDue = purpose == .answer || condition != .none
    }

    /// Returns the reads of an entry; none for plain puts. The keys are slices of the payload.
    package static func all(of entry: Entry) -> [KeyRead] {
        guard entry.kind == .commands else { return [] }
        if let step = MergeStep(entry) { return step.reads }
        var reads: [KeyRead] = []
        do throws(DecodingError) {
            var commands = try CommandBatch(payload: entry.payload).commandReaders()
            while true {
                commands.passPlainWrites(in: entry.payload, addingReadsTo: &reads)
                guard let command = try commands.next() else { break }
                var reader = ByteReader(command)
                let header = try CommandHeader(from: &reader)
                let isPart = header.kind == .prepare
                if isPart || header.kind == .transaction, header.terms.isEmpty,
                    let plain = PlainTransaction(reader, isPart: isPart)
                {
                    plain.appendReads(to: &reads)
                } else if try mayRead(header, &reader) {
                    reads += all(of: command)
                }
            }
        } catch {
            // The commands before the damage run first.
            return reads
        }
        return reads
    }

    /// Returns the reads of an encoded command. A malformed command reads nothing.
    package static func all(of command: Bytes) -> [KeyRead] {
        var reader = ByteReader(command)
        return (try? Command(from: &reader)).map { all(of: $0) } ?? []
    }

    /// Returns the reads of a command. With a default lifetime, each put replaces an expiry.
    static func all(of command: Command) -> [KeyRead] {
        var reads = all(of: command.operation)
        guard command.terms.defaultLifetime != nil else { return reads }
        for case .put(let key, _, .none) in command.operation.allSteps {
            reads.append(KeyRead(key, for: .lifetime))
        }
        return reads
    }

    /// Returns the reads of an operation, possibly with repetitions. Both lists of a transaction
    /// count, because only the apply decides which list runs.
    package static func all(of operation: Operation) -> [KeyRead] {
        switch operation {
        case .put(_, _, .none): []
        case .expire(let expiries): expiries.map { KeyRead($0.key, for: .version) }
        case .transaction(let transaction): all(of: transaction, KeyRead.init(step:))
        case .step(.prepare(let prepare)): all(of: prepare.part, KeyRead.init(lockingStep:))
        default: KeyRead(step: operation).map { [$0] } ?? []
        }
    }

    private static func all(of transaction: Transaction, _ read: (Operation) -> KeyRead?)
        -> [KeyRead]
    {
        var reads: [KeyRead] = []
        reads.reserveCapacity(transaction.conditions.count + min(4, transaction.then.count))
        for item in transaction.conditions {
            reads.append(KeyRead(item.key, for: .version, if: item.condition))
        }
        for step in transaction.allSteps { if let found = read(step) { reads.append(found) } }
        return reads
    }

    private init?(step: Operation) {
        switch step {
        case .put(_, _, .none), .append: return nil
        case .putExpiring(let key, _, _): self.init(key, for: .lifetime)
        case .delete(let key, .none):
            self.init(key, for: .version)
            waitsIfDue = true
        case .put(let key, _, let condition), .delete(let key, let condition):
            self.init(key, for: .answer, if: condition)
        default:
            guard let key = step.key else { return nil }
            self.init(key, for: .answer)
        }
    }

    /// Creates the read of a key that a prepare only writes.
    init(locking key: Bytes) {
        self.init(key, for: .lifetime)
        waitsIfDue = true
    }

    /// Every lock delays an expiry, so a prepare also waits for the keys that it only writes.
    private init?(lockingStep step: Operation) {
        guard let key = step.key else { return nil }
        self = KeyRead(step: step) ?? KeyRead(key, for: .lifetime)
        waitsIfDue = true
    }

    /// Whether the command can read keys. A put reads its key only with terms or a condition,
    /// which is the first byte after the header.
    private static func mayRead(_ header: CommandHeader, _ reader: inout ByteReader)
        throws(DecodingError) -> Bool
    {
        switch header.kind {
        case .put: return try reader.uint8() != 0 || !header.terms.isEmpty
        case .adjust, .adjustExpiring, .append: return false
        case .delete, .transaction, .prepare, .expire: return true
        case .merge, .deleteRange, .get, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor,
            .contentDigest, .add, .addExpiring, .putExpiring, .commit, .abort, .refuse, .forget:
            return false
        }
    }
}

extension CommandBatch.Commands {
    /// Passes the next commands while they are plain puts or ``PlainTransaction``s.
    fileprivate mutating func passPlainWrites(
        in payload: [UInt8], addingReadsTo reads: inout [KeyRead]
    ) {
        while let write = peekPlain() {
            if case .transaction(let body) = write.form {
                guard let plain = PlainTransaction(ByteReader(payload, in: body)) else { return }
                plain.appendReads(to: &reads)
            }
            pass(write)
        }
    }
}

extension Condition {
    /// The size of the value that the condition names; nil if it names none.
    var comparedCount: Int? { if case .value(let bytes) = self { bytes.count } else { nil } }
}
