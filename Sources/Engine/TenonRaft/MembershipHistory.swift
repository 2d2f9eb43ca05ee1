internal import TenonCore

/// The configurations in a group's log (Rule C4).
///
/// A configuration takes effect when the replica appends its entry. If the entry is truncated, the
/// previous configuration returns.
///
/// - Invariant: the list is never empty, and its indexes strictly increase.
struct MembershipHistory: Sendable {
    /// A configuration and the index of its entry. The oldest element can have a later index: the
    /// position of the flush or snapshot that contained the configuration.
    struct Element: Sendable {
        var index: LogIndex
        var membership: Membership
    }

    private var earlier: [Element] = []
    /// Each message needs this element. In the array, it would miss the processor's cache.
    private var newest: Element { didSet { isPlain = newest.membership.isPlain } }
    /// Whether the configuration in force has one set of voters, no learner and no witness.
    private(set) var isPlain: Bool

    init(base: LogIndex, membership: Membership) {
        (newest, isPlain) = (Element(index: base, membership: membership), membership.isPlain)
    }

    /// All configurations, oldest first.
    var elements: [Element] { earlier + [newest] }
    /// The oldest configuration.
    var oldest: Element { earlier.first ?? newest }
    /// The configuration in force: the newest in the log, even if not committed.
    var active: Membership { newest.membership }
    /// The index from which the configuration in force applies.
    var activeIndex: LogIndex { newest.index }

    mutating func append(_ membership: Membership, at index: LogIndex) {
        precondition(index > activeIndex, "configuration at \(index) after one at \(activeIndex)")
        earlier.append(newest)
        newest = Element(index: index, membership: membership)
    }

    /// Removes the configurations at `index` and after it.
    /// - Returns: whether another configuration is in force now.
    mutating func truncate(from index: LogIndex) -> Bool {
        let before = earlier.count
        while activeIndex >= index, let previous = earlier.popLast() { newest = previous }
        return earlier.count != before
    }

    /// Removes each configuration that a newer configuration replaced at or before `index`.
    mutating func trim(through index: LogIndex) {
        while !earlier.isEmpty, (earlier.dropFirst().first ?? newest).index <= index {
            earlier.removeFirst()
        }
    }

    /// Returns the configuration in force at `index`, which must not be before the oldest element.
    func membership(at index: LogIndex) -> Membership {
        activeIndex <= index ? active : (earlier.last { $0.index <= index } ?? oldest).membership
    }
}

extension Membership {
    fileprivate var isPlain: Bool {
        !isJoint && learners.isEmpty && !incoming.contains { $0.isWitness }
    }
}
