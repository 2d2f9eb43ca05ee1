/// The keys from `lower` up to, but not including, `upper`.
package struct KeyInterval: Hashable, Sendable {
    package var lower: Bytes
    /// Nil for the end of all keys.
    package var upper: Bytes?

    package init(lower: Bytes = Bytes(), upper: Bytes? = nil) {
        self.lower = lower
        self.upper = upper
    }

    /// All keys.
    package static let everything = KeyInterval()

    package var isEmpty: Bool { upper.map { $0 <= lower } ?? false }

    package func contains(_ key: Bytes) -> Bool {
        guard lower.isEmpty || key >= lower else { return false }
        return upper.map { key < $0 } ?? true
    }

    /// Returns a copy that does not keep a larger buffer in memory.
    package func compacted() -> KeyInterval {
        KeyInterval(lower: lower.compacted(), upper: upper?.compacted())
    }

    /// Returns the intersection with `other`, which is empty if the intervals share no key.
    package func clipped(to other: KeyInterval) -> KeyInterval {
        let lower = max(lower, other.lower)
        guard let upper, let otherUpper = other.upper else {
            return KeyInterval(lower: lower, upper: upper ?? other.upper)
        }
        return KeyInterval(lower: lower, upper: min(upper, otherUpper))
    }
}
