package import TenonCore

/// Runs single steps for a worker in another language. It keeps nothing between two steps, so the
/// worker can change its node at any time. A job is known by its present key.
package struct QueueDesk: Sendable {
    /// A leased or a failed message.
    package struct Job: Sendable {
        package let key: Bytes
        package let id: String
        package let message: Bytes
        /// The number of the attempt; 0 for a failed message.
        package var attempt = 0
        package var reason: String?
    }

    /// The largest number of jobs in a step.
    package static let jobsMax = 512
    /// The number of lost claims after which a worker gets no job.
    private static let lossesMax = 8

    private let keys: QueueKeys
    private let keyspace: Keyspace
    private let writer: QueueWriter

    package init(of rules: QueueRules, in keyspace: Keyspace) {
        keys = rules.keys
        self.keyspace = keyspace
        writer = QueueWriter(of: rules, in: keyspace)
    }

    /// Claims up to `limit` messages, and returns them with the position for the next claim.
    ///
    /// - Parameter blocks: whether a call without a job returns only when one may be ready.
    package func claim(limit: Int, after position: Bytes?, blocks: Bool) async throws
        -> (jobs: [Job], next: Bytes)
    {
        let reader = try QueueReader(of: keys, in: keyspace, after: position)
        var random = SeededGenerator(seed: keyspace.client.surroundings.next())
        for losses in 0..<Self.lossesMax {
            // Rivals look further and begin at different places, so they rarely meet again.
            let messages = try await reader.read(limit: limit * (1 + losses), without: [])
            guard !messages.isEmpty else {
                if blocks { try await reader.awaitMessages() }
                break
            }
            let start = losses == 0 ? 0 : Int(random.below(UInt64(messages.count)))
            var candidates = messages[start...] + messages[..<start]
            let batch = QueueBatch.take(
                from: &candidates, atMost: max(1, limit >> (losses / 2)), bytes: \.movedBytes)
            switch try await writer.claim(batch, aheadFrom: batch.count) {
            case .claimed(let held): return (held.map(Self.job), reader.token)
            case .claimUnknown(let held):
                try await writer.giveBack(held)
                reader.expectDueMessages()
            default: continue
            }
        }
        return ([], reader.token)
    }

    private static func job(_ held: HeldMessage) -> Job {
        Job(
            key: held.key, id: QueueKeys.id(of: held.message.stamp), message: held.message.value,
            attempt: held.message.attempts + 1)
    }

    /// Extends a lease. Returns false if the message has left its key.
    package func extend(_ job: Bytes) async throws -> Bool { try await writer.renew(job) }

    /// Deletes finished jobs.
    package func finish(_ jobs: [Bytes]) async throws {
        var rest = jobs.map { [$0, keys.renewal(of: $0)] }[...]
        while !rest.isEmpty {
            try await writer.delete(QueueBatch.take(from: &rest, bytes: QueueBatch.bytesToDelete))
        }
    }

    /// Lets a job wait for its next attempt, or moves it to the failed ones.
    package func fail(_ job: Bytes, because reason: String) async throws {
        guard let held = try await held(job) else { return }
        try await writer.fail(held, because: reason)
    }

    /// Gives jobs back without counting their attempts. Each is read alone, because it can be large.
    package func release(_ jobs: [Bytes]) async throws {
        _ = try await jobs.map(width: 8) { job in
            if let held = try await held(job) { try await writer.giveBack([held]) }
        }
    }

    /// Returns nil if the message has left its key.
    private func held(_ job: Bytes) async throws -> HeldMessage? {
        guard let value = try await keyspace.get(job) else { return nil }
        try await keyspace.requireLastingValues(timeout: nil)
        let leased = try keys.message(in: Item(key: job, value: value))
        let message = QueuedMessage(
            key: job, value: value.bytes, stamp: leased.stamp, attempts: max(0, leased.attempts - 1)
        )
        return HeldMessage(message: message, key: job, startsBy: .distantFuture)
    }

    /// Returns a page of the failed messages, the oldest first.
    package func failedJobs(limit: Int, after cursor: PageCursor?) async throws
        -> (jobs: [Job], next: PageCursor?)
    {
        let page = try await keyspace.page(keys.failed.prefixRange, limit: limit, after: cursor)
        let jobs = try page.items.map { item in
            let (stamp, reason) = try keys.failure(in: item.key)
            return Job(
                key: item.key, id: QueueKeys.id(of: stamp), message: item.value.bytes,
                reason: reason)
        }
        return (jobs, page.next)
    }

    /// Gives a failed message all its attempts again, if it is still among the failed ones.
    package func retry(_ job: Bytes) async throws { try await keyspace.retry(job, among: keys) }
}
