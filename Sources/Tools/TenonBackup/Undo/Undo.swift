import TenonClient
package import TenonCore
import TenonText
import TenonWire

/// Reverts chosen commits in place, while their keyspace serves (Rule B7).
///
///     ChosenCommit    finds the commits in the history
///     UndoSteps       reads the earlier value and the later writes of each of their keys
///     CommitReview    decides about each commit
///     UndoWriter      writes the earlier values, on conditions
///
/// The undo stores no state. After an interruption, the history since its start shows what is done.
package struct Undo {
    /// The size of the steps in memory, in bytes. Their review and their writes need four times as much.
    var bytesMax = 64 << 20

    private let choice: UndoChoice
    private let subject: UndoSubject
    private let history: KeyspaceHistory
    private let versions: ClosedRange<Timestamp>
    private let isDry: Bool
    /// The chosen commits that are not known to stay.
    private var chosen: Set<Timestamp> = []
    private var own = OwnWrites()
    /// The cluster's version before the first write of this undo, or of the interrupted one.
    package let start: Timestamp

    /// Whether a transaction has committed.
    package var hasWritten: Bool { subject.hasWritten.withLock { $0 } }
    /// The newest version of the choice.
    package var until: Timestamp { versions.upperBound }

    /// Plans an undo, and writes nothing.
    ///
    /// - Parameter target: the cluster's backup; nil if the cluster still has the whole history.
    package init(
        _ choice: UndoChoice, in cluster: any UndoCluster, backup target: (any BackupTarget)?,
        isDry: Bool
    ) async throws {
        (self.choice, self.isDry) = (choice, isDry)
        let directory = try await cluster.describe(notBefore: .zero)
        guard let keyspace = directory.keyspace(named: choice.keyspace), !keyspace.id.isSystem,
            keyspace.state == .serving
        else {
            throw BackupError(
                .refused,
                "no keyspace \(choice.keyspace) serves this principal: see `tenon keyspace list` and "
                    + "`tenon access test`; a dropped one needs `tenon restore`")
        }
        subject = UndoSubject(
            cluster: cluster, directory: directory, id: keyspace.id, name: keyspace.name)
        let present = try await subject.presentVersion(of: .everything)
        let until = choice.until ?? present
        // Otherwise, a repetition would choose the writes of the undo.
        guard max(choice.since, until) <= present else {
            throw BackupError(
                .refused,
                "\(max(choice.since, until).text) is in the future: the cluster's time is "
                    + present.text)
        }
        start = min(choice.resumes ?? present, present)
        own.resumed = choice.resumes == nil ? nil : start.next..<present.next
        versions = min(choice.since, until)...until
        // A follower's writes are parts of rounds, and no commits (Rule B9).
        let lowest = versions.lowerBound
        if let gap = directory.pairing?.gaps.last, lowest < gap.upperBound {
            throw BackupError(
                .refused,
                "another cluster was the primary before \(gap.upperBound.text): give a later --since, "
                    + "or use `tenon restore` with the backup of that cluster")
        }
        history = try await KeyspaceHistory(
            of: subject, after: versions.lowerBound.previous, in: target)
    }

    /// Undoes all chosen commits that have no obstacle, the newest first.
    package mutating func run(observe: ([UndoEvent]) async throws -> Void) async throws {
        let history = history
        try await history.holding {
            let commits = try await ChosenCommit.all(of: choice, in: versions, history)
            chosen = Set(commits.map(\.version))
            try requireNamedCommits()
            guard let first = commits.first, let last = commits.last else { return }
            if !isDry {
                try await subject.cluster.announce(
                    UndoNotice(
                        of: commits.count, at: first.version...last.version, in: subject.name))
                try await observe([.start(start)])
            }
            try await undo(commits[...], observe)
        }
    }

    private func requireNamedCommits() throws {
        guard let version = choice.partly.union(choice.commits ?? []).subtracting(chosen).min()
        else { return }
        throw BackupError(
            .refused,
            "no chosen commit has the version \(version): list the commits with --since and --dry-run"
        )
    }

    /// Takes as many commits at a time as fit into memory.
    private mutating func undo(
        _ commits: ArraySlice<ChosenCommit>, _ observe: ([UndoEvent]) async throws -> Void
    ) async throws {
        var (rest, width) = (commits, commits.count)
        while let newest = rest.last {
            let window = rest.suffix(width)
            let extent = window.reduce(newest.extent) { $0.joined(with: $1.extent) }
            let steps = try await steps(of: window, for: extent)
            if steps.rest == nil {
                try await undo(window, with: steps, observe)
            } else if window.count == 1 {
                try await undoLarge(newest, observe)
            } else {
                width = window.count / 2
                continue
            }
            rest = rest.dropLast(window.count)
            if steps.byteCount < bytesMax / 4 { width = 2 * window.count }
        }
    }

    private func steps(of commits: ArraySlice<ChosenCommit>, for keys: KeyInterval) async throws
        -> UndoSteps
    {
        let scope = UndoSteps.Scope(
            wanted: commits[commits.startIndex].version...commits[commits.endIndex - 1].version,
            chosen: chosen, present: max(until, try await subject.presentVersion(of: keys)),
            keepsOverdue: !subject.safeguards.holds.isEmpty, own: own)
        return try await UndoSteps(for: keys, scope, in: history, bytesMax: bytesMax)
    }

    private mutating func undo(
        _ commits: ArraySlice<ChosenCommit>, with steps: UndoSteps,
        _ observe: ([UndoEvent]) async throws -> Void
    ) async throws {
        var pass = try await UndoPass(steps, in: subject, isDry: isDry)
        for commit in commits.reversed() {
            try await pass.undo(commit, CommitReview(of: commit, choice, in: subject))
            try await tell(pass.takeEvents(), observe)
        }
        try await pass.finish()
        own.versions.formUnion(pass.ownVersions)
        try await tell(pass.takeEvents(), observe)
    }

    /// Reads the steps of a commit twice, range by range: to decide, and then to write.
    private mutating func undoLarge(
        _ commit: ChosenCommit, _ observe: ([UndoEvent]) async throws -> Void
    ) async throws {
        var rehearsal = CommitReview(of: commit, choice, in: subject)
        try await forEachRange(of: commit) { _ = $0.review(&rehearsal, isInPieces: true) }
        let isAllowed = rehearsal.decide()
        var (review, hasWritten) = (CommitReview(of: commit, choice, in: subject), false)
        if isAllowed || rehearsal.outcome.conflicts > 0 {
            try await forEachRange(of: commit) { pass in
                let units = pass.review(&review, isInPieces: true)
                if isAllowed, try await pass.write(inPieces: units, &review) { hasWritten = true }
                if isAllowed { try await pass.finish() }
                try await observe(pass.takeEvents())
            }
        }
        review.finish(hasWritten: hasWritten)
        try await tell([.outcome(isAllowed ? review.outcome : rehearsal.outcome)], observe)
    }

    private mutating func forEachRange(
        of commit: ChosenCommit, _ body: (inout UndoPass) async throws -> Void
    ) async throws {
        var rest: KeyInterval? = commit.extent
        while let keys = rest {
            let steps = try await steps(of: [commit], for: keys)
            var pass = try await UndoPass(steps, in: subject, isDry: isDry)
            try await body(&pass)
            own.versions.formUnion(pass.ownVersions)
            rest = steps.rest
        }
    }

    private mutating func tell(_ events: [UndoEvent], _ observe: ([UndoEvent]) async throws -> Void)
        async throws
    {
        for case .outcome(let outcome) in events where outcome.leavesWrites {
            chosen.remove(outcome.version)
        }
        if !events.isEmpty { try await observe(events) }
    }
}
