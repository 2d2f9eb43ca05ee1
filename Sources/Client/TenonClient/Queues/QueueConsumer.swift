internal import TenonCore
internal import TenonDispatch

/// Takes the messages of a queue for the workers of one call, by the steps of a ``QueueSchedule``.
struct QueueConsumer<Message: Codable & Sendable>: Sendable {
    typealias Job = TenonQueue<Message>.Job
    private typealias Event = QueueSchedule.Event

    private static var outagePause: TimeSpan { .milliseconds(200) }
    /// The time after which a handler counts as hung, so that its lease is no longer renewed.
    private static var renewingMax: TimeSpan { .seconds(3_600) }
    private static var passingKinds: [TenonError.Kind] {
        [.unavailable, .overloaded, .conflict, .diskFull, .sessionExpired, .historyGone]
    }

    private let queue: QueueRules
    private let reader: QueueReader
    private let writer: QueueWriter
    private let surroundings: Surroundings
    private let lease: TimeSpan
    private let handler: @Sendable (Job) async throws -> Void

    init(
        of queue: QueueRules, in keyspace: Keyspace,
        handler: @escaping @Sendable (Job) async throws -> Void
    ) throws {
        self.queue = queue
        reader = try QueueReader(of: queue.keys, in: keyspace)
        writer = QueueWriter(of: queue, in: keyspace)
        surroundings = keyspace.client.surroundings
        lease = queue.lease
        self.handler = handler
    }

    /// Runs until the task is cancelled, or until an error that a repetition cannot cure.
    func run(workers: Int) async throws {
        try await withThrowingTaskGroup(of: (event: Event, error: (any Error)?).self) { group in
            var schedule = QueueSchedule(
                workers: workers, attemptsMax: queue.attemptsMax, seed: surroundings.next())
            var ending: (any Error)?
            while true {
                while let step = schedule.nextStep(now: surroundings.now) {
                    group.addTask { await attempt(step) }
                }
                guard let (event, error) = try await group.next() else { break }
                if ending == nil, error != nil || Task.isCancelled {
                    ending = Task.isCancelled ? TenonError.cancellation : error
                    schedule.stop()
                    group.cancelAll()
                }
                schedule.take(event)
            }
            throw ending ?? TenonError.cancellation
        }
    }

    /// Runs a step. Returns an error only if it ends the consumer.
    private func attempt(_ step: QueueSchedule.Step) async -> (event: Event, error: (any Error)?) {
        var event = Event.failed(step)
        do {
            try await enduringOutages { event = try await perform(step) }
            return (event, nil)
        } catch {
            return (event, error)
        }
    }

    /// Runs `body`, and pauses if the cluster fails it for a passing reason.
    private func enduringOutages(_ body: () async throws -> Void) async throws {
        do {
            try await body()
        } catch let error as TenonError
            where Self.passingKinds.contains(error.kind) && error != Inbox.isShutDown
        {
            try await surroundings.pause(Self.outagePause)
        }
    }

    private func perform(_ step: QueueSchedule.Step) async throws -> Event {
        switch step {
        case .read(let limit, let own):
            return .read(try await reader.read(limit: limit, without: own))
        case .awaitMessages:
            try await reader.awaitMessages()
            return .messagesAwaited
        case .claim(let messages, let aheadFrom):
            return try await writer.claim(messages, aheadFrom: aheadFrom)
        case .handle(let held): return try await work(on: held)
        case .delete(let jobs):
            try await writer.delete(jobs)
            return .deleted
        case .giveBack(let messages):
            reader.expectDueMessages()
            try await writer.giveBack(messages)
            return .gaveBack
        case .wake(let time):
            try await surroundings.pause(time.since(surroundings.now))
            return .woken
        }
    }

    // MARK: Working

    /// Runs the handler of a message. Moves the message at once if the handler fails.
    private func work(on held: HeldMessage) async throws -> Event {
        let start = surroundings.now
        let span: TimeSpan
        do {
            span = try await handle(held).since(start)
        } catch {
            guard !Task.isCancelled else { return .interrupted(held) }
            try await writer.fail(held, because: "\(error)")
            return .handled(key: held.key, deletions: [], span: surroundings.now.since(start))
        }
        let renewals =
            surroundings.now < start + lease / 3 ? [] : [queue.keys.renewal(of: held.key)]
        return .handled(key: held.key, deletions: [held.key] + renewals, span: span)
    }

    /// Runs the handler, and meanwhile renews the job's lease. Returns the handler's end.
    private func handle(_ held: HeldMessage) async throws -> Instant {
        let stored = StoredValue(bytes: held.message.value, version: .zero)
        let job = Job(
            message: try stored.decoded(as: Message.self),
            id: QueueKeys.id(of: held.message.stamp),
            attempt: held.message.attempts + 1, key: held.key)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await renewLease(of: held) }
            defer { group.cancelAll() }
            try await handler(job)
            return surroundings.now
        }
    }

    /// Renews a lease three times in its length, as long as the message has its key.
    private func renewLease(of held: HeldMessage) async throws {
        let end = surroundings.now + Self.renewingMax
        var isHeld = true
        while isHeld, !Task.isCancelled, surroundings.now < end {
            try await surroundings.pause(lease / 3)
            try await enduringOutages { isHeld = try await writer.renew(held.key) }
        }
    }
}
