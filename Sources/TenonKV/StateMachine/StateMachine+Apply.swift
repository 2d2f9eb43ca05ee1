package import TenonCore
package import TenonStore

extension StateMachine {
    /// Applies the next entry, and returns one outcome for each command, in order. An entry of
    /// another kind has no outcomes. This call makes nothing durable: durability comes from the log
    /// (Rule L5).
    ///
    /// `blocks` must hold all blocks that the entry reads. This is true if ``prefetch(_:blocks:)``
    /// returned `.ready`, and ``Store/contentGeneration`` has not changed since. A missing block
    /// stops the process.
    ///
    /// - Throws: `unknownLogicVersion`, before any effect, or `corruptEntry`. Both stop the tablet:
    ///   every later call throws the same error.
    /// - Complexity: O(log keys) for a plain put: one insertion into the memtable and one hash
    ///   lookup.
    package func apply(_ entry: Entry, blocks: PinnedBlocks) throws(KVError) -> [Outcome] {
        if let failure { throw failure }
        precondition(
            entry.index == appliedIndex.next,
            "entry \(entry.index) applied after \(appliedIndex) of tablet \(tablet)")
        precondition(
            entry.term >= appliedTerm,
            "term \(entry.term) applied after \(appliedTerm) of tablet \(tablet)")
        if !events.isEmpty { events = [] }
        if !changes.isEmpty { changes = [] }
        do throws(KVError) {
            if entry.kind == .split { try applySplit(entry) }
            let outcomes = try runCommands(of: entry, blocks: blocks)
            // Replicas must also agree on whether the split took effect.
            if entry.kind == .split { logDigest.combine(generation.rawValue) }
            appliedIndex = entry.index
            appliedTerm = entry.term
            checkInvariants()
            return outcomes
        } catch {
            failure = error
            throw error
        }
    }

    private func runCommands(
        of entry: Entry, blocks: PinnedBlocks
    ) throws(KVError) -> [Outcome] {
        var run = EntryRun(blocks: blocks)
        if entry.kind == .commands {
            let batch = try checkedBatch(entry)
            logic = batch.logicVersion
            sessions.advance(to: batch.base)
            do throws(DecodingError) {
                try applyCommands(of: batch, &run)
            } catch {
                throw .corruptEntry(at: entry.index, error)
            }
            lastVersion = batch.last
        }
        chain(entry, run)
        return run.outcomes
    }

    /// Decodes an entry's batch, and checks logic version and versions before the first effect
    /// (Rules S1, S6).
    func checkedBatch(_ entry: Entry) throws(KVError) -> CommandBatch {
        let batch: CommandBatch
        do throws(DecodingError) {
            batch = try CommandBatch(payload: entry.payload)
        } catch {
            throw .corruptEntry(at: entry.index, error)
        }
        guard batch.logicVersion <= .newest else {
            throw .unknownLogicVersion(batch.logicVersion, at: entry.index)
        }
        guard batch.base > lastVersion else {
            let reason = "version \(batch.base) after \(lastVersion)"
            throw .corruptEntry(at: entry.index, .malformed(reason))
        }
        return batch
    }

    private func applyCommands(
        of batch: CommandBatch, _ run: inout EntryRun
    ) throws(DecodingError) {
        run.reserve(batch.count)
        var commands = batch.commandReaders()
        var version = batch.base
        while let command = try commands.next() {
            try applyCommand(command, at: version, &run)
            version = version.advanced(by: 1)
        }
    }

    /// Applies a command. The session table decides whether the command runs, and keeps its
    /// outcome.
    private func applyCommand(
        _ command: Bytes, at version: Timestamp, _ run: inout EntryRun
    ) throws(DecodingError) {
        var reader = ByteReader(command)
        let header = try CommandHeader(from: &reader)
        guard let session = header.session else {
            let outcome = try runBody(header, &reader, at: version, &run)
            run.append(outcome)
            return
        }
        switch sessions.admit(session, at: version) {
        case .answered(let outcome, let bytes):
            run.append(repeated: outcome, bytes: bytes, atMost: configuration.entryAnswerBytesMax)
        case .duplicate:
            reached(.sessionDuplicateDropped)
            run.append(.duplicate)
        case .expired:
            reached(.sessionExpired)
            run.append(.sessionExpired)
        // The table does not remember this write. A copy can still run once the tablet's time has
        // caught up. A client that took this outcome as final could write twice.
        case .ahead: run.append(.notRun(.firstIssuedAhead))
        case .run(let client):
            let outcome = try runBody(header, &reader, at: version, &run)
            let bytes = run.append(outcome)
            if case .notRun = outcome { return sessions.forgo(session, client: client) }
            sessions.record(
                outcome.compacted(), for: session, client: client, at: version, bytes: bytes)
        }
    }

    /// Runs the body of a command, which is the rest of `reader`. Keys and values are slices of the
    /// entry, not copies.
    private func runBody(
        _ header: CommandHeader, _ reader: inout ByteReader, at version: Timestamp,
        _ run: inout EntryRun
    ) throws(DecodingError) -> Outcome {
        let outcome: Outcome
        switch header.kind {
        case .put:
            let condition = try Condition(from: &reader)
            let key = try reader.key()
            let value = try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax)
            outcome =
                owns(key) ? put(key, value, condition, at: version, run) : .notRun(.outsideTablet)
        case .delete:
            let condition = try Condition(from: &reader)
            let key = try reader.key()
            outcome = owns(key) ? delete(key, condition, at: version, run) : .notRun(.outsideTablet)
        default:
            let operation = try Operation(kind: header.kind, from: &reader)
            outcome =
                owns(operation)
                ? try runRare(operation, of: header.session, at: version, run)
                : .notRun(.outsideTablet)
        }
        try reader.finish()
        return outcome
    }

    /// Whether `key` still belongs to the tablet. Leaders propose no writes to other keys. If such
    /// a write arrives anyway, the write must have no effect, because no read here would see the
    /// key.
    ///
    /// A tablet only loses keys, so a later copy of the write cannot run here either.
    private func owns(_ key: Bytes) -> Bool {
        bounds.contains(key) || isPlanted(.writesBehindSplit)
    }

    /// Whether all keys that `operation` names still belong to the tablet.
    private func owns(_ operation: Operation) -> Bool {
        if isPlanted(.writesBehindSplit) { return true }
        do throws(CommandRefusal) {
            try StateMachine.check(operation, in: bounds)
            return true
        } catch {
            reached(.appliedOutsideTablet)
            return false
        }
    }

    private func put(
        _ key: Bytes, _ value: Bytes, _ condition: Condition, at version: Timestamp,
        _ run: EntryRun
    ) -> Outcome {
        if isLocked(.put(key: key, value: value, condition: condition)) { return .notRun(.locked) }
        if condition != .none, let refusal = check(condition, key, run) { return refusal }
        write(key, value, at: version)
        return .written(version: version)
    }

    /// Deletes a key. A key without a value gets a version and a tombstone, too: the answer must
    /// not depend on the progress of compactions.
    private func delete(
        _ key: Bytes, _ condition: Condition, at version: Timestamp, _ run: EntryRun
    ) -> Outcome {
        if isLocked(.delete(key: key, condition: condition)) { return .notRun(.locked) }
        let current = newest(key, run.blocks)
        guard condition.holds(of: current) else { return conditionFailed(current, run) }
        write(key, nil, at: version)
        return .deleted(version: version, found: current != nil)
    }

    /// Returns nil if the condition holds, otherwise the outcome for the client.
    private func check(_ condition: Condition, _ key: Bytes, _ run: EntryRun) -> Outcome? {
        let current = newest(key, run.blocks)
        return condition.holds(of: current) ? nil : conditionFailed(current, run)
    }

    /// Returns the outcome for a condition that does not hold. Without space for the current value,
    /// the outcome is a refusal, and the client sends a new write.
    private func conditionFailed(_ current: StoredValue?, _ run: EntryRun) -> Outcome {
        let bytes = run.answerBytes + (current?.bytes.count ?? 0)
        guard bytes <= configuration.entryAnswerBytesMax else {
            return .refused(
                reason: "condition failed; the entry's answers are too large to say how")
        }
        return .conditionFailed(current: current)
    }

    private func runRare(
        _ operation: Operation, of session: Session?, at version: Timestamp, _ run: EntryRun
    ) throws(DecodingError) -> Outcome {
        if isLocked(operation) { return .notRun(.locked) }
        switch operation {
        case .deleteRange(let from, let to):
            deleteRange(KeyInterval(lower: from, upper: to), at: version)
            return .written(version: version)
        case .transaction(let transaction):
            return runTransaction(transaction, at: version, run)
        case .raiseHistoryFloor(let floor):
            raiseHistoryFloor(to: min(floor, version))
            return .upkeep(version: version)
        case .raiseRulesFloor(let floor):
            rulesFloor = max(rulesFloor, floor)
            return .upkeep(version: version)
        case .raiseSessionFloor(let floor):
            sessions.raiseFloor(to: min(floor, version), by: session)
            return .upkeep(version: version)
        case .contentDigest:
            return .upkeep(version: version)
        case .expire(let expiries):
            expire(expiries, at: version, run)
            return .written(version: version)
        case .step(let step):
            return try runStep(step, of: session, at: version, run)
        case .get, .put, .delete, .putExpiring, .add:
            throw .malformed("a step of a transaction is no command of its own")
        }
    }

    /// Writes a value, or deletes the key if `value` is nil.
    ///
    /// - Parameter isLate: whether other keys may have newer versions already.
    func write(_ key: Bytes, _ value: Bytes?, at version: Timestamp, isLate: Bool = false) {
        if isLate {
            store.writeLate(.user(key), value, at: version)
        } else if let value {
            store.put(.user(key), value, at: version)
        } else {
            store.delete(.user(key), at: version)
        }
        guard collectsChanges else { return }
        let key = key.compacted()
        let change: Change =
            value.map { .put(key: key, value: $0.compacted()) } ?? .delete(key: key)
        changes.append(VersionedChange(change, at: version))
    }

    /// Writes a range tombstone for the part of `interval` that belongs to the tablet.
    func deleteRange(_ interval: KeyInterval, at version: Timestamp) {
        let clipped = interval.clipped(to: bounds)
        guard !clipped.isEmpty else { return }
        store.deleteRange(
            from: .user(clipped.lower), to: .user(clipped.upper ?? KeyInterval.aboveAllKeys),
            at: version, logic: logic)
        guard collectsChanges else { return }
        let change = Change.deleteRange(
            from: clipped.lower.compacted(), to: clipped.upper?.compacted())
        changes.append(VersionedChange(change, at: version))
    }

    private func raiseHistoryFloor(to floor: Timestamp) {
        guard floor > historyFloor else { return }
        historyFloor = floor
        store.raiseHistoryFloor(to: floor)
    }

    /// Returns the newest value of a key. `blocks` must hold the key's blocks.
    func newest(_ key: Bytes, _ blocks: PinnedBlocks) -> StoredValue? {
        switch store.get(.user(key), at: .newest, blocks: blocks) {
        case .ready(let found): return found
        case .needs:
            preconditionFailure("tablet \(tablet) applies after \(appliedIndex) without its blocks")
        }
    }

    /// Adds an entry and its outcomes to the log digest (Rule S5).
    private func chain(_ entry: Entry, _ run: EntryRun) {
        logDigest.combine(entry.index.rawValue)
        logDigest.combine(entry.term.rawValue)
        logDigest.combine(UInt64(entry.kind.rawValue))
        logDigest.combine(entry.payload)
        logDigest.combine(run.encodedOutcomes)
    }
}

/// The blocks and outcomes of one entry while its commands run.
struct EntryRun {
    let blocks: PinnedBlocks
    private(set) var outcomes: [Outcome] = []
    /// All outcomes so far, encoded. The log digest covers these bytes, and bounds use their size.
    /// Some repeated outcomes are without their values.
    private var writer = ByteWriter()

    init(blocks: PinnedBlocks) { self.blocks = blocks }

    /// Appends an outcome and returns its encoded length.
    @discardableResult
    mutating func append(_ outcome: Outcome) -> Int {
        let start = writer.count
        outcome.encode(to: &writer)
        outcomes.append(outcome)
        return writer.count - start
    }

    /// Appends the known outcome of a repeated write, which has `bytes` when encoded.
    ///
    /// An entry can repeat a large outcome thousands of times. The copies in ``outcomes`` share
    /// their values, but encoded copies do not. So above `bytesMax`, the values are not encoded.
    mutating func append(repeated outcome: Outcome, bytes: Int, atMost bytesMax: Int) {
        let isWhole = answerBytes + bytes <= bytesMax
        (isWhole ? outcome : outcome.withoutValues).encode(to: &writer)
        outcomes.append(outcome)
    }

    mutating func reserve(_ count: Int) { outcomes.reserveCapacity(count) }
    var answerBytes: Int { writer.count }
    var encodedOutcomes: [UInt8] { writer.bytes }
}

extension Outcome {
    /// The outcome without the values that it returns to the client.
    fileprivate var withoutValues: Outcome {
        switch self {
        case .conditionFailed: .conditionFailed(current: nil)
        case .transaction(let version, let succeeded, _):
            .transaction(version: version, succeeded: succeeded, results: [])
        case .voted(let vote): .voted(vote.mapResults { _ in .written })
        case .written, .deleted, .sessionExpired, .duplicate, .upkeep, .refused, .notRun, .declined:
            self
        }
    }
}

extension KeyInterval {
    /// A bound above every key: one byte longer than the longest key, and all bytes are 0xFF.
    static let aboveAllKeys = Bytes([UInt8](repeating: .max, count: Limits.keyBytesMax + 1))
}
