import TenonCore

/// A group of keys of the drill `everything`: `NAME/0` to `NAME/9`, and keys that begin with these.
enum MixedKeys: String, CaseIterable, Sendable {
    /// Balances with the notes of their last transfers, and the key that the lock guards.
    case account
    /// Values that range deletions remove.
    case item
    /// Values with lifetimes.
    case token

    static let count = 10
    static let lock: Bytes = "lock"
    static let all = KeyInterval(lower: Bytes(), upper: nil)

    /// One key in each tablet, wherever the drill has split. The last write of a round has them.
    static let endMarks = ([Bytes()] + allCases.flatMap(\.borders)).map {
        Bytes($0.array + Array("/end".utf8))
    }

    subscript(number: Int, suffix: String = "") -> Bytes { Bytes("\(rawValue)/\(number)\(suffix)") }

    var range: KeyInterval { KeyInterval(lower: self[0], upper: Bytes(rawValue).prefixSuccessor) }

    /// The keys at which the drill splits and merges.
    var borders: [Bytes] { [self[3], self[7]] }
}
