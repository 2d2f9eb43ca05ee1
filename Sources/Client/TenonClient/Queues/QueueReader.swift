internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Finds the messages that a consumer can claim. It reads outside any transaction.
final class QueueReader: Sendable {
    private struct Position {
        /// The waiting keys behind the deleted ones. No append lands before a key that was read.
        var rest: ScanRange
        /// The cluster's time at which the reader looks for due messages again.
        var nextDueCheck = WallTime(milliseconds: 0)
        /// False after a refusal, because a principal with a scan limit may watch no range.
        var mayWatch = true
        /// The history in which ``rest`` was found; nil before the first read.
        var history: History?
    }

    /// A recovery or a promotion begins another history, which can lack claims and messages.
    private struct History: Equatable {
        let cluster: ClusterID
        let epoch: Epoch
        let term: UInt32?
    }

    /// The time after which a consumer looks for due messages and ended leases again.
    private static let dueCheckInterval = TimeSpan.seconds(1)
    /// The time after which a consumer without a watch looks for waiting messages again.
    private static let pollInterval = TimeSpan.milliseconds(100)
    /// The size of the messages after which a page ends, in bytes.
    private static let pageBytesMax = 16 << 20

    private let keys: QueueKeys
    private let keyspace: Keyspace
    private let position: Locked<Position>

    /// - Parameter token: the ``token`` of an earlier reader; nil to begin at the start.
    init(of keys: QueueKeys, in keyspace: Keyspace, after token: Bytes? = nil) throws(TenonError) {
        self.keys = keys
        self.keyspace = keyspace.with(
            CallContext(
                session: nil, trace: .none, readBytesMax: Self.pageBytesMax,
                claim: keyspace.context?.claim))
        var start = Position(rest: keys.waiting.prefixRange)
        if let token {
            var reader = ByteReader(token)
            guard let check = try? reader.time(), let mayWatch = try? reader.flag("watch"),
                let first = try? reader.key(), start.rest.keys.contains(first)
            else {
                throw TenonError(
                    .invalid, .notApplied, "the position does not come from a claim of this queue")
            }
            (start.nextDueCheck, start.mayWatch, start.rest.from) = (check, mayWatch, first)
        }
        position = Locked(start)
    }

    /// The position of the reader. Layout: next check 8 · may watch 1 · first waiting key.
    var token: Bytes {
        let position = position.withLock { $0 }
        var writer = ByteWriter()
        writer.time(position.nextDueCheck)
        writer.flag(position.mayWatch)
        writer.lengthPrefixed(position.rest.from)
        return Bytes(writer.take())
    }

    private var clusterTime: WallTime { keyspace.client.loop.clusterTime.wallTime }

    /// The time until the next look for due messages.
    private var timeToDueCheck: TimeSpan {
        let (check, now) = (position.withLock { $0.nextDueCheck }, clusterTime)
        // A longer time comes from a clock that has jumped, or from another cluster.
        guard check > now, check <= now.later(by: Self.dueCheckInterval * 2) else { return .zero }
        return min(Self.dueCheckInterval, .milliseconds(Int(check.milliseconds - now.milliseconds)))
    }

    /// Returns the next messages: those that are due, and then the waiting ones.
    func read(limit: Int, without own: Set<Bytes>) async throws -> [QueuedMessage] {
        // A claim writes the message again, so it would get a default TTL that was set meanwhile.
        try await keyspace.requireLastingValues(keyspace.endOfCall(after: nil))
        let waiting = try await firstItems(of: rest(), limit: limit)
        if let first = waiting.first { position.withLock { $0.rest.from = first.key } }
        guard timeToDueCheck == .zero else { return try waiting.map(keys.message) }
        let returned = try await endedLeases(limit: limit, without: own).map(keys.message)
        // Further first attempts may have returned, and they are older than the waiting messages.
        if returned.contains(where: { $0.attempts == 0 }) { return returned }
        let scheduled = try await firstItems(of: due(in: keys.scheduled), limit: limit)
        if returned.isEmpty, scheduled.isEmpty {
            let next = clusterTime.later(by: Self.dueCheckInterval)
            position.withLock { $0.nextDueCheck = next }
        }
        return try returned + (scheduled + waiting).map(keys.message)
    }

    /// Returns the keys that can be waiting: all of them if the history has changed.
    private func rest() -> ScanRange {
        let present = keyspace.client.loop.directory.map {
            History(cluster: $0.cluster, epoch: $0.epoch, term: $0.pairing?.term)
        }
        return position.withLock { position in
            if let known = position.history, known != present {
                position.rest = keys.waiting.prefixRange
            }
            position.history = present
            return position.rest
        }
    }

    /// Lets the next read look for due messages.
    func expectDueMessages() { position.withLock { $0.nextDueCheck = WallTime(milliseconds: 0) } }

    /// Returns when a message may wait, or when it is time to look for due messages.
    func awaitMessages() async throws {
        let surroundings = keyspace.client.surroundings
        let start = position.withLock { $0 }
        guard start.mayWatch else {
            return try await surroundings.pause(min(Self.pollInterval, timeToDueCheck))
        }
        do {
            let changes = try await keyspace.watch(start.rest)
            guard try await firstItems(of: start.rest, limit: 1).isEmpty else { return }
            try await withThrowingTaskGroup { group in
                group.addTask { for try await _ in changes { break } }
                group.addTask { try await surroundings.pause(self.timeToDueCheck) }
                try await group.next()
                group.cancelAll()
            }
        } catch let error as TenonError where error.kind == .denied {
            // If the principal may not scan either, the next read fails.
            position.withLock { $0.mayWatch = false }
        }
    }

    private func firstItems(of range: ScanRange, limit: Int) async throws -> [Item] {
        try await keyspace.firstItems(
            of: range, limit: limit, at: nil, keyspace.endOfCall(after: nil)
        ) { $0.key.count + $0.value.bytes.count }.items
    }

    /// Returns the keys of a section whose time has passed.
    private func due(in section: TupleKey) -> ScanRange {
        ScanRange(
            from: section.tenonBytes, to: section.appending(clusterTime.milliseconds).tenonBytes)
    }

    /// Returns the first leased messages whose time has passed without a renewal.
    private func endedLeases(limit: Int, without own: Set<Bytes>) async throws -> [Item] {
        let range = due(in: keys.leased)
        var (cursor, size): (PageCursor?, Int) = (nil, limit)
        repeat {
            let page = try await keyspace.page(range, limit: size, after: cursor)
            let items = page.items.filter { !own.contains($0.key) }
            let renewals = try await keyspace.getMany(items.map(\.key).map(keys.renewal))
            let due = zip(items, renewals).filter { !QueueKeys.extendsLease($1, at: clusterTime) }
            guard due.isEmpty else { return due.prefix(limit).map(\.0) }
            // Many running jobs can have outlived their first lease.
            (cursor, size) = (page.next, max(size, min(4 * size, Keyspace.pageLimit)))
        } while cursor != nil
        return []
    }
}
