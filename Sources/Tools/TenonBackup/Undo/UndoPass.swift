import TenonCore

/// Undoes commits whose steps are in memory, the newest first.
struct UndoPass {
    private let steps: UndoSteps
    private let tables: TableGuards
    /// Nil in a dry run.
    private var writer: UndoWriter?
    private let planner: UndoWriter
    /// The keys of the commits that stay. An older commit must not change them.
    private var staying: Set<Bytes> = []
    /// Whole commits that wait for a common transaction, and the keys that they write.
    private var waiting: [(review: CommitReview, unit: UndoWriter.Unit)] = []
    private var waitingKeys: Set<Bytes> = []
    /// The events that the caller has not taken yet.
    private var events: [UndoEvent] = []

    private static let waitingKeysMax = 1_024

    init(_ steps: UndoSteps, in subject: UndoSubject, isDry: Bool) async throws {
        self.steps = steps
        tables = try await TableGuards(for: steps, in: subject)
        planner = UndoWriter(of: subject, knowing: steps.present)
        writer = isDry ? nil : planner
    }

    /// Returns the new events.
    mutating func takeEvents() -> [UndoEvent] { exchange(&events, with: []) }

    /// The versions of the transactions so far.
    var ownVersions: Set<Timestamp> { writer?.ownVersions ?? [] }

    /// Undoes a commit that has all its steps here. Its outcome may wait until ``finish()``.
    mutating func undo(_ commit: ChosenCommit, _ start: CommitReview) async throws {
        let keys = steps.keys(of: commit.version)
        let own = steps.ofCommits[commit.version] ?? []
        let written = tables.writtenKeys(of: own)
        let guards = Set(
            own.flatMap { tables.conditions(for: $0, of: commit, written: written) ?? [] })
        // A repetition recognises its writes only if no transaction undoes two commits of a key.
        if !waitingKeys.isDisjoint(with: keys + guards.map(\.key)) { try await writeWaiting() }
        var review = start
        let isLarge = !planner.fits(UndoWriter.Unit(steps: own, guards: Array(guards)))
        let units = self.review(&review, isInPieces: isLarge)
        let isAllowed = review.decide()
        if isAllowed, !review.mayPart, !isLarge {
            waiting.append((review, UndoWriter.Unit(joining: units)))
            waitingKeys.formUnion(keys)
            if waitingKeys.count >= Self.waitingKeysMax { try await writeWaiting() }
            return
        }
        if isAllowed {
            try await writeWaiting()
            let hasWritten = try await write(inPieces: units, &review)
            review.finish(hasWritten: hasWritten)
        }
        conclude(review.outcome)
    }

    private mutating func conclude(_ outcome: UndoOutcome) {
        if outcome.leavesWrites { staying.formUnion(steps.keys(of: outcome.version)) }
        events.append(.outcome(outcome))
    }

    /// Adds the steps of a commit to its review, and returns those that are left to do.
    mutating func review(_ review: inout CommitReview, isInPieces: Bool) -> [UndoWriter.Unit] {
        var found: [UndoEvent] = []
        let units = review.add(
            steps.ofCommits[review.outcome.version] ?? [], isInPieces: isInPieces, staying: staying,
            tables, own: steps.own
        ) { found.append($0) }
        events += found
        return units
    }

    /// Writes the units of one commit. Without the operator's consent, a conflict ends the writes.
    ///
    /// - Returns: whether any unit has taken effect.
    mutating func write(inPieces units: [UndoWriter.Unit], _ review: inout CommitReview)
        async throws
        -> Bool
    {
        var (rest, hasWritten) = (units[...], false)
        while !rest.isEmpty, review.mayContinue {
            let batch = rest.prefix(planner.count(ofFirstBatchIn: rest))
            let pieces = review.mayPart ? batch : [UndoWriter.Unit(joining: batch)]
            for (unit, fate) in zip(pieces, try await write(pieces)) {
                note(fate, of: unit, &review)
                hasWritten = hasWritten || fate.isWritten
            }
            rest = rest.dropFirst(batch.count)
        }
        return hasWritten
    }

    /// Writes the commits that still wait, and hands restored messages to their queues.
    mutating func finish() async throws {
        try await writeWaiting()
        let all = steps.ofCommits.sorted { $0.key < $1.key }.flatMap(\.value)
        try await writer?.returnMessages(among: all)
    }

    private mutating func writeWaiting() async throws {
        let commits = exchange(&waiting, with: [])
        waitingKeys = []
        for (commit, fate) in zip(commits, try await write(commits.map(\.unit)[...])) {
            var review = commit.review
            note(fate, of: commit.unit, &review)
            review.finish(hasWritten: fate.isWritten)
            conclude(review.outcome)
        }
    }

    private mutating func write(_ units: ArraySlice<UndoWriter.Unit>) async throws
        -> [UndoWriter.Fate]
    {
        try await writer?.write(units) ?? units.map { _ in .written }
    }

    private mutating func note(
        _ fate: UndoWriter.Fate, of unit: UndoWriter.Unit, _ review: inout CommitReview
    ) {
        var found: [UndoEvent] = []
        switch fate {
        case .written: break
        case .refused(let keys):
            for key in keys { review.noteConflict(on: key, at: nil) { found.append($0) } }
            return events += found
        case .writtenOver(let key):
            review.noteConflict(on: key, at: nil) { found.append($0) }
            review.noteOverwriting(of: key)
        }
        let commit = review.outcome.version
        events += found
        events += unit.steps.map {
            .change(commit: commit, key: $0.key, isDeletion: $0.before == nil)
        }
    }
}
