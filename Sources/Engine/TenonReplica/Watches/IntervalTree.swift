import TenonCore

/// Numbered key ranges, which a key or another range finds in logarithmic time.
///
/// This is an AVL tree, ordered by lower bound and number, so its balance bounds all recursion.
/// Each node knows the highest upper bound below it. Source: Cormen et al., "Introduction to
/// Algorithms", interval trees.
final class IntervalTree {
    private final class Branch {
        let interval: KeyInterval
        let number: UInt64
        var left: Branch?
        var right: Branch?
        private(set) var height = 1
        /// The highest upper bound in this branch; nil if a range has no end.
        private(set) var reach: Bytes?

        init(_ interval: KeyInterval, _ number: UInt64) {
            self.interval = interval
            self.number = number
            reach = interval.upper
        }

        private var tilt: Int { (left?.height ?? 0) - (right?.height ?? 0) }

        /// Returns the root of this branch after a change of one child.
        func balanced() -> Branch {
            if tilt > 1 {
                if let child = left, child.tilt < 0 { left = child.turnedLeft() }
                return turnedRight()
            }
            guard tilt < -1 else { return measured() }
            if let child = right, child.tilt > 0 { right = child.turnedRight() }
            return turnedLeft()
        }

        private func turnedLeft() -> Branch {
            guard let top = right else { return self }
            right = top.left
            top.left = measured()
            return top.measured()
        }

        private func turnedRight() -> Branch {
            guard let top = left else { return self }
            left = top.right
            top.right = measured()
            return top.measured()
        }

        private func measured() -> Branch {
            height = 1
            reach = interval.upper
            if let left { include(left) }
            if let right { include(right) }
            return self
        }

        private func include(_ child: Branch) {
            height = max(height, child.height + 1)
            reach = reach.flatMap { own in child.reach.map { max(own, $0) } }
        }
    }

    private var root: Branch?
    /// The number of nodes that searches have visited.
    private(set) var visits = 0

    /// Adds a range that is not empty, under an unused number.
    func insert(_ interval: KeyInterval, as number: UInt64) {
        root = inserting(Branch(interval, number), into: root)
    }

    func remove(_ interval: KeyInterval, as number: UInt64) {
        root = removing(interval.lower, number, from: root)
    }

    /// Returns the number of a range that contains `key`; nil if there is none.
    func first(containing key: Bytes) -> UInt64? { first(endingAfter: key) { $0 <= key } }

    /// Returns the number of a range that shares a key with `other`; nil if there is none.
    func first(overlapping other: KeyInterval) -> UInt64? {
        guard !other.isEmpty else { return nil }
        return first(endingAfter: other.lower) { lower in other.upper.map { lower < $0 } ?? true }
    }

    /// Among the ranges that end after `key`, only the one with the lowest start needs a check.
    private func first(endingAfter key: Bytes, ifStart fits: (Bytes) -> Bool) -> UInt64? {
        func isAfterKey(_ end: Bytes?) -> Bool { end.map { key < $0 } ?? true }
        var next = root
        while let branch = next {
            visits += 1
            if let left = branch.left, isAfterKey(left.reach) {
                next = left
            } else if isAfterKey(branch.interval.upper) {
                return fits(branch.interval.lower) ? branch.number : nil
            } else {
                next = branch.right
            }
        }
        return nil
    }

    private func inserting(_ new: Branch, into branch: Branch?) -> Branch {
        guard let branch else { return new }
        if (new.interval.lower, new.number) < (branch.interval.lower, branch.number) {
            branch.left = inserting(new, into: branch.left)
        } else {
            branch.right = inserting(new, into: branch.right)
        }
        return branch.balanced()
    }

    private func removing(_ lower: Bytes, _ number: UInt64, from branch: Branch?) -> Branch? {
        guard let branch else { return nil }
        if number == branch.number {
            guard var heir = branch.right else { return branch.left }
            while let earlier = heir.left { heir = earlier }
            heir.right = removing(heir.interval.lower, heir.number, from: branch.right)
            heir.left = branch.left
            return heir.balanced()
        }
        if (lower, number) < (branch.interval.lower, branch.number) {
            branch.left = removing(lower, number, from: branch.left)
        } else {
            branch.right = removing(lower, number, from: branch.right)
        }
        return branch.balanced()
    }
}
