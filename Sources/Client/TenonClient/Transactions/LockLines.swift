internal import TenonCore

/// The calls of a client that wait for locks, in a line for each lock.
///
/// Only the first call of a line watches the lock and tries to take it. Otherwise, each release
/// would cause a write of every waiter.
final class LockLines: Sendable {
    /// The place of a call in its line.
    final class Place: Sendable {
        fileprivate let lock: Lock
        /// The value that the key gets from this call.
        fileprivate let holder: Bytes
        /// A stream without elements, which ends when the call has its turn.
        fileprivate let turn = AsyncStream.makeStream(of: Never.self)

        fileprivate init(for lock: Lock, as holder: Bytes) {
            self.lock = lock
            self.holder = holder
        }

        /// Returns when the call has its turn, at `end`, or after a cancellation.
        func awaitTurn(until end: Instant, in surroundings: Surroundings) async {
            await withTaskGroup { group in
                group.addTask { for await _ in self.turn.stream {} }
                if end < .distantFuture {
                    // A cancelled pause ends the wait, too.
                    group.addTask { try? await surroundings.pause(end.since(surroundings.now)) }
                }
                await group.next()
                group.cancelAll()
            }
        }
    }

    fileprivate struct Lock: Hashable, Sendable {
        let keyspace: String
        let key: Bytes
    }

    /// No line is empty, and each place belongs to a running call.
    private let lines = Locked<[Lock: [Place]]>([:])

    /// Adds a call to the end of a line. ``leave(_:)`` must follow.
    func join(for key: Bytes, in keyspace: String, as holder: Bytes) -> Place {
        let place = Place(for: Lock(keyspace: keyspace, key: key), as: holder)
        change(place.lock) { $0.append(place) }
        return place
    }

    /// Removes a call from its line.
    func leave(_ place: Place) {
        change(place.lock) { line in line.removeAll { $0 === place } }
    }

    /// Gives a turn to the calls of the lock's present holder, which `place` has seen. They repeat a
    /// request that has taken the lock elsewhere.
    func wake(_ holder: Bytes?, behind place: Place) {
        let own = lines.withLock { $0[place.lock, default: []].filter { $0.holder == holder } }
        for place in own { place.turn.continuation.finish() }
    }

    /// Changes a line, and then gives its first call the turn.
    private func change(_ lock: Lock, _ body: (inout [Place]) -> Void) {
        let first = lines.withLock { lines in
            var line = lines.removeValue(forKey: lock) ?? []
            body(&line)
            if !line.isEmpty { lines[lock] = line }
            return line.first
        }
        first?.turn.continuation.finish()
    }
}
