package import TenonCore
package import TenonDataDirectory
import TenonWire

/// Decides when a node runs a ``MasterKeyCheck``, and keeps the last result.
package struct MasterKeyWatch {
    private static let interval = TimeSpan.seconds(30)
    /// The time between two checks while the master key fails.
    private static let failureInterval = TimeSpan.seconds(5)

    package private(set) var last = MasterKeyCheck()
    private var begun: UInt64 = 0
    private var ended: UInt64 = 0
    private var isRequested = false
    /// Whether the running check has begun before the last change of the root key.
    private var isOutdated = false
    private var next = Instant.zero

    var health: MasterKeyHealth {
        var health = MasterKeyHealth()
        health.checks = ended
        health.needsOldKey = last.needsOldKey
        health.canStart = last.startProblem == nil
        health.canWrap = last.wrapProblem == nil
        return health
    }

    /// Asks for a check that begins after this call, and returns its number.
    package mutating func request() -> UInt64 {
        isRequested = true
        return begun + 1
    }

    /// Notes that the folder has a new root key, which the present master key has just opened.
    mutating func rootChanged() {
        last = MasterKeyCheck()
        isOutdated = true
        next = .zero
    }

    /// Returns whether the check that is due must try a wrap; nil if no check is due.
    package mutating func begin(now: Instant) -> Bool? {
        guard begun == ended, isRequested || now >= next, !isPlanted(.masterKeyUnchecked) else {
            return nil
        }
        begun = begun + 1
        isOutdated = false
        return exchange(&isRequested, with: false) || last.wrapProblem != nil
    }

    mutating func end(with check: MasterKeyCheck, now: Instant) {
        ended = begun
        guard !isOutdated else { return }
        last = check
        next = now + (check.startProblem == nil ? Self.interval : Self.failureInterval)
    }
}
