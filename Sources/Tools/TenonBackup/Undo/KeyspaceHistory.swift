import TenonClient
import TenonCore
import TenonText
import TenonWire

/// All writes of a keyspace from some version up to the present: the older ones from a backup, and
/// the rest from the cluster.
///
///     start                     liveStart             present
///       ├─── parts of a backup ─────┼── pages of replicas ──┤
struct KeyspaceHistory: Sendable {
    /// Stands for the values that the cluster sends, if there is no backup.
    private static let liveBase = PartID(manifest: -1, part: 0)
    /// The largest memory for the files of all rounds, which are open at the same time, in bytes.
    private static let bufferBytesMax = 4 << 30

    private let subject: UndoSubject
    private let backup: (plan: RestorePlan, target: any BackupTarget)?
    /// The version after which the changes come from the cluster.
    private let liveStart: Timestamp

    /// Finds the writes after `start`, and the values at `start`.
    init(of subject: UndoSubject, after start: Timestamp, in target: (any BackupTarget)?)
        async throws
    {
        self.subject = subject
        guard let target else {
            (backup, liveStart) = (nil, start)
            return
        }
        let plan = try await Self.plan(of: subject, after: start, in: target)
        (backup, liveStart) = ((plan, target), plan.end)
    }

    private static func plan(
        of subject: UndoSubject, after start: Timestamp, in target: any BackupTarget
    ) async throws -> RestorePlan {
        var catalog = try await Catalog.existing(.outline, in: target)
        guard catalog.cluster == subject.directory.cluster else {
            throw BackupError(
                .refused, "\(target) is a backup of another cluster: check --from and --endpoints")
        }
        try await catalog.learnKeys(from: target)
        let windows = catalog.windows(of: subject.name)
        let version = min(start, windows.last?.upperBound ?? start)
        let rounds = try await catalog.excerpt(
            for: [subject.id], at: version, through: .newest, in: target)
        guard let plan = RestorePlan(subject.id, at: version, in: rounds, withLaterChanges: true)
        else {
            let next = windows.first { $0.lowerBound > start }?.lowerBound
            let remedy = next.map { "it begins at \($0.text)" } ?? "see `tenon backup list`"
            throw BackupError(
                .refused, "the backup does not contain \(subject.name) at \(start.text): \(remedy)")
        }
        guard rounds.manifest(at: version)?.epoch == subject.directory.epoch else {
            throw BackupError(
                .refused,
                "the cluster was recovered since \(version.text), so the backup does not know its "
                    + "later writes: use `tenon restore --keyspace \(subject.name) --into NAME`")
        }
        guard RunMerge.bytes(forChangesOf: plan.parts.map(\.part)) <= bufferBytesMax else {
            throw BackupError(
                .refused,
                "the backup has too many rounds since \(version.text) for an undo: use `tenon "
                    + "restore --keyspace \(subject.name) --into NAME`")
        }
        return plan
    }

    /// Runs `body` while the cluster keeps its part of the history.
    func holding<Result>(_ body: () async throws -> Result) async throws -> Result {
        let (cluster, name) = (subject.cluster, subject.name)
        let renewal = Task { [liveStart] in
            while true {
                try await Task.sleep(for: Keyspace.historyRenewalInterval)
                try? await cluster.hold(true, since: liveStart, in: name)
            }
        }
        defer { renewal.cancel() }
        do {
            try await cluster.hold(true, since: liveStart, in: name)
            let result = try await body()
            try? await cluster.hold(false, since: liveStart, in: name)
            return result
        } catch let error as TenonError where error.kind == .historyGone {
            throw BackupError(.refused, gap)
        }
    }

    private var gap: String {
        let lack = "the cluster no longer has the history of \(subject.name) since"
        guard backup != nil else { return "\(lack) \(liveStart.text): give a backup with --from" }
        return "\(lack) \(liveStart.text), where the backup ends or has a gap, so later writes are "
            + "unknown: use `tenon restore --keyspace \(subject.name) --into NAME`"
    }

    /// Returns the changes of `keys` in a span of versions, and perhaps further changes.
    func changes(of keys: KeyInterval, in versions: ClosedRange<Timestamp>) -> RunMerge {
        var merge = stored(keys) { part in
            part.after.map { $0.wrappedValue < versions.upperBound } == true
                && part.through >= versions.lowerBound
        }
        merge.add(
            LiveRun.changes(
                [.values, .rangeDeletions], of: keys,
                after: max(liveStart, versions.lowerBound.previous), through: versions.upperBound,
                in: subject))
        return merge
    }

    /// Returns the values of `keys` at `start`, and all their changes up to `present`.
    func items(of keys: KeyInterval, from start: Timestamp, through present: Timestamp)
        -> (items: RunMerge, fold: ValueFold)
    {
        var merge = stored(keys) { _ in true }
        merge.add(
            LiveRun.changes(
                [.values, .rangeDeletions, .expiries], of: keys,
                after: backup == nil ? start : liveStart, through: present, in: subject))
        if let backup { return (merge, ValueFold(at: start, bases: backup.plan.bases)) }
        merge.add(
            [BackupRequest.Subject.values, .expiries].map {
                let run = LiveRun(
                    BackupRequest($0, of: keys, after: nil, through: start), of: subject)
                return RunMerge.Run(base: Self.liveBase, firstKey: keys.lower, reader: run)
            })
        let chain = Coverage.Chain(
            base: Self.liveBase, baseVersion: start, since: start, through: start)
        return (merge, ValueFold(at: start, bases: [(.everything, chain)]))
    }

    private func stored(_ keys: KeyInterval, where isWanted: (Part) -> Bool) -> RunMerge {
        guard let (plan, target) = backup else { return RunMerge([], upTo: keys.upper) }
        return RunMerge(plan.parts.filter { isWanted($0.part) }, in: target, keys: keys)
    }
}
