import FoundationEssentials
import TenonCore

/// Decides whether a cancelled call of `Lock` or `Campaign` may delete its key.
///
/// A repeated call has the same key. So only the last of overlapping calls deletes the key, and
/// only if no client can believe that it holds the lock.
package final class LockWaiters: Sendable {
    private let keys = Locked<[Data: (calls: Int, isKept: Bool)]>([:])

    package init() {}

    /// Notes a call, before its first request.
    func enter(_ key: Data) { keys.withLock { $0[key, default: (0, false)].calls += 1 } }

    /// Notes the end of a call. If the key shall go, `delete` runs before any later call enters.
    func leave(_ key: Data, keeping: Bool, delete: () -> Void) {
        keys.withLock { keys in
            guard let old = keys.removeValue(forKey: key) else { return }
            let isKept = old.isKept || keeping
            if old.calls > 1 { keys[key] = (old.calls - 1, isKept) } else if !isKept { delete() }
        }
    }
}
