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

    private(set) var elements: [Element]

    init(base: LogIndex, membership: Membership) {
        elements = [Element(index: base, membership: membership)]
    }

    /// The configuration in force: the newest in the log, even if not committed.
    var active: Membership { elements[elements.count - 1].membership }
    /// The index from which the configuration in force applies.
    var activeIndex: LogIndex { elements[elements.count - 1].index }

    /// Whether the configuration in force has one set of voters, no learner and no witness.
    var isPlain: Bool {
        !active.isJoint && active.learners.isEmpty && !active.incoming.contains { $0.isWitness }
    }

    mutating func append(_ membership: Membership, at index: LogIndex) {
        precondition(index > activeIndex, "configuration at \(index) after one at \(activeIndex)")
        elements.append(Element(index: index, membership: membership))
    }

    /// Removes the configurations at `index` and after it.
    /// - Returns: whether another configuration is in force now.
    mutating func truncate(from index: LogIndex) -> Bool {
        let before = elements.count
        while elements.count > 1, activeIndex >= index { elements.removeLast() }
        return elements.count != before
    }

    /// Removes each configuration that a newer configuration replaced at or before `index`.
    mutating func trim(through index: LogIndex) {
        while elements.count > 1, elements[1].index <= index { elements.removeFirst() }
    }

    /// Returns the configuration in force at `index`, which must not be before the oldest element.
    func membership(at index: LogIndex) -> Membership {
        var found = elements[0].membership
        for element in elements.dropFirst() where element.index <= index {
            found = element.membership
        }
        return found
    }
}
