import FoundationEssentials
import TenonCore

/// Decides whether a cancelled call of `Lock` or `Campaign` may delete its key.
///
/// A repeated call has the same key. So the key goes only after the last of overlapping calls, and
/// only if one of them has proved that no client can believe that it holds the lock.
package final class LockWaiters: Sendable {
    /// The knowledge of one or more calls about their key.
    struct Finding: Sendable {
        /// The revision that has created the key; 0 if it is unknown.
        var revision: Int64 = 0
        /// Whether a call has won with the key, or will be repeated.
        var isKept = false
        /// Deletes the key; nil if an earlier call may have won with it.
        var withdraw: (@Sendable () -> Void)?

        /// Adds the knowledge of another call. Nothing about a deleted key holds for its successor.
        fileprivate mutating func merge(_ other: Finding) {
            if other.revision > revision { self = other }
            guard other.revision == revision else { return }
            isKept = isKept || other.isKept
            if other.withdraw != nil { withdraw = other.withdraw }
        }
    }

    private let keys = Locked<[Data: (calls: Int, finding: Finding)]>([:])

    package init() {}

    /// Notes a call, before its first request.
    func enter(_ key: Data) { keys.withLock { $0[key, default: (0, Finding())].calls += 1 } }

    /// Notes the end of a call. If the key shall go, it is withdrawn before any later call enters.
    func leave(_ key: Data, with finding: Finding) {
        keys.withLock { keys in
            guard var state = keys.removeValue(forKey: key) else { return }
            state.calls -= 1
            state.finding.merge(finding)
            guard state.calls == 0 else { return keys[key] = state }
            if !state.finding.isKept { state.finding.withdraw?() }
        }
    }
}
