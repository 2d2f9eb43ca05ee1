package import TenonCore

/// A command that passed ``StateMachine/validate(_:bounds:from:)``.
package struct CheckedCommand: Hashable, Sendable {
    /// Nil only for a command of the leader.
    package var session: Session?
    /// The keys that the command reads when it is applied; empty for a plain put. The node loads
    /// their blocks before the proposal (Rule S9).
    package var keysRead: [KeyRead]
    /// The tablets that a prepare names; empty for every other command.
    package var participants: [Participant] = []
    /// Whether an addition keeps the lifetime of its value.
    package var keepsLifetime = false
    /// Whether the command or one of its steps deletes a range.
    package var deletesRange = false

    /// Returns the checked command with the terms of its keyspace, and updates ``keysRead``.
    package mutating func impose(_ terms: LifeCycleTerms, on encoded: Bytes) throws(CommandRefusal)
        -> Bytes
    {
        try rewrite(encoded) { $0.impose(terms) }
    }

    /// Returns the checked command with additions that ask to keep their lifetimes.
    package mutating func askToKeepLifetimes(in encoded: Bytes) throws(CommandRefusal) -> Bytes {
        var keeps = false
        defer { keepsLifetime = keeps }
        return try rewrite(encoded) { command in
            command.changeAdditions { addition in
                addition.askToKeepLifetime()
                if addition.keepsLifetime { keeps = true }
            }
        }
    }

    private mutating func rewrite(_ encoded: Bytes, _ change: (inout Command) -> Void)
        throws(CommandRefusal) -> Bytes
    {
        var reader = ByteReader(encoded)
        var command: Command
        do throws(DecodingError) {
            command = try Command(from: &reader)
        } catch {
            throw .malformed(error)
        }
        change(&command)
        let bytes = Bytes(command.encoded())
        guard bytes.count <= Limits.commandBytesMax else {
            throw .tooLarge(bytes: bytes.count, bound: Limits.commandBytesMax)
        }
        // The keys are slices of the new bytes, so that the request's bytes can be freed.
        keysRead = KeyRead.all(of: bytes)
        return bytes
    }
}

/// The sender of a command, which decides the kinds that are allowed.
package enum CommandOrigin: Sendable {
    case client
    /// The leader itself, also on behalf of an operator.
    case leader
}

extension StateMachine {
    /// Checks an encoded command before the leader proposes it. A command that every replica would
    /// refuse costs no log entry. Copies no bytes.
    ///
    /// - Parameter bounds: the tablet's key range. All keys of the command must lie inside, and
    ///   each deleteRange completely. A client cuts a wider range at the borders of tablets.
    /// - Throws: ``CommandRefusal`` with the reason.
    /// - Complexity: O(1), or O(operations) for a transaction. Values are not read.
    package static func validate(
        _ command: Bytes, bounds: KeyInterval, from origin: CommandOrigin = .client
    ) throws(CommandRefusal) -> CheckedCommand {
        var reads: [KeyRead] = []
        if let session = checkPlain(command, in: bounds, addingReadsTo: &reads) {
            return CheckedCommand(session: session, keysRead: reads)
        }
        var reader = ByteReader(command)
        let header: CommandHeader
        let operation: Operation
        do throws(DecodingError) {
            header = try CommandHeader(from: &reader)
            if header.kind == .prepare, command.count <= Limits.commandBytesMax,
                let checked = AdjustingPrepare.read(reader, after: header)?.check(
                    header, in: bounds),
                (try? check(header, origin)) != nil
            {
                return checked
            }
            operation = try Operation(kind: header.kind, from: &reader)
            try reader.finish()
        } catch {
            throw .malformed(error)
        }
        try check(header, origin)
        try check(operation, in: bounds)
        let bound =
            header.kind == .transaction ? Limits.transactionBytesMax : Limits.commandBytesMax
        guard command.count <= bound else { throw .tooLarge(bytes: command.count, bound: bound) }
        var checked = CheckedCommand(
            session: header.session, keysRead: KeyRead.all(of: operation))
        checked.deletesRange = operation.steps?.deletesRange ?? (header.kind == .deleteRange)
        if case .step(.prepare(let prepare)) = operation {
            checked.participants = prepare.participants
        }
        if let steps = operation.steps {
            for case .add(let addition) in steps.allSteps where addition.keepsLifetime {
                checked.keepsLifetime = true
            }
        }
        return checked
    }

    /// Checks a plain put or a ``PlainTransaction``, and adds the keys that it reads. Such a command
    /// has no other fact of a ``CheckedCommand``.
    ///
    /// - Returns: the session; nil for other commands, and instead of a refusal.
    package static func checkPlain(
        _ command: Bytes, in bounds: KeyInterval, addingReadsTo reads: inout [KeyRead]
    ) -> Session? {
        guard let write = PlainWrite(command.storage, in: command.range),
            case let session = write.session(in: command.storage),
            session.sequence >= session.lowWaterMark,
            command.count <= Limits.transactionBytesMax
        else { return nil }
        switch write.form {
        case .put(let key, _):
            guard bounds.contains(Bytes(sharing: command.storage, in: key)) else { return nil }
        case .transaction(let body):
            guard let plain = PlainTransaction(ByteReader(command.storage, in: body)),
                plain.isInside(bounds)
            else { return nil }
            plain.appendReads(to: &reads)
        }
        return session
    }

    private static func check(
        _ header: CommandHeader, _ origin: CommandOrigin
    ) throws(CommandRefusal) {
        switch header.kind {
        case .put, .delete, .deleteRange, .transaction, .prepare, .raiseSessionFloor: break
        case .merge, .raiseHistoryFloor, .raiseRulesFloor, .contentDigest, .expire, .commit, .abort,
            .refuse,
            .forget:
            guard origin == .leader else { throw .notForClients }
        case .get, .add, .addExpiring, .adjust, .adjustExpiring, .putExpiring, .append:
            throw .notForClients
        }
        guard header.terms.isEmpty || origin == .leader else { throw .notForClients }
        guard let session = header.session else {
            if origin == .client { throw .noSession }
            return
        }
        guard session.sequence >= session.lowWaterMark else { throw .sessionBelowMark }
    }

    /// Throws ``CommandRefusal/outsideTablet(key:)`` if `operation` names a key or a range that is
    /// not completely inside `bounds`.
    static func check(
        _ operation: Operation, in bounds: KeyInterval
    ) throws(CommandRefusal) {
        switch operation {
        case .put(let key, _, _), .delete(let key, _), .get(let key), .putExpiring(let key, _, _):
            try check(key, in: bounds)
        case .add(let addition): try check(addition.key, in: bounds)
        case .append(let key, _): try check(key.template, in: bounds)
        case .step(.prepare(let prepare)): try check(.transaction(prepare.part), in: bounds)
        case .deleteRange(let from, let to):
            let interval = KeyInterval(lower: from, upper: to)
            guard interval.isEmpty || interval.clipped(to: bounds) == interval else {
                throw .outsideTablet(key: from)
            }
        case .transaction(let transaction):
            for condition in transaction.conditions { try check(condition.key, in: bounds) }
            for range in transaction.scanned where range.clipped(to: bounds) != range {
                throw .outsideTablet(key: range.lower)
            }
            // A transaction contains no transactions, so the recursion ends here.
            for step in transaction.then { try check(step, in: bounds) }
            for step in transaction.else { try check(step, in: bounds) }
        case .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor, .contentDigest, .expire,
            .step:
            break
        }
    }

    private static func check(_ key: Bytes, in bounds: KeyInterval) throws(CommandRefusal) {
        guard bounds.contains(key) else { throw .outsideTablet(key: key) }
    }
}
