internal import TenonCore

/// Moves messages between the ``QueueKeys``. Each move has the condition that the old key exists.
struct QueueWriter: Sendable {
    private static let retryPauseMax = TimeSpan.seconds(3_600)

    private let keys: QueueKeys
    private let attemptsMax: Int
    private let retryPause: TimeSpan
    private let keyspace: Keyspace
    private let lease: TimeSpan

    init(of rules: QueueRules, in keyspace: Keyspace) {
        keys = rules.keys
        attemptsMax = rules.attemptsMax
        retryPause = rules.retryPause
        self.keyspace = keyspace
        lease = rules.lease
    }

    /// The cluster's time, so that the clocks of the workers need not agree.
    private var clusterTime: WallTime { keyspace.client.loop.clusterTime.wallTime }

    /// Returns the leased key of a message in its next attempt.
    private func key(of message: QueuedMessage, dueIn span: TimeSpan) -> Bytes {
        let due = clusterTime.later(by: span).milliseconds
        return keys.leased.appending(due, message.stamp, message.attempts + 1).tenonBytes
    }

    private func move(_ message: QueuedMessage, from key: Bytes, to next: Bytes)
        -> [TransactionStep]
    {
        [.delete(key, if: .present), .put(next, message.value)]
    }

    // MARK: Batches

    /// Claims all messages, or none. A message without further attempts goes to the failed ones.
    ///
    /// - Parameter aheadFrom: the place of the first message that must wait for a worker.
    func claim(_ messages: [QueuedMessage], aheadFrom: Int) async throws -> QueueSchedule.Event {
        guard var steps = try await renewalDeletions(of: messages) else {
            return .claimLost(count: messages.count)
        }
        let sentAt = keyspace.now
        var claims: [(message: QueuedMessage, key: Bytes, isAhead: Bool)] = []
        for (place, message) in messages.enumerated() {
            let next: Bytes
            if message.attempts < attemptsMax {
                let isAhead = place >= aheadFrom
                // The wait for a worker must not shorten the lease of the handler.
                next = key(of: message, dueIn: isAhead ? lease + QueuePace.waitMax : lease)
                claims.append((message, next, isAhead))
            } else {
                next = keys.failed(
                    message.stamp, because: "the lease of the last attempt has ended")
            }
            steps += move(message, from: message.key, to: next)
        }
        func held() -> [HeldMessage] {
            // After a slow claim, the first renewal must still come before the lease ends.
            let end = min(keyspace.now, sentAt + lease / 3) + QueuePace.waitMax
            return claims.map {
                HeldMessage(
                    message: $0.message, key: $0.key, startsBy: $0.isAhead ? end : .distantFuture)
            }
        }
        do {
            let isWon = try await commitDespiteCancellation(steps)
            return isWon ? .claimed(held()) : .claimLost(count: messages.count)
        } catch let error as TenonError where error.outcome == .unknown {
            return .claimUnknown(held())
        }
    }

    /// Returns steps that fail if a worker renews a lease of the messages; nil if one has done so.
    private func renewalDeletions(of messages: [QueuedMessage]) async throws -> [TransactionStep]? {
        let renewed = messages.filter { $0.attempts > 0 }.map { keys.renewal(of: $0.key) }
        let renewals = try await keyspace.getMany(renewed)
        if renewals.contains(where: { QueueKeys.extendsLease($0, at: clusterTime) }) { return nil }
        return zip(renewed, renewals).map { key, renewal in
            .delete(key, if: renewal.map { .version($0.version) } ?? .absent)
        }
    }

    /// Makes messages that no handler has finished due at once, and restores their attempts.
    ///
    /// They cannot wait again, because other consumers have passed their waiting keys.
    func giveBack(_ messages: [HeldMessage]) async throws {
        let steps = messages.flatMap { held in
            let next = keys.dueAtOnce(held.message.stamp, attempts: held.message.attempts)
            return move(held.message, from: held.key, to: next)
                + [.delete(keys.renewal(of: held.key))]
        }
        guard try await !commitDespiteCancellation(steps), messages.count > 1 else { return }
        // Another worker has taken one of them, or a claim with an unknown outcome has not run.
        for held in messages { try await giveBack([held]) }
    }

    /// Deletes the keys of finished jobs.
    func delete(_ jobs: [[Bytes]]) async throws {
        _ = try await commitDespiteCancellation(jobs.joined().map { .delete($0) })
    }

    /// Runs a transaction to its end, so that a consumer that stops knows which messages it holds.
    private func commitDespiteCancellation(_ steps: [TransactionStep]) async throws -> Bool {
        let commit = keyspace.client.surroundings.startTask { () -> Result<Bool, any Error> in
            do {
                return .success(try await keyspace.transaction(then: steps).succeeded)
            } catch {
                return .failure(error)
            }
        }
        return try await commit.value.get()
    }

    // MARK: Single jobs

    /// Extends a lease. Returns false if the message has left its key.
    func renew(_ key: Bytes) async throws -> Bool {
        let due = clusterTime.later(by: lease).milliseconds
        return try await keyspace.transaction(
            if: [.key(key, .present)], then: [.put(keys.renewal(of: key), "\(due)")]
        ).succeeded
    }

    /// Lets a message wait for its next attempt, or moves it to the failed ones.
    func fail(_ held: HeldMessage, because reason: String) async throws {
        let message = held.message
        let pause = min(retryPause, Self.retryPauseMax) * (1 << min(message.attempts, 20))
        let next =
            message.attempts + 1 < attemptsMax
            ? key(of: message, dueIn: min(pause, Self.retryPauseMax))
            : keys.failed(message.stamp, because: reason)
        guard next != held.key else { return }
        try await keyspace.transaction(
            then: move(message, from: held.key, to: next) + [.delete(keys.renewal(of: held.key))])
    }
}
