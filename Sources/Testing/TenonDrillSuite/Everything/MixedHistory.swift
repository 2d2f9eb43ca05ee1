import TenonClient
import TenonCore

/// All calls and answers of a round of the drill `everything`. ``MixedModel`` judges them.
///
/// A *tick* orders the beginnings and ends of calls in real time, without a clock.
struct MixedHistory: Sendable {
    /// One step of a write.
    enum Step: Sendable {
        case put(Bytes, Bytes, lifetime: TimeSpan? = nil)
        case add(Int64, to: Bytes)
        /// Only a watch or a read shows the key of an append.
        case append(Bytes, to: Bytes)
        case deleteRange(KeyInterval)
    }

    /// The answer to a write.
    enum Outcome: Hashable, Sendable {
        case applied(Version)
        case conditionFailed(Version)
        case notApplied
        case unknown
    }

    /// An atomic write. Its last step puts a value that no other write has.
    struct Write: Sendable {
        var steps: [Step]
        /// The lock that the caller must still hold.
        var lock: Item?
        var outcome: Outcome
        var ticks: ClosedRange<Int>

        /// The version of an acknowledged write; nil for any other outcome.
        var version: Version? { if case .applied(let version) = outcome { version } else { nil } }
    }

    /// A range deletion outside a transaction, which is atomic only within each tablet.
    struct Deletion: Sendable {
        var keys: KeyInterval
        /// The versions of its parts; nil for an unknown outcome.
        var versions: [Version]?
        var ticks: ClosedRange<Int>
    }

    /// A complete scan, or the read of one key.
    struct Read: Sendable {
        var keys: KeyInterval
        var isReversed = false
        var pages: [(version: Version, items: [Item])] = []
        var ticks: ClosedRange<Int>
    }

    /// The whole content of a restored keyspace, or of the original at the end.
    struct Copy: Sendable {
        var name: String
        var version: Version
        var values: [Bytes: Bytes] = [:]
        /// The keys whose values have a lifetime.
        var expiring: Set<Bytes> = []
        /// A version above the last read of the copy. Values that were due before may be missing.
        var readBefore: Version
    }

    /// The changes that a watch has reported for one version.
    typealias Event = (version: Version, changes: [Change])

    var writes: [Write] = []
    var deletions: [Deletion] = []
    var reads: [Read] = []
    var copies: [Copy] = []
    /// The events of a watch of all keys in the order of versions, from before the first write.
    var orderedEvents: [Event] = []
    /// The events of a watch without this order, which often starts again from its position.
    var resumedEvents: [Event] = []
    /// The lease of each lock. The client library writes these keys, so ``writes`` lacks them.
    var leases: [Bytes: TimeSpan] = [:]
    /// The version through which both watches are complete.
    var end = Version.newest
    /// The number of completions of each activity.
    var counts: [MixedActivity: Int] = [:]
    var lastTick = 0

    /// All keys that a write or a watch has given a value, in order.
    var keys: [Bytes] {
        var keys: Set<Bytes> = []
        for step in writes.flatMap(\.steps) {
            switch step {
            case .put(let key, _, _), .add(_, let key): keys.insert(key)
            case .append, .deleteRange: continue
            }
        }
        for case .put(let key, _) in (orderedEvents + resumedEvents).flatMap(\.changes) {
            keys.insert(key)
        }
        return keys.sorted()
    }
}
