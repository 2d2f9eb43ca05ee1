import TenonClient
import TenonCore
import TenonText
import TenonWire

/// The work of a follower from its admission to its first failed write (Rule B9).
///
/// A write without an answer can still take effect. So after a failure, the follower begins a new
/// run, whose admission fences the old one, and repeats the step.
///
///     report the target ─▶ write the changes, in any order ─▶ report the new mark
struct FollowerRun {
    /// The time between two reports without a change.
    private static let pulse = Duration.seconds(2)

    private(set) var side: Side
    private(set) var progress: StandbyProgress
    /// Whether a write or a report may be under way.
    private(set) var isInDoubt = false

    private let number: UInt32
    /// A version above all writes of earlier runs.
    private let admittedAbove: Timestamp
    private let settings: Follower.Settings
    private var mirror: Mirror
    /// The last report, which a task repeats.
    private let reported: Locked<StandbyProgress>
    private let pulses: Task<Void, any Error>
    private var clock = (version: Timestamp.zero, at: ContinuousClock.now)
    private var comparison = RunningComparison()

    /// Fences all earlier runs.
    init(on given: Side, from location: String, _ settings: Follower.Settings) async throws {
        var side = given
        let number =
            (side.pairing.run + .random(in: 1...TraceContext.runMask)) & TraceContext.runMask
        try await side.take(.admit(run: number))
        admittedAbove = try await side.awaitTablets()
        progress = side.progress
        progress.host = settings.host
        progress.location = location
        progress.delay = settings.delay
        progress.comparedAt = nil
        progress.reached = nil
        self.side = side
        self.number = number
        self.settings = settings
        mirror = Mirror(of: side, from: location)
        reported = Locked(progress)
        pulses = Task { [reported, client = side.client] in
            while true {
                let order = StandbyOrder.report(reported.withLock { $0 }, run: number)
                _ = try? await client.direct(.standby(order))
                try await Task.sleep(for: Self.pulse)
            }
        }
    }

    /// Ends the tasks of the run.
    func end() {
        pulses.cancel()
        comparison.cancel()
    }

    /// Whether the run may write by this record.
    func isAdmitted(by present: Side) -> Bool {
        let (old, new) = (side.pairing, present.pairing)
        return (old.stamp, number, side.directory.epoch)
            == (new.stamp, new.run, present.directory.epoch)
    }

    /// Reports why the standby does not advance.
    mutating func report(problem: String) async throws {
        try await report { $0.problem = problem }
    }

    private mutating func report(_ change: (inout StandbyProgress) -> Void) async throws {
        var next = progress
        change(&next)
        guard next != reported.withLock({ $0 }) || clock.version == .zero else { return }
        next.sequence += 1
        progress = next
        reported.withLock { $0 = next }
        let wasInDoubt = exchange(&isInDoubt, with: true)
        let version = try await side.client.direct(.standby(.report(next, run: number)))
        clock = (version, .now)
        isInDoubt = wasInDoubt
    }

    /// Takes the next step. Returns whether the standby has advanced.
    mutating func turn(on present: Side, from backup: inout PartnerBackup) async throws -> Bool {
        side = present
        mirror.adopt(side.directory)
        progress.wishes = side.progress.wishes
        let newest = try await backup.newest()
        let primary = try await backup.settings(of: newest)
        let now = Timestamp(try await side.client.wallTime())
        let delayed = settings.delay > .zero ? now.earlier(by: settings.delay).wholeSecond : .newest
        let limit = max(progress.wishes.until ?? delayed, progress.target)
        let old = progress.readAt
        if try isFollowed(primary, in: backup) {
            if progress.needsCopy(in: side.directory.epoch) {
                try await copy(upTo: limit, newest, primary, from: &backup)
            } else {
                try await advance(upTo: limit, newest, primary, from: &backup)
            }
        }
        let hasAdvanced = progress.readAt != old
        let isAtEnd = !hasAdvanced || progress.through >= min(limit, newest.through)
        progress.newest = newest.through
        let state = comparison.state(
            for: progress, of: side, in: backup.target, every: settings.compareEvery, now: now)
        try await report {
            $0.reached = isAtEnd ? $0.wishes.until : nil
            $0.comparison = state.result ?? $0.comparison
            $0.comparedAt = state.mark
            $0.problem = state.problem
        }
        return hasAdvanced
    }

    /// Whether the newest round is from the partner's time as the primary.
    private func isFollowed(_ primary: ClusterSettings, in backup: PartnerBackup) throws -> Bool {
        guard let partner = primary.pairing, partner.partner == side.directory.cluster else {
            throw BackupError(
                .target,
                "the last round in \(backup.target) does not name this cluster as its standby: wait "
                    + "for the next round, or repeat `tenon standby create`")
        }
        guard side.directory.encryption != nil || !(backup.target is EncryptedTarget) else {
            throw BackupError(
                .target, "the backup is encrypted, but the standby is not: run `tenon key enable`")
        }
        return partner.term > side.pairing.term
    }

    // MARK: Changes

    private mutating func advance(
        upTo limit: Timestamp, _ newest: Manifest, _ primary: ClusterSettings,
        from backup: inout PartnerBackup
    ) async throws {
        let position = progress.through
        guard let first = try await backup.round(0, from: position, upTo: newest) else { return }
        var step = Advance(
            from: position, in: first, to: progress.target...limit,
            without: newest.destroyedKeyspaces)
        try await mirror.noteOrigins(step.before, in: newest.cluster)
        try await mirror.follow(primary, of: newest, for: step.before)
        guard limit > position else { return }
        var place = 0
        while step.wantsRound,
            let round = try await backup.round(place, from: position, upTo: newest)
        {
            step.add(round)
            place += 1
        }
        guard let (version, round) = step.end else {
            guard step.hasGap else { return }
            throw BackupError(
                .damaged,
                "\(backup.target) lacks changes after \(position.text), as after a long pause of its "
                    + "agent, a pruning or a recovery: run `tenon standby resync`")
        }
        let earlier = try await backup.settings(of: first).keyspaces.map(\.record)
        let kept = step.after.filter { theirs in
            guard step.before.contains(where: { $0.id == theirs.id }),
                let own = mirror.keyspace(named: theirs.name)
            else { return false }
            // A keyspace stays closed until its first copy ends.
            return own.state == .serving
                || earlier.contains { $0.id == theirs.id && $0.state == .restoring }
        }
        let gone = step.before.filter { old in !step.after.contains { $0.id == old.id } }
        let changed = kept.filter { !step.changes(of: $0.id).isEmpty }
        if !changed.isEmpty || !gone.isEmpty || kept.count < step.after.count {
            try await report { $0.target = version }
        }
        for keyspace in gone { try await mirror.drop(keyspace.name) }
        var highest = Timestamp.zero
        for keyspace in changed {
            let changes = ChangeReader(
                step.changes(of: keyspace.id), after: position,
                isAfterRound: first.through == position, through: version, in: backup.target)
            highest = max(highest, try await write(to: keyspace.name, changes.next))
        }
        if kept.count < step.after.count {
            let state = try await BackupState(in: backup.target) { _ in version }
            let added = state.plans.filter { new in !kept.contains { $0.id == new.keyspace.id } }
            highest = max(highest, try await copy(added, of: round, from: &backup))
        }
        try await finish(version, of: round, step.after, above: highest, newest, from: &backup)
    }

    // MARK: Copies

    /// Compares all values with the backup, and writes the differences.
    private mutating func copy(
        upTo limit: Timestamp, _ newest: Manifest, _ primary: ClusterSettings,
        from backup: inout PartnerBackup
    ) async throws {
        if progress.target == .zero, progress.wishes.copy == .zero { try await requireEmpty() }
        // Before its promotion, the partner had only parts of rounds at most versions.
        let oldest = primary.pairing?.takeover?.since ?? .zero
        let state = try await BackupState(in: backup.target) { windows in
            let usable = windows.filter { $0.upperBound >= oldest }
            // A window from before a gap would lead into the same gap.
            return usable.last.map { min(max(limit, oldest, $0.lowerBound), $0.upperBound) }
        }
        try await report {
            $0.isCopying = true
            $0.copiedAt = max($0.copiedAt, $0.wishes.copy)
            $0.target = state.version
            $0.problem = ""
        }
        let living = state.plans.map(\.keyspace)
        try await mirror.follow(primary, of: newest, for: living)
        for own in mirror.directory.keyspaces
        where !own.id.isSystem && !own.isDropped && !living.contains(where: { $0.name == own.name })
        {
            // An operator may have created an empty keyspace for its placement.
            if try await hasValues(own) { try await mirror.drop(own.name) }
        }
        let highest = try await copy(state.plans, of: state.round, from: &backup)
        comparison.cancel()
        comparison = RunningComparison()
        try await finish(
            state.version, of: state.round, living, above: highest, newest, from: &backup)
    }

    /// Makes keyspaces equal to their plans. Returns the highest version.
    private mutating func copy(
        _ plans: [(keyspace: Manifest.Keyspace, plan: RestorePlan)], of round: Manifest,
        from backup: inout PartnerBackup
    ) async throws -> Timestamp {
        var highest = Timestamp.zero
        for wanted in try await backup.settings(of: round).keyspaces {
            guard let (theirs, plan) = plans.first(where: { $0.keyspace.id == wanted.record.id })
            else { continue }
            let known = mirror.keyspace(named: theirs.name)
            if known?.state != .serving || progress.readAt == .zero {
                try await mirror.create(wanted)
            }
            try await mirror.noteOrigins([theirs], in: round.cluster)
            let differences = try await KeyspaceDifferences(
                of: keyspace(named: theirs.name), in: side.client, at: nil,
                from: StateReader(plan, in: backup.target))
            let last = try await write(to: theirs.name) { try await differences.next()?.change }
            highest = max(highest, last)
        }
        return highest
    }

    private func requireEmpty() async throws {
        for own in side.directory.keyspaces where !own.id.isSystem && !own.isDropped {
            guard try await hasValues(own) else { continue }
            throw BackupError(
                .target,
                "\(own.name) has data of its own on the standby: to keep it, run `tenon standby "
                    + "remove`; to replace it, run `tenon standby resync`")
        }
    }

    private func hasValues(_ keyspace: Directory.Keyspace) async throws -> Bool {
        try await KeyspaceDifferences(of: keyspace, in: side.client, at: nil, from: nil).next()
            != nil
    }

    // MARK: Both kinds

    private func keyspace(named name: String) throws -> Directory.Keyspace {
        guard let keyspace = mirror.keyspace(named: name) else {
            throw BackupError(.target, "the standby does not list the keyspace \(name) yet")
        }
        return keyspace
    }

    private mutating func write(to name: String, _ next: () async throws -> ReplayedChange?)
        async throws -> Timestamp
    {
        isInDoubt = true
        return try await ReplayWriter(
            client: side.client, run: number, mark: progress.readAt, clock: clock
        ).write(to: keyspace(named: name), in: mirror.directory, next)
    }

    /// Takes over the settings of the keyspaces, and shows the new state to readers.
    private mutating func finish(
        _ version: Timestamp, of round: Manifest, _ living: [Manifest.Keyspace],
        above highest: Timestamp, _ newest: Manifest, from backup: inout PartnerBackup
    ) async throws {
        try await mirror.follow(backup.settings(of: newest), of: newest, for: living)
        for wanted in try await backup.settings(of: round).keyspaces.map(\.record)
        where living.contains(where: { $0.id == wanted.id }) {
            try await mirror.adjust(to: wanted)
        }
        // After an interruption, the values of the earlier run may be right, and newer than the rest.
        let mark = max(highest, progress.readAt, side.directory.version, admittedAbove).nextMark
        isInDoubt = false
        // The report at the end of the turn publishes these fields.
        if progress.isCopying { progress.comparison = nil }
        progress.through = version
        progress.target = version
        progress.readAt = mark
        progress.epoch = side.directory.epoch
        progress.isCopying = false
    }
}

extension Timestamp {
    /// The start of the version's second. A delayed standby takes one step for each.
    fileprivate var wholeSecond: Timestamp {
        Timestamp(WallTime(milliseconds: wallTime.milliseconds / 1_000 * 1_000))
    }
}
