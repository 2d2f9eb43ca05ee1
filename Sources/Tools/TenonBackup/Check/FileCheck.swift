import TenonCore
import TenonWire

/// The agent's regular check of its own files (Rule B5). The agent takes one step after each round.
///
/// - A *survey* finds the missing files among those that the last round needs. It costs one list,
///   and a read of each of these manifests.
/// - Two passes read whole files, a few in each step: one pass for the needed rounds, and one for
///   the older rounds.
///
/// All times are versions of rounds, so the clock of the agent's machine does not matter.
struct FileCheck {
    typealias Damage = CheckState.Damage

    /// The bytes that a pass reads in a step, unless it would then need more than a day.
    private static let stepBytesMin = 32 << 20
    /// The bytes that each read counts at least, which bounds the number of requests.
    private static let readBytesMin = 256 << 10
    /// The average number of manifests that surveys read for each round.
    private static let manifestsPerRound = 24
    /// The time between two passes over the older rounds.
    private static let olderEvery = TimeSpan.days(7)
    /// The time for which a damage outlasts its round. Otherwise, the loss of all files would look
    /// like a removal of old rounds, and nobody would be paged.
    private static let damageLastsMin = TimeSpan.seconds(3_600)

    private let settings: BackupAgent.Settings
    private var state: CheckState
    private var roundsUntilSurvey = 0
    /// The bytes that a pass over the needed rounds counts at most, as of the last survey.
    private var neededBytes = 0
    /// The version of the round of the last survey; nil before it, and after a failed step.
    private var checkedAt: Timestamp?

    /// - Parameter state: the state of the previous agent.
    init(_ settings: BackupAgent.Settings, continuing state: CheckState?) {
        self.settings = settings
        self.state = state ?? CheckState()
        if settings.isOnce { self.state.needed = CheckState.Pass() }
    }

    /// The damage of the newest round that has any.
    var damage: Damage? { state.damage }

    /// The result for the directory; nil if nothing is known.
    var result: BackupCheck? {
        (checkedAt ?? damage?.foundAt).map { BackupCheck(at: $0, damage: damage?.text) }
    }

    /// Whether a restore of the last round may need a damaged file.
    func isBroken(_ catalog: Catalog) -> Bool {
        damage.map { $0.round >= catalog.firstNeeded } ?? false
    }

    /// Notes the loss of the oldest rounds, if the previous agent's last round has needed them.
    mutating func reviewStart(with inspector: RoundInspector) {
        let catalog = inspector.catalog
        guard let round = state.firstNeeded?.wrappedValue, round >= firstToCheck(inspector),
            state.lastManifest == catalog.names.last,
            catalog.names(from: round).first.flatMap(Timestamp.init(inName:)) != round
        else { return }
        state.damage = inspector.lossOfManifest(at: round)
    }

    /// Forgets the damage if its file is whole again, or its round was removed.
    ///
    /// - Returns: whether it has ended. The catalog may then be outdated.
    mutating func reviewDamage(with inspector: RoundInspector) async throws -> Bool {
        guard let damage else { return false }
        let manifests = try await inspector.target.list(Manifest.folder)
        let isOld = damage.foundAt < inspector.now.earlier(by: Self.damageLastsMin)
        let isRemoved = isOld && isPruned(damage, inspector.catalog, among: manifests)
        if !isRemoved, try await !inspector.isRepaired(damage, among: manifests) { return false }
        // The damage has hidden that of older rounds.
        self = FileCheck(settings, continuing: nil)
        return true
    }

    /// Checks the next files. Returns whether the step has included a survey.
    mutating func step(with inspector: RoundInspector) async throws -> Bool {
        let lastSurvey = checkedAt.take()
        roundsUntilSurvey -= 1
        let isDue = lastSurvey == nil || roundsUntilSurvey <= 0
        if isDue { try await survey(with: inspector) }
        if state.older.beganAt < inspector.now.earlier(by: Self.olderEvery) {
            state.older.begin(at: inspector.now)
        }
        let (catalog, border) = (inspector.catalog, inspector.catalog.firstNeeded)
        let needed = catalog.names(from: max(border, firstToCheck(inspector)))
        state.needed = try await advance(state.needed, through: needed, with: inspector)
        let older = catalog.names(from: firstToCheck(inspector))
            .prefix { Timestamp(inName: $0) ?? .zero < border }
        state.older = try await advance(state.older, through: older, with: inspector)
        state.failedRead = nil
        checkedAt = isDue ? inspector.now : lastSurvey
        return isDue
    }

    /// Replaces the file `check`.
    mutating func save(
        after catalog: Catalog, auditFile: AuditFile.Place?, to target: any BackupTarget
    ) async throws {
        state.lastManifest = catalog.names.last
        state.firstNeeded = Stored(wrappedValue: catalog.firstNeeded)
        state.lastAuditFile = auditFile ?? state.lastAuditFile
        try await state.write(to: target)
    }

    /// Returns the version of the oldest round whose check can tell something new.
    private func firstToCheck(_ inspector: RoundInspector) -> Timestamp {
        let stretches = inspector.catalog.stretches
        let epoch = stretches.last?.manifest.epoch ?? .first
        // A recovered cluster can lack the keys of earlier rounds, which are whole nevertheless.
        let mayLackKeys = inspector.target is EncryptedTarget && epoch > .first
        let opened = mayLackKeys ? stretches.first { $0.manifest.epoch == epoch }?.first : nil
        return max(opened ?? .zero, damage?.round.next ?? .zero)
    }

    private mutating func survey(with inspector: RoundInspector) async throws {
        let catalog = inspector.catalog
        let lost = catalog.damaged.compactMap(Timestamp.init(inName:)) + catalog.lostRounds
        if let round = lost.max(), round >= firstToCheck(inspector) {
            state.damage = inspector.lossOfManifest(at: round)
        }
        let names = catalog.names(from: max(catalog.firstNeeded, firstToCheck(inspector)))
        switch try await inspector.survey(names) {
        case .success(let files):
            neededBytes = files.bytes + (files.count + names.count) * Self.readBytesMin
        case .failure(let found): try note(found)
        }
        roundsUntilSurvey = max(settings.roundsPerSurvey, names.count / Self.manifestsPerRound)
        state.needed.begin(at: inspector.now)
    }

    /// The bytes that a pass reads in a step. A single backup has only one step for its pass.
    private var stepBytes: Int {
        let roundsPerDay = TimeSpan.days(1).nanoseconds / max(1, settings.every.nanoseconds)
        let steps = settings.isOnce ? 1 : Int(max(1, roundsPerDay))
        return max(Self.stepBytesMin, neededBytes / steps)
    }

    /// Reads the next files of a pass. Except in a single backup, the step takes an eighth of the
    /// time between two rounds at most.
    ///
    /// - Parameter names: the manifests of all rounds of the pass.
    private mutating func advance(
        _ pass: CheckState.Pass, through names: ArraySlice<String>, with inspector: RoundInspector
    ) async throws -> CheckState.Pass {
        guard let start = pass.round?.wrappedValue else { return pass }
        let deadline = ContinuousClock.now + settings.every.duration / 8
        var budget = stepBytes
        var hasRead = false
        do {
            for name in names.prefix(while: { Timestamp(inName: $0) ?? .zero <= start }).reversed()
            {
                let round = Timestamp(inName: name) ?? .zero
                let files = try await inspector.files(of: name).get()
                budget -= Self.readBytesMin
                for place in files.indices.dropFirst(round == start ? pass.filesRead : 0) {
                    if hasRead, budget <= 0 || (!settings.isOnce && .now >= deadline) {
                        return CheckState.Pass(
                            round: Stored(wrappedValue: round), filesRead: place,
                            beganAt: pass.beganAt)
                    }
                    if let found = try await inspector.damage(in: files[place], of: round) {
                        throw found
                    }
                    budget -= max(Self.readBytesMin, files[place].bytes)
                    hasRead = true
                }
            }
        } catch let found as Damage {
            let manifests = try await inspector.target.list(Manifest.folder)
            if !isPruned(found, inspector.catalog, among: manifests) { try note(found) }
        }
        return CheckState.Pass(beganAt: pass.beganAt)
    }

    /// Records a damage.
    ///
    /// - Throws: the first failed read of a file. The next step then reads the same files again.
    private mutating func note(_ found: Damage) throws {
        let isRepeated = state.failedRead.map { ($0.round, $0.file) == (found.round, found.file) }
        if found.isFailedRead == true, isRepeated != true {
            state.failedRead = found
            throw BackupError(.target, found.text)
        }
        state.damage = found
    }

    /// Whether the round of a damage was removed with all older ones, as `tenon backup prune` does.
    private func isPruned(_ damage: Damage, _ catalog: Catalog, among manifests: [String]) -> Bool {
        let first = manifests.lazy.compactMap(Timestamp.init(inName:)).first ?? .zero
        return damage.round < min(first, catalog.firstNeeded)
    }
}
