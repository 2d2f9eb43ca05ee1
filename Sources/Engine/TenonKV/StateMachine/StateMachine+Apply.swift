package import TenonCore
internal import TenonStore

extension StateMachine {
    /// Applies the next entry, or its next commands. This call makes nothing durable: durability
    /// comes from the log (Rule L5).
    ///
    /// An apply pauses between two commands if a step would take long, or if a command lacks a
    /// block (Rule S9). Pauses change no outcome. During a pause, reads see the commands up to
    /// ``lastVersion``, and no flush may begin.
    ///
    /// - Parameters:
    ///   - reads: the reads of this entry.
    ///   - answerBytesMax: the apply pauses before values take its answers above this size.
    /// - Throws: `unknownLogicVersion`, before any effect, or `corruptEntry`. Both stop the tablet:
    ///   every later call throws the same error.
    /// - Complexity: O(log keys) for a plain put: one insertion into the memtable and one hash
    ///   lookup.
    package func apply(_ entry: Entry, reads: ReadSet, answerBytesMax: Int = .max) throws(KVError)
        -> ApplyProgress
    {
        if let failure { throw failure }
        precondition(
            entry.index == appliedIndex.next,
            "entry \(entry.index) applied after \(appliedIndex) of tablet \(tablet)")
        precondition(
            entry.term >= appliedTerm,
            "term \(entry.term) applied after \(appliedTerm) of tablet \(tablet)")
        if !events.isEmpty { events.removeAll(keepingCapacity: events.count <= 32) }
        if !changes.isEmpty { changes = [] }
        if !metExpiries.isEmpty { metExpiries = [] }
        if !failedKeys.isEmpty { failedKeys = [] }
        if let missing = reads.refresh(in: self) { return .needs(missing) }
        do throws(KVError) {
            if entry.kind == .split { try applySplit(entry) }
            guard entry.kind == .commands else { return finish(entry, EntryRun(reads: reads)) }
            var place = if let paused = paused.take() { paused } else { try begin(entry, reads) }
            place.run.beginStep(with: reads, answerBytesMax: answerBytesMax)
            guard try applyCommands(of: entry, from: &place) else {
                if !place.run.outcomes.isEmpty { lastVersion = place.version.previous }
                paused = place
                return reads.awaited.map { .needs($0) } ?? .more
            }
            lastVersion = place.last
            return finish(entry, place.run)
        } catch {
            failure = error
            throw error
        }
    }

    /// Whether the apply of an entry has begun, and has not ended.
    package var isInsideEntry: Bool { paused != nil }

    private func begin(_ entry: Entry, _ reads: ReadSet) throws(KVError) -> PausedEntry {
        let batch = try checkedBatch(entry)
        logic = batch.clusterVersion
        sessions.advance(to: batch.base)
        prefetchKeys(of: batch, in: entry.payload, reading: reads)
        var run = EntryRun(reads: reads)
        run.reserve(batch.count)
        return PausedEntry(
            run: run, rest: batch.commandReaders(), version: batch.base, last: batch.last)
    }

    private func finish(_ entry: Entry, _ run: EntryRun) -> ApplyProgress {
        chain(entry, run)
        // Replicas must also agree on whether the split took effect.
        if entry.kind == .split { logDigest.combine(generation.rawValue) }
        appliedIndex = entry.index
        appliedTerm = entry.term
        checkInvariants()
        return .done(run.outcomes)
    }

    /// Decodes an entry's batch, and checks cluster version and versions before the first effect
    /// (Rules S1, S6).
    func checkedBatch(_ entry: Entry) throws(KVError) -> CommandBatch {
        let batch: CommandBatch
        do throws(DecodingError) {
            batch = try CommandBatch(payload: entry.payload)
        } catch {
            throw .corruptEntry(at: entry.index, error)
        }
        guard batch.clusterVersion <= .newest else {
            throw .unknownLogicVersion(batch.clusterVersion, at: entry.index)
        }
        guard batch.base > lastVersion else {
            let reason = "version \(batch.base) after \(lastVersion)"
            throw .corruptEntry(at: entry.index, .malformed(reason))
        }
        return batch
    }

    /// Applies commands until one of them pauses. Returns whether all commands are applied.
    private func applyCommands(of entry: Entry, from place: inout PausedEntry) throws(KVError)
        -> Bool
    {
        do throws(DecodingError) {
            while true {
                if case nil = place.command { applyPlainWrites(in: entry.payload, from: &place) }
                guard let command = try place.takeCommand() else { return true }
                guard try applyCommand(command, at: place.version, &place.run) else {
                    place.command = command
                    return false
                }
                place.version = place.version.advanced(by: 1)
            }
        } catch {
            throw .corruptEntry(at: entry.index, error)
        }
    }

    /// Applies a command. The session table decides whether the command runs, and keeps its
    /// outcome. Returns false if the command pauses.
    private func applyCommand(
        _ command: Bytes, at version: Timestamp, _ run: inout EntryRun
    ) throws(DecodingError) -> Bool {
        var reader = ByteReader(command)
        let header = try CommandHeader(from: &reader)
        guard let session = header.session else {
            guard let outcome = try runBody(header, &reader, at: version, &run) else {
                return false
            }
            run.append(outcome)
            return true
        }
        let limitsLead = rules.limitsLeadOfSessions
        switch run.verdict.take() ?? sessions.admit(session, at: version, limitsLead: limitsLead) {
        case .answered(.rangesDeleted(let earlier, let done), _):
            run.append(
                try continueDeletion(command, of: session, after: done, earlier, at: version))
        // A record from before cluster version 5 does not name its part of the range (Rule M4).
        case .answered(.written(let first), _)
        where header.kind == .deleteRange && first < merge.lastVersion:
            run.append(.sessionExpired)
        case .answered(let outcome, let bytes):
            guard run.hasRoom(forAnswerOf: bytes) else {
                run.verdict = .answered(outcome, bytes: bytes)
                return false
            }
            if case .voted(let vote) = outcome, !vote.isWhole, try withholdsVote(from: command) {
                run.append(.notRun(.outsideTablet))
                break
            }
            let bytesMax = rules.boundsRepeatedAnswers ? configuration.entryAnswerBytesMax : .max
            run.append(repeated: outcome, bytes: bytes, atMost: bytesMax)
        case .duplicate:
            reached(.sessionDuplicateDropped)
            run.append(.duplicate)
        case .expired:
            reached(.sessionExpired)
            run.append(.sessionExpired)
        case .ahead where !rules.postponesEarlyWrites:
            run.append(.refused(reason: "first issued ahead of the tablet's time"))
        // The table does not remember this write. A copy can still run once the tablet's time has
        // caught up. A client that took this outcome as final could write twice.
        case .ahead: run.append(.notRun(.firstIssuedAhead))
        case .run(let client) where refusesClients:
            run.append(.notRun(.outsideTablet))
            sessions.forgo(session, client: client)
        case .run(let client):
            if let no = try refuseReusedKey(of: command, session, client: client, at: version) {
                run.append(no)
                break
            }
            guard let outcome = try runBody(header, &reader, at: version, &run) else {
                run.verdict = .run(client: client)
                return false
            }
            let bytes = run.append(outcome)
            if case .notRun = outcome {
                sessions.forgo(session, client: client)
            } else if header.kind == .deleteRange,
                let kept = try record(ofDeletion: command, at: version)?.compacted()
            {
                sessions.record(
                    kept, for: session, client: client, at: version, bytes: kept.encoded().count)
            } else {
                sessions.record(
                    outcome.compacted(), for: session, client: client, at: version, bytes: bytes)
            }
        }
        return true
    }

    /// Runs the body of a command, which is the rest of `reader`. Keys and values are slices of the
    /// entry, not copies.
    ///
    /// - Returns: nil if the command pauses. It has had no effect then, and runs again later.
    private func runBody(
        _ header: CommandHeader, _ reader: inout ByteReader, at version: Timestamp,
        _ run: inout EntryRun
    ) throws(DecodingError) -> Outcome? {
        run.terms = header.terms
        let outcome: Outcome?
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
        case .merge:
            apply(try MergeStep(from: &reader), at: version, run)
            outcome = .upkeep(version: version)
        case .commit, .abort, .forget:
            guard run.hasRoom() else { return nil }
            // These steps name no key, so no bound, lock or due value can stop them.
            let step = try CommitStep(kind: header.kind, from: &reader)
            let before = store.memtableBytes
            outcome = try runStep(step, of: header.session, at: version, run)
            run.workBytes += store.memtableBytes - before + locks.leastWorkBytes
        case .prepare:
            guard run.hasRoom(), takesShortcuts,
                let prepare = AdjustingPrepare.read(reader, after: header),
                let voted = vote(for: prepare, at: version, run.reads)
            else { fallthrough }
            run.workBytes += locks.leastWorkBytes
            return voted
        default:
            guard run.hasRoom() else { return nil }
            if header.kind == .transaction, takesShortcuts, allowsPlainTransaction(run),
                let done = PlainTransaction(reader)?
                    .apply(to: self, within: bounds, at: version, &run)
            {
                return done
            }
            let operation = try Operation(kind: header.kind, from: &reader)
            let before = store.memtableBytes
            defer { run.workBytes += store.memtableBytes - before + locks.workBytes(of: operation) }
            outcome =
                owns(operation)
                ? try runRare(operation, of: header.session, at: version, &run)
                : .notRun(.outsideTablet)
        }
        try reader.finish()
        return outcome
    }

    /// Whether `key` still belongs to the tablet. Leaders propose no writes to other keys. If such
    /// a write arrives anyway, the write must have no effect, because no read here would see the
    /// key.
    ///
    /// If a merge brings the key back, it also brings the session of the write (Rule M4).
    func owns(_ key: Bytes) -> Bool {
        bounds.contains(key) || isPlanted(.writesBehindSplit)
    }

    /// Whether all keys that `operation` names still belong to the tablet.
    func owns(_ operation: Operation) -> Bool {
        if !rules.checksBounds || isPlanted(.writesBehindSplit) { return true }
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
    ) -> Outcome? {
        if isLocked(.put(key: key, value: value, condition: condition)) { return .notRun(.locked) }
        if condition != .none {
            if meetsDueValue(of: key, at: version, run) { return .notRun(.locked) }
            let current = run.reads.value(of: key, withBytesIf: condition.comparedCount, in: store)
            guard condition.holds(ofNewest: current) else {
                return conditionFailed(key, current, run)
            }
        }
        if !run.terms.isEmpty, let lifetime = run.terms.defaultLifetime {
            let planned = PlannedWrite(key: key, value: value, lifetime: .span(lifetime))
            write([planned], at: version, by: version, run)
        } else {
            write(key, value, at: version)
        }
        return .written(version: version)
    }

    /// Deletes a key. A key without a value gets a version and a tombstone, too: the answer must
    /// not depend on the progress of compactions.
    private func delete(
        _ key: Bytes, _ condition: Condition, at version: Timestamp, _ run: EntryRun
    ) -> Outcome? {
        if isLocked(.delete(key: key, condition: condition)) { return .notRun(.locked) }
        if meetsDueValue(of: key, at: version, run) { return .notRun(.locked) }
        let current = run.reads.value(of: key, withBytesIf: condition.comparedCount, in: store)
        guard condition.holds(ofNewest: current) else { return conditionFailed(key, current, run) }
        write(key, nil, at: version)
        replaceExpiry(of: key, by: nil, at: version, run)
        return .deleted(version: version, found: current != nil)
    }

    /// Returns the outcome for a condition that does not hold. Without space for the current value,
    /// the outcome is a refusal, and the client sends a new write.
    private func conditionFailed(_ key: Bytes, _ current: NewestValue?, _ run: EntryRun) -> Outcome?
    {
        failedKeys.append(key)
        let bytes = current?.count ?? 0
        guard run.answerBytes + bytes <= configuration.entryAnswerBytesMax else {
            return .refused(
                reason: "condition failed; the entry's answers are too large to say how")
        }
        var answers = PlannedAnswers()
        answers.append(current, of: key, as: OperationResult.conditionFailed)
        return answers.results(in: self, run).map { .conditionFailed(current: $0[0].storedValue) }
    }

    private func runRare(
        _ operation: Operation, of session: Session?, at version: Timestamp, _ run: inout EntryRun
    ) throws(DecodingError) -> Outcome? {
        let wanted = hasOpenTransactions ? LockRequest(operation) : nil
        if wanted.map(meetsLock) == true || meetsDueValue(operation, at: version, run) {
            return .notRun(.locked)
        }
        if let steps = operation.steps, !steps.scanned.isEmpty,
            !run.reads.searchRanges(of: steps, at: version, in: store, &run)
        {
            return nil
        }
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
            return try runStep(step, of: session, wanting: wanted, at: version, run)
        case .get, .put, .delete, .putExpiring, .add, .append:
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
        guard collectsChanges || journal.isOn else { return }
        let key = key.compacted()
        let change: Change =
            value.map { .put(key: key, value: $0.compacted()) } ?? .delete(key: key)
        collect(VersionedChange(change, at: version))
    }

    /// Writes a range tombstone for the part of `interval` that belongs to the tablet.
    func deleteRange(_ interval: KeyInterval, at version: Timestamp, isLate: Bool = false) {
        let clipped = interval.clipped(to: bounds)
        guard !clipped.isEmpty else { return }
        store.deleteRange(
            from: .user(clipped.lower), to: .user(clipped.upper ?? KeyInterval.aboveAllKeys),
            at: version, logic: logic, isLate: isLate)
        guard collectsChanges || journal.isOn else { return }
        let change = Change.deleteRange(
            from: clipped.lower.compacted(), to: clipped.upper?.compacted())
        collect(VersionedChange(change, at: version))
    }

    private func collect(_ change: VersionedChange) {
        if collectsChanges { changes.append(change) }
        journal.note(change)
    }

    private func raiseHistoryFloor(to floor: Timestamp) {
        // The seams of an unfinished merge rely on the present floor.
        guard floor > historyFloor, merge.plan == nil else { return }
        merge.seams.removePassed(by: floor)
        historyFloor = floor
        store.raiseHistoryFloor(to: floor)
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

extension KeyInterval {
    /// A bound above every key: one byte longer than the longest key, and all bytes are 0xFF.
    static let aboveAllKeys = Bytes([UInt8](repeating: .max, count: Limits.keyBytesMax + 1))
}
