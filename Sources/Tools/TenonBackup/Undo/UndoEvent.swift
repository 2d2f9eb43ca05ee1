package import TenonCore

/// A finding of an undo. The events about the keys of a commit come before its outcome.
package enum UndoEvent: Hashable, Sendable {
    /// A key gets its earlier value back, or loses the value that the commit has given it.
    case change(commit: Timestamp, key: Bytes, isDeletion: Bool)
    /// A key stays as it is, because it was written again. The version is nil if the write came
    /// during the undo, or from another chosen commit that stays.
    case conflict(commit: Timestamp, key: Bytes, version: Timestamp?)
    case outcome(UndoOutcome)
    /// The writes begin after this version, which a repetition needs as ``UndoChoice/resumes``.
    case start(Timestamp)
}

/// The fate of one chosen commit.
package struct UndoOutcome: Hashable, Sendable {
    package enum Result: String, CaseIterable, Sendable {
        case undone
        /// All keys without a conflict are undone, as the operator has allowed.
        case undoneInPart
        /// All keys have had their earlier values back before this undo.
        case undoneEarlier
        /// The commit has changed no value.
        case withoutEffect
        /// An obstacle keeps the whole commit in place.
        case stays
        /// A conflict has arisen after some keys were undone.
        case interrupted
    }

    package enum Obstacle: String, Sendable {
        /// The commit has also written keys outside the choice.
        case outsideKey
        case conflict
        /// The undo would remove the receipt of a business key.
        case receipt
        /// The undo would delete a key, which a legal hold forbids.
        case legalHold
        /// The undo would make an index of a table wrong.
        case table
    }

    package let version: Timestamp
    package var result = Result.stays
    package var obstacle: Obstacle?
    /// The key of the obstacle, or else the first key that the commit has changed.
    package var key: Bytes?
    /// The number of chosen keys whose values the commit has changed.
    package var keys = 0
    /// The size of these keys, and of their earlier values, in bytes.
    package var bytes = 0
    package var conflicts = 0

    /// Whether the operator's wish is fulfilled.
    package var isDone: Bool { obstacle == nil }

    /// Whether some writes of the commit stay, so that older commits must spare its keys.
    var leavesWrites: Bool { !isDone || conflicts > 0 }

    mutating func stop(at key: Bytes, _ obstacle: Obstacle) {
        guard self.obstacle == nil else { return }
        (self.obstacle, self.key) = (obstacle, key)
    }
}
