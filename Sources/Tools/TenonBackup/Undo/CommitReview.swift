import TenonClient
import TenonCore
import TenonWire

/// Decides whether one commit can be undone, from its steps (Rule B7).
struct CommitReview {
    private let commit: ChosenCommit
    private let isPartAllowed: Bool
    private let removesReceipts: Bool
    private let isHeld: Bool
    private(set) var outcome: UndoOutcome
    /// The number of steps whose keys have had their earlier values back.
    private var reversed = 0
    /// Whether an earlier undo has written a part of the commit, and whether a step has followed it.
    private var (isBegun, hasOpenStep) = (false, false)
    /// The first write that counts as an undo only if all steps of the commit are reversed.
    private var firstGuess: (key: Bytes, version: Timestamp)?
    /// A key of a table, whose records and entries must not part.
    private var tableKey: Bytes?

    init(of commit: ChosenCommit, _ choice: UndoChoice, in subject: UndoSubject) {
        self.commit = commit
        isPartAllowed = choice.partly.contains(commit.version) || isPlanted(.undoTearsCommit)
        removesReceipts = choice.removesReceipts
        isHeld = !subject.safeguards.holds.isEmpty
        outcome = UndoOutcome(version: commit.version)
    }

    /// Whether the commit may be undone without some of its keys.
    var mayPart: Bool { isPartAllowed && (tableKey == nil || isBegun) }

    /// Whether further units may be written.
    var mayContinue: Bool { outcome.isDone && (outcome.conflicts == 0 || mayPart) }

    /// Reviews some steps of the commit, and returns a unit for each one that is left to do.
    ///
    /// - Parameters:
    ///   - isInPieces: whether the commit needs several transactions.
    ///   - staying: the keys of newer chosen commits that stay.
    mutating func add(
        _ steps: [UndoStep], isInPieces: Bool, staying: Set<Bytes>, _ tables: TableGuards,
        own: OwnWrites, tell: (UndoEvent) -> Void
    ) -> [UndoWriter.Unit] {
        let written = tables.writtenKeys(of: steps)
        let reversals = Set(steps.map(\.reversal))
        let isReversed = !reversals.contains(nil) && (reversals.count == 1 || isInPieces)
        var units: [UndoWriter.Unit] = []
        for step in steps {
            count(step)
            if tableKey == nil, tables.isInTable(step.key) { tableKey = step.key }
            switch step.state {
            // An interrupted undo has written its first pieces, in the order of keys.
            case .reversed(let version)
            where own.mayHave(version) && (isInPieces || isPartAllowed) && !hasOpenStep:
                (reversed, isBegun) = (reversed + 1, true)
            case .reversed where isPartAllowed && tableKey == nil: reversed += 1
            case .reversed(let version) where isReversed && !hasOpenStep:
                reversed += 1
                firstGuess = firstGuess ?? (step.key, version)
            case .reversed(let version), .overwritten(let version):
                noteConflict(on: step.key, at: version, tell)
            case .open where staying.contains(step.key): noteConflict(on: step.key, at: nil, tell)
            case .open:
                hasOpenStep = true
                if let (key, version) = firstGuess.take() {
                    noteConflict(on: key, at: version, tell)
                }
                checkRemoval(by: step)
                let guards = tables.conditions(for: step, of: commit, written: written)
                if guards == nil { outcome.stop(at: step.key, .table) }
                units.append(UndoWriter.Unit(steps: [step], guards: guards ?? []))
            }
        }
        return units
    }

    private mutating func count(_ step: UndoStep) {
        outcome.key = outcome.key ?? step.key
        outcome.keys += 1
        outcome.bytes += step.key.count + (step.before?.bytes.count ?? 0)
    }

    private mutating func checkRemoval(by step: UndoStep) {
        if isHeld, step.before == nil { outcome.stop(at: step.key, .legalHold) }
        guard !removesReceipts, let value = step.after?.bytes, BusinessRequest.isReceipt(value),
            step.before?.bytes != value
        else { return }
        outcome.stop(at: step.key, .receipt)
    }

    /// Notes a key that stays, because it was written again.
    mutating func noteConflict(on key: Bytes, at version: Timestamp?, _ tell: (UndoEvent) -> Void) {
        outcome.conflicts += 1
        if !isPartAllowed { outcome.stop(at: key, .conflict) }
        tell(.conflict(commit: commit.version, key: key, version: version))
    }

    /// Ends the review of all steps. Returns whether the units should be written.
    mutating func decide() -> Bool {
        guard reversed < outcome.keys else {
            outcome.result = outcome.keys == 0 ? .withoutEffect : .undoneEarlier
            return false
        }
        if let key = commit.outsideKey, !isPartAllowed { outcome.stop(at: key, .outsideKey) }
        if let tableKey, !isBegun, outcome.conflicts > 0 || commit.outsideKey != nil {
            outcome.stop(at: tableKey, .table)
        }
        if isBegun { outcome.result = .interrupted }
        return outcome.isDone
    }

    /// Ends the writes.
    ///
    /// - Parameter hasWritten: whether any unit has taken effect.
    mutating func finish(hasWritten: Bool) {
        if let tableKey, !isBegun, outcome.conflicts > 0 { outcome.stop(at: tableKey, .table) }
        guard outcome.isDone else {
            return outcome.result = hasWritten || isBegun ? .interrupted : .stays
        }
        let isWhole = outcome.conflicts == 0 && commit.outsideKey == nil
        outcome.result = isWhole ? .undone : .undoneInPart
    }

    /// Notes that a write which could not be withdrawn has replaced a later deletion.
    mutating func noteOverwriting(of key: Bytes) { outcome.stop(at: key, .conflict) }
}
