import TenonClient
import TenonCore
import TenonWire

/// Writes to a standby as its follower. Readers see nothing of it before the next mark (Rule B9).
struct ReplayWriter: Sendable {
    /// The bounds of a request: its size in bytes, and its number of writes.
    private static let batchBytes = 256 << 10
    private static let batchWrites = Keyspace.putsOfRequestMax
    /// The number of requests under way.
    private static let width = 16

    let client: TenonClient
    let run: UInt32
    /// The version that readers use. All writes lie above it.
    let mark: Timestamp
    /// A recent version of the standby, and the moment at which it was current.
    let clock: (version: Timestamp, at: ContinuousClock.Instant)

    /// Writes changes that come in the order of keys. Returns the highest version.
    func write(
        to keyspace: Directory.Keyspace, in directory: Directory,
        _ next: () async throws -> ReplayedChange?
    ) async throws -> Timestamp {
        let keys = client.keyspace(keyspace.name).replaying(run: run, above: mark)
        return try await withThrowingTaskGroup(of: Timestamp.self) { group in
            var (highest, underWay) = (Timestamp.zero, 0)
            var (batch, bytes) = ([ReplayedChange](), 0)
            // A request stays within one tablet, so that it needs no votes.
            var tablet = KeyInterval.everything
            func settle(leaving count: Int) async throws {
                while underWay > count, let version = try await group.next() {
                    underWay -= 1
                    highest = max(highest, version)
                }
            }
            func send() async throws {
                guard !batch.isEmpty else { return }
                try await settle(leaving: Self.width - 1)
                let steps = exchange(&batch, with: []).map(operation)
                bytes = 0
                underWay += 1
                group.addTask { try await keys.transaction(if: [], then: steps).version }
            }
            while let change = try await next() {
                if case .deleteRange(let range) = change {
                    for tablet in directory.tablets(of: keyspace.id) {
                        let part = tablet.keys.clipped(to: range)
                        guard !part.isEmpty else { continue }
                        try await send()
                        batch = [.deleteRange(part)]
                    }
                    try await send()
                    try await settle(leaving: 0)
                    continue
                }
                let isFull =
                    batch.count == Self.batchWrites || bytes + change.byteCount > Self.batchBytes
                if isFull || !tablet.contains(change.key) { try await send() }
                if batch.isEmpty {
                    tablet =
                        directory.tablet(of: keyspace.id, holding: change.key)?.keys ?? .everything
                }
                batch.append(change)
                bytes += change.byteCount
            }
            try await send()
            try await settle(leaving: 0)
            return highest
        }
    }

    private func operation(for change: ReplayedChange) -> Operation {
        switch change {
        case .delete(let key): return .delete(key: key, condition: .none)
        case .deleteRange(let range): return .deleteRange(from: range.lower, to: range.upper)
        case .put(let record):
            guard let due = record.due?.wallTime else {
                return .put(key: record.key, value: record.value, condition: .none)
            }
            // This time is never ahead of the tablet's, so no value expires early.
            let elapsed = clock.at.duration(to: .now) / .milliseconds(1)
            let now = clock.version.wallTime.later(by: .milliseconds(Int(elapsed)))
            return .putExpiring(
                key: record.key, value: record.value, lifetime: due.lifetime(from: now))
        }
    }
}

extension ReplayedChange {
    fileprivate var key: Bytes {
        switch self {
        case .put(let record): record.key
        case .delete(let key): key
        case .deleteRange(let range): range.lower
        }
    }

    fileprivate var byteCount: Int {
        if case .put(let record) = self { key.count + record.value.count } else { key.count }
    }
}
