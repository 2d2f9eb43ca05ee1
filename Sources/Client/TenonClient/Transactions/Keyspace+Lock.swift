public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// A lock that this process holds. See ``Keyspace/withLock(_:lease:waitingAtMost:_:)``.
public struct HeldLock: Hashable, Sendable {
    /// The key of the lock.
    public let key: Bytes
    /// The value of the key, which is new for each holder.
    public let value: Bytes
    /// The fencing token, which rises from holder to holder. Another system should refuse a token
    /// that is below a token it has seen.
    public let token: Version

    /// The condition that the lock is still held. Give it to each transaction that needs the lock.
    public var condition: KeyCondition { KeyCondition(key: key, condition: .value(value)) }
}

extension Keyspace {
    /// Runs `body` while this process holds a lock, and then releases the lock.
    ///
    /// The lock is a key that expires. The client renews the key three times per lease. If the
    /// process dies or stalls, another process gets the lock when the lease has ended.
    ///
    /// ```swift
    /// try await jobs.withLock("lock/report") { lock in
    ///     try await jobs.transaction(if: [lock.condition], then: [.put("report", "done")])
    /// }
    /// ```
    /// A stalled holder cannot know that it has lost the lock. So only ``HeldLock/condition`` and
    /// ``HeldLock/token`` make its writes safe.
    ///
    /// - Parameters:
    ///   - key: The key of the lock.
    ///   - lease: The time after the last renewal at which the lock expires, at least a second.
    ///   - wait: The longest wait for the lock; nil waits until the task is cancelled.
    ///   - body: The work. Its task is cancelled if the lock cannot be renewed in time.
    /// - Throws: ``TenonError/Kind/conflict`` if another process holds the lock for the whole wait,
    ///   ``TenonError/Kind/lockLost`` if the lock was lost, and the errors of `body`.
    public func withLock<Result: Sendable>(
        _ key: some BytesConvertible, lease: Duration = .seconds(10),
        waitingAtMost wait: Duration? = nil,
        _ body: @escaping @Sendable (HeldLock) async throws -> Result
    ) async throws -> Result {
        try await withLock(key, lease: lease, waitingAtMost: wait, leaseBegan: { _ in }, body)
    }

    /// Holds a lock, and tells `leaseBegan` the start of each lease on the monotonic clock. The
    /// first call comes before `body`.
    package func withLock<Result: Sendable>(
        _ key: some BytesConvertible, lease: Duration, waitingAtMost wait: Duration?,
        leaseBegan: @escaping @Sendable (Instant) -> Void,
        _ body: @escaping @Sendable (HeldLock) async throws -> Result
    ) async throws -> Result {
        guard lease >= .seconds(1) else {
            throw TenonError(.invalid, .notApplied, "the lease of a lock must be at least 1 s")
        }
        let lease = TimeSpan(lease)
        let end = wait.map { now + TimeSpan($0) } ?? .distantFuture
        var random = client.surroundings
        let (lock, takenAt) = try await acquire(
            key.tenonBytes, as: Bytes(ClientID(using: &random).description), lease: lease,
            until: end)
        leaseBegan(takenAt)
        let renewedAt = Locked(takenAt)
        do {
            let result = try await withThrowingTaskGroup(of: Result.self) { group in
                group.addTask { try await body(lock) }
                group.addTask {
                    throw await renew(lock, lease: lease, since: takenAt) { begin in
                        renewedAt.withLock { $0 = begin }
                        leaseBegan(begin)
                    }
                }
                defer { group.cancelAll() }
                guard let result = try await group.next() else { throw CancellationError() }
                // After a stall, the work can end before the renewal notices the loss.
                guard now < renewedAt.withLock({ $0 }) + lease else {
                    throw TenonError(.lockLost, .unknown, "the lease has ended during the work")
                }
                return result
            }
            await release(lock)
            return result
        } catch {
            await release(lock)
            throw error
        }
    }

    /// Takes a lock. Also returns a time before the start of its lease.
    ///
    /// If the context has a session, the attempts use its sequence numbers in turn. A repeated call
    /// finds the outcomes of these attempts, so it returns the same lock and starts no lease.
    ///
    /// - Parameters:
    ///   - value: the value of the key, which no other holder may use.
    ///   - timeout: the longest time for each attempt.
    package func acquire(
        _ key: Bytes, as value: Bytes, lease: TimeSpan, until end: Instant, timeout: Duration? = nil
    ) async throws(TenonError) -> (HeldLock, Instant) {
        var attempt = self
        var place: LockLines.Place?
        defer { place.map(client.lockLines.leave) }
        while true {
            let begin = now
            do throws(TenonError) {
                let written = try await attempt.write(
                    key, value, lifetime: lease, if: .absent, timeout: timeout)
                return (HeldLock(key: key, value: value, token: written.value), begin)
            } catch {
                guard error.kind == .conditionFailed, let at = error.at else { throw error }
                attempt.context = attempt.context?.next
                if now < end {
                    if let place {
                        client.lockLines.wake(error.current?.bytes, behind: place)
                    } else if try await !isHeld(key, byEarlierCallOf: value, timeout) {
                        place = client.lockLines.join(for: key, in: name, as: value)
                        await place?.awaitTurn(until: end, in: client.surroundings)
                    }
                    try await awaitChange(of: key, after: at.version, until: end)
                    continue
                }
                // The refusal can be an old outcome, after which a further attempt has succeeded.
                guard error.current?.bytes != value,
                    try await isHeld(key, byEarlierCallOf: value, timeout)
                else { throw TenonError(.conflict, .notApplied, "another process holds the lock") }
            }
        }
    }

    /// Whether an earlier call with the same session has taken the lock.
    private func isHeld(_ key: Bytes, byEarlierCallOf holder: Bytes, _ timeout: Duration?)
        async throws(TenonError) -> Bool
    {
        guard context?.session != nil else { return false }
        return try await read(key, timeout: timeout).value?.bytes == holder
    }

    /// Waits until a key has changed, at most for a few seconds.
    private func awaitChange(of key: Bytes, after version: Version, until end: Instant)
        async throws(TenonError)
    {
        guard now < end else { return }
        do throws(TenonError) {
            _ = try await perform(
                .ask(.watch(WatchRequest(from: key, to: key.successor, after: version))),
                .key(keyspace: name, key), deadline: min(end, now + WatchRequest.waitMax)
            )
        } catch {
            // The next attempt to take the lock shows whether the cluster answers.
            guard error.kind == .unavailable || error.kind == .historyGone else { throw error }
        }
    }

    /// Renews a lock until the task is cancelled or the lock is lost. Returns the reason.
    private func renew(
        _ lock: HeldLock, lease: TimeSpan, since start: Instant, _ leaseBegan: (Instant) -> Void
    ) async -> TenonError {
        let renewal = Transaction(
            conditions: [lock.condition],
            then: [.putExpiring(key: lock.key, value: lock.value, lifetime: lease)])
        var renewedAt = start
        do throws(TenonError) {
            while true {
                let pause = (renewedAt + lease / 3).since(now)
                try await client.surroundings.pause(pause)
                let begin = now
                // The holder stops a tenth of the lease early, because clocks differ.
                guard try await run(renewal, renewedAt + lease / 10 * 9).succeeded else {
                    return TenonError(.lockLost, .unknown, "the lock has expired or was deleted")
                }
                renewedAt = begin
                leaseBegan(begin)
            }
        } catch {
            guard error.kind != .cancelled else { return error }
            return TenonError(.lockLost, .unknown, "the lock was not renewed: \(error.message)")
        }
    }

    /// Releases a lock, also in a cancelled task. If this fails, the lock expires by itself.
    private func release(_ lock: HeldLock) async {
        let deletion = client.surroundings.startTask {
            _ = try? await delete(lock.key, if: .value(lock.value))
        }
        await deletion.value
    }
}
