/// The digest of the write that an idempotency key stands for (Rule S3).
///
/// The key names the client of a session, and the fingerprint is a part of its sequence number:
///
///     four bits of 1 · fingerprint, 40 bits · number of the attempt, 20 bits
///
/// So two writes with one key never share an outcome or a transaction ID. A session table keeps
/// the fingerprint with each outcome, and holds fewer outcomes than there are numbers of attempts.
package struct WriteFingerprint: Hashable, Sendable {
    /// The reason why a tablet refuses a write with an idempotency key.
    ///
    /// The raw value is the reason of the outcome. Replicas compare outcomes, so it never changes.
    package enum Conflict: String, Sendable {
        /// A write with another fingerprint has used the key.
        case otherWrite = "the idempotency key belongs to another write"
        /// Only one of this write and the first write of the key has a fingerprint. They may be
        /// the same write, so the sender repeats the write in the other form.
        case otherForm = "the idempotency key was used at another logic version"
    }

    /// The low-water mark of all sessions of idempotency keys.
    @inlinable package static var mark: SequenceNumber { SequenceNumber(1) }
    private static let prefix: UInt64 = 0xF << 60
    private static let attemptBits: UInt64 = (1 << 20) - 1

    /// The sequence number of the write's first attempt.
    package let firstSequence: SequenceNumber

    /// Creates the fingerprint from 64 bits of a digest of the write.
    package init(digest: UInt64) {
        firstSequence = SequenceNumber((digest | Self.prefix) & ~Self.attemptBits)
    }

    /// Returns the fingerprint in a sequence number; nil if the number has none.
    package init?(in sequence: SequenceNumber) {
        guard sequence.rawValue >= Self.prefix else { return nil }
        self.init(digest: sequence.rawValue)
    }
}
