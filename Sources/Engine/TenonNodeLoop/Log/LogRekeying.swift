package import TenonCore

/// Paces the steps in which the log thread moves the log to a new key.
package struct LogRekeying {
    /// The pause after a step, as a multiple of its duration. Writes keep most of the thread.
    private static let rest = 4
    private static let pauses = TimeSpan.milliseconds(2)...TimeSpan.milliseconds(200)

    /// The key with which the log thread writes.
    package private(set) var keyInUse: KeyID
    /// The time of the next step; the distant future if none is needed.
    private(set) var dueAt: Instant
    private var keyring: (any Keyring)?
    private var masksNonces = false
    private var step: (key: KeyID, began: Instant)?

    /// - Parameter keyring: the keys with which the log was opened.
    package init(_ keyring: (any Keyring)? = nil) {
        self.keyring = keyring
        keyInUse = keyring?.current ?? .plain
        dueAt = keyring == nil ? .distantFuture : .zero
    }

    package mutating func use(_ newer: (any Keyring)?) {
        guard let newer else { return }
        keyring = newer
        dueAt = .zero
    }

    /// Lets the log use nonce masks from now on.
    package mutating func maskNonces() {
        if !exchange(&masksNonces, with: true) { use(keyring) }
    }

    /// Returns the keys for the next step, if the step is due.
    mutating func beginStep(now: Instant) -> (any Keyring)? {
        guard now >= dueAt, let keyring else { return nil }
        step = (keyring.current, now)
        dueAt = .distantFuture
        return masksNonces ? keyring.maskingNonces : keyring
    }

    /// Notes the end of any work of the log thread.
    mutating func finished(_ usage: @autoclosure () -> KeyUsage, hasFailed: Bool, now: Instant) {
        guard let (key, began) = step.take() else { return }
        keyInUse = key
        guard hasFailed || usage().usedKeys.contains(where: { $0 != key }) else { return }
        let pause = hasFailed ? Self.pauses.upperBound : now.since(began) * Self.rest
        dueAt = min(dueAt, now + min(max(pause, Self.pauses.lowerBound), Self.pauses.upperBound))
    }
}
