internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Finds the messages that a consumer can claim. It reads outside any transaction.
final class QueueReader: Sendable {
    private struct Position {
        /// The waiting keys behind the deleted ones. No append lands before a key that was read.
        var rest: ScanRange
        var nextLeaseCheck = Instant.zero
    }

    /// The time after which a consumer looks for ended leases again.
    private static let leaseCheckInterval = TimeSpan.seconds(1)
    /// The size of the messages after which a page ends, in bytes.
    private static let pageBytesMax = 16 << 20

    private let keys: QueueKeys
    private let keyspace: Keyspace
    private let position: Locked<Position>

    init(of keys: QueueKeys, in keyspace: Keyspace) {
        self.keys = keys
        self.keyspace = keyspace.with(
            CallContext(session: nil, trace: .none, readBytesMax: Self.pageBytesMax))
        position = Locked(Position(rest: keys.waiting.prefixRange))
    }

    private var clusterTime: WallTime { keyspace.client.loop.clusterTime.wallTime }

    /// Returns the next messages: those that are due, and then the waiting ones.
    func read(limit: Int, without own: Set<Bytes>) async throws -> [QueuedMessage] {
        // A claim writes the message again, so it would get a default TTL that was set meanwhile.
        try await keyspace.requireLastingValues(keyspace.client.deadline(after: nil))
        let start = position.withLock { $0 }
        let waiting = try await keyspace.page(start.rest, limit: limit).items
        if let first = waiting.first { position.withLock { $0.rest.from = first.key } }
        var due: [QueuedMessage] = []
        if keyspace.now >= start.nextLeaseCheck {
            due = try await dueItems(limit: limit, without: own).map(message)
            let next = keyspace.now + Self.leaseCheckInterval
            if due.isEmpty { position.withLock { $0.nextLeaseCheck = next } }
        }
        // Further first attempts may be due, and they are older than the waiting messages.
        if due.contains(where: { $0.attempts == 0 }) { return due }
        return try due + waiting.map(message)
    }

    /// Lets the next read look for due messages.
    func expectDueMessages() { position.withLock { $0.nextLeaseCheck = .zero } }

    /// Returns when a message waits, or when it is time to look for ended leases.
    func awaitMessages() async throws {
        let start = position.withLock { $0 }
        let changes = try await keyspace.watch(start.rest)
        guard try await keyspace.firstItems(of: start.rest, limit: 1).items.isEmpty else { return }
        let wait = start.nextLeaseCheck.since(keyspace.now)
        try await withThrowingTaskGroup { group in
            group.addTask { for try await _ in changes { break } }
            group.addTask { try await self.keyspace.client.surroundings.pause(wait) }
            try await group.next()
            group.cancelAll()
        }
    }

    /// Returns the first leased messages whose time has passed without a renewal.
    private func dueItems(limit: Int, without own: Set<Bytes>) async throws -> [Item] {
        var range = keys.leased.prefixRange
        range.to = keys.leased.appending(clusterTime.milliseconds).tenonBytes
        var cursor: PageCursor?
        repeat {
            let page = try await keyspace.page(range, limit: limit, after: cursor)
            let items = page.items.filter { !own.contains($0.key) }
            let renewals = try await keyspace.getMany(items.map(\.key).map(keys.renewal))
            let due = zip(items, renewals).filter { !QueueKeys.extendsLease($1, at: clusterTime) }
            guard due.isEmpty else { return due.map(\.0) }
            cursor = page.next
        } while cursor != nil
        return []
    }

    private func message(in item: Item) throws -> QueuedMessage {
        let (stamp, attempts) = try keys.state(in: item.key)
        return QueuedMessage(
            key: item.key, value: item.value.bytes, stamp: stamp, attempts: attempts)
    }
}
