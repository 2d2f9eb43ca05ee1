internal import TenonCore
internal import TenonStore

extension StateMachine {
    /// Runs a transaction on one tablet. All its writes get the same version.
    ///
    /// Conditions see the state before the transaction, and each operation sees the effects of
    /// earlier operations. If several operations write a key, the last write counts. The first
    /// write starts only after all decisions, so a transaction with too large answers is refused
    /// without any effect.
    func runTransaction(
        _ transaction: Transaction, at version: Timestamp, _ run: EntryRun
    ) -> Outcome? {
        if let refusal = refusal(ofAppendsIn: transaction, at: version) { return refusal }
        // An adjustment of a key without holders is a plain addition.
        let shares = transactions.sums.isEmpty ? [] : LockRequest(.transaction(transaction)).shares
        guard let verdict = transactions.sums.decide(shares, begin: { _ in nil }) else {
            return .notRun(.locked)
        }
        let then = planIfSucceeding(transaction, sharing: verdict, at: version, run)
        let plan = then ?? plan(transaction.else, at: version, run)
        let isStrict = !rules.allowsEmptyAnswersInFullEntry && plan.answers.count > 0
        if let refusal = refusal(ofAnswers: plan.answers.bytes, run, evenIfEmpty: isStrict) {
            return refusal
        }
        guard let results = plan.answers.results(in: self, run) else { return nil }
        for part in plan.deleted.parts { deleteRange(part.interval, at: version) }
        write(plan.finalWrites, at: version, by: version, run)
        if then != nil { transactions.end(verdict.shares, of: nil, at: version, write: writeSum) }
        return .transaction(version: version, succeeded: then != nil, results: results)
    }

    /// Decides the steps of `then`. Returns nil if a condition or an addition fails.
    func planIfSucceeding(
        _ transaction: Transaction, sharing verdict: ShareVerdict, at version: Timestamp,
        _ run: EntryRun
    ) -> TransactionPlan? {
        let failed = transaction.conditions.first {
            let count = $0.condition.comparedCount
            return !$0.condition.holds(
                ofNewest: run.reads.value(of: $0.key, withBytesIf: count, in: store))
        }
        if let failed { failedKeys.append(failed.key) }
        guard case .none = failed, verdict.succeeds,
            transaction.scanned.isEmpty || !run.reads.hasPhantom(at: version)
        else {
            return nil
        }
        let plan = plan(transaction.then, sharing: verdict, at: version, run)
        return plan.hasFailedAddition ? nil : plan
    }

    /// Decides `steps`. The plan is incomplete if its answers are too large.
    func plan(
        _ steps: [Operation], sharing verdict: ShareVerdict? = nil, at version: Timestamp,
        _ run: EntryRun
    ) -> TransactionPlan {
        var plan = TransactionPlan(state: self, reads: run.reads, version: version)
        plan.defaultLifetime = run.terms.defaultLifetime.map { .span($0) }
        for step in steps where plan.answers.bytes <= configuration.answerBytesMax {
            if case .add(let addition) = step, verdict?.covers(addition.key) == true {
                plan.addShared()
            } else {
                plan.add(step)
            }
        }
        return plan
    }

    /// Returns the refusal of a transaction whose answers are too large; nil if they fit.
    func refusal(ofAnswers bytes: Int, _ run: EntryRun, evenIfEmpty: Bool = false) -> Outcome? {
        let bytesMax = min(
            configuration.answerBytesMax, configuration.entryAnswerBytesMax - run.answerBytes)
        guard bytes > bytesMax, bytes > 0 || evenIfEmpty else { return nil }
        return .refused(reason: "the transaction's answers are over \(bytesMax) B")
    }

    /// Returns the refusal of a vote whose answers to both lists are too large; nil if they fit.
    ///
    /// Only one list runs. So from cluster version 7 on, each list has the bound of a transaction
    /// on one tablet, as long as one frame holds both (Rule D5).
    func refusal(ofAnswers bytes: Int, inElse elseBytes: Int, _ run: EntryRun) -> Outcome? {
        let countsEachList = logic >= .safeDefaults && bytes <= Configuration.frameAnswerBytesMax
        return refusal(ofAnswers: countsEachList ? max(bytes - elseBytes, elseBytes) : bytes, run)
    }

    /// Returns the refusal of a transaction with an append whose key could lie outside the tablet.
    /// Only an operator's split puts a border among the future keys of a sequence.
    func refusal(ofAppendsIn transaction: Transaction, at version: Timestamp) -> Outcome? {
        for case .append(let key, _) in transaction.allSteps
        where key.completed(at: version) < bounds.lower || version >= AppendedKey.versionLimit {
            return .refused(
                reason: "tablet \(tablet) begins among the future keys of an append: merge it "
                    + "into the tablet before it")
        }
        return nil
    }

    /// Carries out the writes of a transaction at `version`, and records their expiries.
    ///
    /// - Parameter command: the version of the running command, which is not below `version`.
    func write(
        _ writes: [PlannedWrite], at version: Timestamp, by command: Timestamp, _ run: EntryRun
    ) {
        for (place, planned) in writes.completingAppends(at: version).enumerated() {
            write(planned.key, planned.value, at: version, isLate: version < command)
            guard planned.replacesExpiry else { continue }
            let expiry = planned.lifetime.map {
                Expiry(
                    due: $0.due(after: version), recordedAt: command, place: UInt16(place),
                    key: planned.key, version: version)
            }
            replaceExpiry(of: planned.key, by: expiry, at: command, isNew: planned.isAppend, run)
        }
    }
}

/// The writes and answers of a transaction, decided before the first write.
struct TransactionPlan {
    private let state: StateMachine
    private let reads: ReadSet
    private let version: Timestamp
    /// The lifetime of the puts that name none.
    var defaultLifetime: PlannedWrite.Lifetime?
    /// The writes of single keys.
    private var writes: [PlannedWrite] = []
    /// The appends, which no other step can see.
    private var appends: [PlannedWrite] = []
    /// The range deletes. The place of a deletion is the number of earlier writes.
    private(set) var deleted = DeletedRanges()
    private(set) var answers = PlannedAnswers()
    /// Whether an addition has met a value that is no number, or has left its bounds.
    private(set) var hasFailedAddition = false
    /// The index in `writes` of each key's last write, among the writes after the compared ones.
    private var laterWrites: [Bytes: Int] = [:]
    /// So many writes are searched one by one, which costs less than hashing their keys.
    private static let comparedWritesMax = 8

    init(state: StateMachine, reads: ReadSet, version: Timestamp) {
        self.state = state
        self.reads = reads
        self.version = version
    }

    /// The last write of each key, unless a later step deletes a range with the key. The appends
    /// follow.
    var finalWrites: [PlannedWrite] {
        if appends.isEmpty, writes.indices.allSatisfy(isFinal) { return writes }
        return writes.indices.filter(isFinal).map { writes[$0] } + appends
    }

    private func isFinal(_ place: Int) -> Bool {
        lastWrite(of: writes[place].key) == place && !isDeleted(writes[place].key, since: place)
    }

    private func lastWrite(of key: Bytes) -> Int? {
        laterWrites[key]
            ?? (0..<min(writes.count, Self.comparedWritesMax)).last { writes[$0].key == key }
    }

    mutating func add(_ operation: Operation) {
        switch operation {
        case .put(let key, let value, let condition):
            if condition != .none, fails(condition, key) { return }
            append(PlannedWrite(key: key, value: value, lifetime: defaultLifetime), .written)
        case .putExpiring(let key, let value, let lifetime):
            append(PlannedWrite(key: key, value: value, lifetime: .span(lifetime)), .written)
        case .append(let key, let value):
            appends.append(
                PlannedWrite(
                    key: key.template, value: value, lifetime: defaultLifetime, isAppend: true))
            answers.append(.written)
        case .add(let addition): add(addition)
        case .delete(let key, let condition):
            if fails(condition, key) { return }
            append(PlannedWrite(key: key), .deleted(found: value(of: key) != nil))
        case .deleteRange(let from, let to):
            let interval = KeyInterval(lower: from, upper: to)
            deleted.add(interval.clipped(to: state.bounds), at: writes.count)
            answers.append(.written)
        case .get(let key): answers.append(value(of: key), of: key, as: OperationResult.value)
        case .transaction, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor, .contentDigest,
            .expire, .step:
            // The decoder rejects these operations inside a transaction.
            preconditionFailure("an operation that is no part of a transaction")
        }
    }

    /// Adds an adjustment whose sum a ``SharedSum`` computes.
    mutating func addShared() { answers.append(.written) }

    private mutating func append(_ write: PlannedWrite, _ result: OperationResult? = nil) {
        if writes.isEmpty { writes.reserveCapacity(Self.comparedWritesMax / 2) }
        if writes.count >= Self.comparedWritesMax { laterWrites[write.key] = writes.count }
        writes.append(write)
        if let result { answers.append(result) }
    }

    private mutating func add(_ addition: Addition) {
        let (key, current) = (addition.key, value(of: addition.key))
        // A value without its bytes is too long for a number.
        guard current == nil || current?.bytes != nil, let sum = addition.sum(with: current?.stored)
        else {
            hasFailedAddition = true
            return answers.append(current, of: key, as: OperationResult.conditionFailed)
        }
        let keepsUnasked = state.logic >= .safeDefaults && !isPlanted(.additionDropsLifetime)
        let keeps = addition.keepsLifetime || addition.lifetime == nil && keepsUnasked
        let kept = keeps ? current.flatMap { lifetime(of: key, $0) } : nil
        append(
            PlannedWrite(
                key: key, value: sum, lifetime: kept ?? addition.lifetime.map { .span($0) }))
        if addition.isShared { return answers.append(.written) }
        answers.append(value(of: key), of: key, as: OperationResult.value)
    }

    /// Returns the lifetime of the value that `key` has after the writes so far.
    private func lifetime(of key: Bytes, _ value: NewestValue) -> PlannedWrite.Lifetime? {
        if let lastWrite = lastWrite(of: key) { return writes[lastWrite].lifetime }
        guard state.expiries.mayExist else { return nil }
        return reads.lifetimeRow(of: key, in: state.store).due(of: value.version).map { .until($0) }
    }

    /// Whether the condition does not hold. If so, adds the answer, and the caller skips this
    /// operation only.
    private mutating func fails(_ condition: Condition, _ key: Bytes) -> Bool {
        guard condition != .none else { return false }
        let current = value(of: key, withBytesIf: condition.comparedCount)
        if condition.holds(ofNewest: current) { return false }
        answers.append(current, of: key, as: OperationResult.conditionFailed)
        return true
    }

    /// Whether a range delete covers `key` and comes after the write at `place` in ``writes``.
    private func isDeleted(_ key: Bytes, since place: Int) -> Bool {
        deleted.lastDeletion(of: key).map { $0 > place } ?? false
    }

    /// Returns the value of `key` after the writes so far.
    private func value(of key: Bytes, withBytesIf count: Int? = nil) -> NewestValue? {
        let lastWrite = lastWrite(of: key)
        if isDeleted(key, since: lastWrite ?? -1) { return nil }
        guard let lastWrite else {
            return reads.value(of: key, withBytesIf: count, in: state.store)
        }
        return writes[lastWrite].value.map { NewestValue(StoredValue(bytes: $0, version: version)) }
    }
}
