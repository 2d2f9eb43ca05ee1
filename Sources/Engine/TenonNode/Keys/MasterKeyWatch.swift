import TenonCore
import TenonWire

/// A trial of the steps in which a start uses the master key (Rule K5).
package struct MasterKeyCheck: Sendable {
    /// The reason why a start would fail.
    private(set) var startProblem: MasterKeyError?
    /// The reason why a rewrap would fail.
    private(set) var wrapProblem: MasterKeyError?
    private(set) var needsOldKey = false
    /// Whether the file `keys` is missing or damaged. The node then writes the file again.
    private(set) var isFileDamaged = false
    private(set) var exposures: [String] = []

    init() {}

    /// Reads the keys of a data folder, and changes nothing. May block for seconds.
    ///
    /// - Parameter triesWrapping: false saves two calls of the service if the folder opens.
    init(
        of folder: String, hasKeys: Bool, triesWrapping: Bool, _ provider: any KeyProvider,
        _ fileSystem: any FileSystem
    ) {
        exposures = provider.exposures(dataFolder: folder)
        if hasKeys { open(folder, provider.withoutOldKey ?? provider, fileSystem) }
        if startProblem != nil, provider.withoutOldKey != nil {
            open(folder, provider, fileSystem)
            needsOldKey = startProblem == nil
        }
        guard triesWrapping || !hasKeys || startProblem != nil else { return }
        do { _ = try RootKey(generation: 0, provider) } catch { wrapProblem = error }
        // A node without keys makes the same trial when it starts.
        if !hasKeys { startProblem = wrapProblem }
    }

    private mutating func open(
        _ folder: String, _ provider: any KeyProvider, _ fileSystem: any FileSystem
    ) {
        do throws(FolderError) {
            let found = try FolderKeys.read(from: folder, fileSystem, provider)
            isFileDamaged = found?.needsRepair ?? true
            startProblem = found == nil ? MasterKeyError("\(folder)/keys is missing") : nil
        } catch {
            if case .masterKey(_, let cause) = error { return startProblem = cause }
            (isFileDamaged, startProblem) = (true, MasterKeyError("\(error)"))
        }
    }

    /// The danger, its remedy and its cause; nil if the master key works.
    var warning: String? {
        if let startProblem {
            let rescue =
                if isFileDamaged {
                    "check its disk if it cannot write its keys again"
                } else if wrapProblem == nil {
                    "restore its master key or run `tenon key rewrap`"
                } else {
                    "repair its key file or key service. After a new key, run `tenon key rewrap`"
                }
            return
                "the node could not start again: keep it running, and \(rescue) (\(startProblem))"
        }
        if let wrapProblem { return "--master-key cannot protect a new key: \(wrapProblem)" }
        return needsOldKey ? "only --old-master-key opens the node: run `tenon key rewrap`" : nil
    }
}

/// Decides when a node runs a ``MasterKeyCheck``, and keeps the last result.
struct MasterKeyWatch {
    private static let interval = TimeSpan.seconds(30)
    /// The time between two checks while the master key fails.
    private static let failureInterval = TimeSpan.seconds(5)

    private(set) var last = MasterKeyCheck()
    private var begun: UInt64 = 0
    private var ended: UInt64 = 0
    private var isRequested = false
    /// Whether the running check has begun before the last change of the root key.
    private var isOutdated = false
    private var next = Instant.zero

    var health: MasterKeyHealth {
        var health = MasterKeyHealth()
        (health.checks, health.needsOldKey) = (ended, last.needsOldKey)
        (health.canStart, health.canWrap) = (last.startProblem == nil, last.wrapProblem == nil)
        return health
    }

    /// Asks for a check that begins after this call, and returns its number.
    mutating func request() -> UInt64 {
        isRequested = true
        return begun + 1
    }

    /// Notes that the folder has a new root key, which the present master key has just opened.
    mutating func rootChanged() { (last, isOutdated, next) = (MasterKeyCheck(), true, .zero) }

    /// Returns whether the check that is due must try a wrap; nil if no check is due.
    mutating func begin(now: Instant) -> Bool? {
        guard begun == ended, isRequested || now >= next, !isPlanted(.masterKeyUnchecked) else {
            return nil
        }
        (begun, isOutdated) = (begun + 1, false)
        return exchange(&isRequested, with: false) || last.wrapProblem != nil
    }

    mutating func end(with check: MasterKeyCheck, now: Instant) {
        ended = begun
        guard !isOutdated else { return }
        last = check
        next = now + (check.startProblem == nil ? Self.interval : Self.failureInterval)
    }
}
