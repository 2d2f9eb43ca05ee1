package import TenonCore
package import TenonDataDirectory
package import TenonWire

/// Brings the keys of a node in line with the ``EncryptionPlan``.
///
///     create a key ─▶ save ─▶ use it, and rewrite files ─▶ survey ─▶ delete the old key ─▶ save
///
/// Each step follows from the plan and the disk alone. So after a crash or an absence, the node
/// simply continues.
package struct KeyVault {
    /// The time between two reviews while work is left, and before a failed save is repeated.
    private static let busyInterval = TimeSpan.milliseconds(200)
    /// The time between two reviews otherwise, and before the key service is asked again.
    private static let idleInterval = TimeSpan.seconds(5)

    package let maker: KeyMaker
    /// The keys that the node may use: they are durable, and will stay so (Rule K1).
    package private(set) var usable: FolderKeys?
    /// The ledger with all changes that are not durable yet.
    package private(set) var ledger: KeyLedger
    /// The plan that the node follows; nil while encryption is off.
    package private(set) var plan: EncryptionPlan?
    package private(set) var status = EncryptionStatus()
    /// The last failure of the key service, while the node needs the service.
    package private(set) var serviceProblem: String?
    package var watch = MasterKeyWatch()
    private var root: RootKey?
    private var isChanged: Bool
    private var saving: FolderKeys?
    /// The review that the running survey may confirm; nil after a change has outdated the review.
    private var surveyed: KeyReview?
    private var isSurveying = false
    /// Whether a survey has found no other files, and nothing has changed since.
    private var isFolderClean = false
    private var strayFolder: String?
    private var nextWrap = Instant.zero
    private var nextSave = Instant.zero
    private var nextReview = Instant.zero

    /// - Parameter found: the keys in the data directory; nil if it has none.
    init(_ provider: any KeyProvider, found: FolderKeys?) {
        maker = KeyMaker(provider: provider)
        usable = found
        ledger = found?.ledger ?? KeyLedger()
        root = found?.root
        isChanged = found?.needsRepair ?? false
        // An encrypted node stays encrypted, even if a recovery has taken the plan from tablet 1.
        plan = ledger.logKeys.last.map { EncryptionPlan(cipher: $0.cipher) }
        status.ciphers = provider.ciphers.map(\.name)
        status.masterKey = root?.wrapped.masterKey ?? ""
    }

    /// Whether the file `keys` has all changes.
    var isSaved: Bool { !isChanged && saving == nil }

    /// Takes a newer plan, unless this host lacks its cipher.
    package mutating func adopt(_ newer: EncryptionPlan) {
        guard newer.revision > plan?.revision ?? 0, status.ciphers.contains(newer.cipher.name)
        else { return }
        plan = newer
        filesChanged()
    }

    /// Notes that the node has got files that the last review did not know.
    mutating func filesChanged() {
        surveyed = nil
        isFolderClean = false
        nextReview = .zero
    }

    mutating func reviewSoon() { nextReview = .zero }

    /// Changes the ledger. The change takes effect after the next save.
    package mutating func change<Result>(_ body: (inout KeyLedger) -> Result) -> Result {
        let before = ledger
        let result = body(&ledger)
        if ledger != before {
            isChanged = true
            surveyed = nil
        }
        return result
    }

    // MARK: The master key

    private var needsRoot: Bool {
        guard let plan else { return false }
        return root.map { $0.generation < plan.masterGeneration } ?? true
    }

    /// Returns the generation of the root key that the caller must create now; nil for none.
    package mutating func beginWrapping(now: Instant) -> UInt64? {
        guard needsRoot, now >= nextWrap else { return nil }
        nextWrap = .distantFuture
        return plan?.masterGeneration
    }

    package mutating func endWrapping(_ result: Result<RootKey, MasterKeyError>, now: Instant) {
        switch result {
        case .success(let key):
            root = key
            isChanged = true
            serviceProblem = nil
            nextWrap = now
        case .failure(let error):
            serviceProblem = "\(error)"
            nextWrap = now + Self.idleInterval
        }
    }

    /// Takes the result of a check. The node still has all keys, so it can repair their file.
    package mutating func endCheck(_ check: MasterKeyCheck, now: Instant) {
        watch.end(with: check, now: now)
        if check.isFileDamaged { isChanged = true }
    }

    package var health: MasterKeyHealth {
        var health = watch.health
        health.replaced = usable?.root.wrapped.replaced ?? []
        return health
    }

    // MARK: The file

    /// Returns the keys if they must be written now. The caller then writes them.
    package mutating func beginSaving(now: Instant) -> FolderKeys? {
        guard isChanged, saving == nil, now >= nextSave, let root, !ledger.logKeys.isEmpty else {
            return nil
        }
        saving = FolderKeys(ledger, root: root, maker.provider)
        isChanged = false
        if isPlanted(.keyUsedBeforeSaved) { usable = saving }
        return saving
    }

    package mutating func endSaving(hasFailed: Bool, now: Instant) {
        guard let saved = saving.take() else { preconditionFailure("no keys were being saved") }
        guard !hasFailed else {
            isChanged = true
            nextSave = now + Self.busyInterval
            return
        }
        if usable?.root != saved.root { watch.rootChanged() }
        usable = saved
        status.masterKey = saved.root.wrapped.masterKey
        filesChanged()
    }

    // MARK: Reviews

    package func isReviewDue(now: Instant) -> Bool { plan != nil && now >= nextReview }

    /// Creates missing keys, and looks for spare keys.
    ///
    /// - Parameters:
    ///   - listed: the keyspaces in the directory.
    ///   - maySurvey: false while a job may still create files with an earlier keyring.
    /// - Returns: whether the caller must begin a ``FolderSurvey``.
    package mutating func review(_ use: KeyUse, listed: [KeyspaceID], maySurvey: Bool, now: Instant)
        -> Bool
    {
        guard let plan else { return false }
        let keyspaces = Set(listed + [.directory]).subtracting(plan.destructions.map(\.keyspace))
            .union(use.stores.keys)
        change { [maker] in $0.follow(plan, for: keyspaces.sorted(), maker) }
        let review = KeyReview(ledger, use, plan, keyspaces: keyspaces)
        if review.hasSpares || !review.status.work.isEmpty { isFolderClean = false }
        status.currentBytes = review.status.currentBytes
        status.outdatedBytes = review.status.outdatedBytes
        status.plainBytes = review.status.plainBytes
        status.work = work(after: review)
        if status.work.isEmpty { status.revision = plan.revision }
        nextReview = now + (status.work.isEmpty ? Self.idleInterval : Self.busyInterval)
        guard !isFolderClean, isSaved, maySurvey, !isSurveying,
            review.hasSpares || review.status.work.isEmpty
        else { return false }
        surveyed = review
        isSurveying = true
        return true
    }

    private func work(after review: KeyReview) -> String {
        if needsRoot { return "waits for the master key" }
        if !isSaved { return "saves its keys" }
        if !review.status.work.isEmpty || isFolderClean { return review.status.work }
        return strayFolder.map { "waits until \($0) is opened or deleted" } ?? "checks its files"
    }

    /// Deletes the spare keys, if the survey confirms their review. The node must stop using
    /// them at once, because the next save may succeed even if it reports a failure.
    ///
    /// - Parameter survey: nil if the survey has failed.
    package mutating func endSurvey(_ survey: FolderSurvey?, at time: WallTime) {
        isSurveying = false
        strayFolder = survey?.strayFolder
        guard var review = surveyed.take(), let survey, !survey.hasOutdatedCopies, isSaved,
            let plan, let root
        else { return }
        if !isPlanted(.closedReplicaLosesKeys) { review.keepKeys(for: survey, in: ledger) }
        guard strayFolder == nil || review.hasSpares else { return }
        var rest = ledger
        rest.storeKeys.removeAll(where: review.spareStoreKeys.contains)
        usable = FolderKeys(rest, root: root, maker.provider)
        change { [maker] in $0.retire(after: review, plan, maker, at: time) }
        isFolderClean = isSaved && strayFolder == nil
        nextReview = .zero
    }
}
