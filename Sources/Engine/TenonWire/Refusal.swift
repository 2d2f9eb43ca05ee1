package import TenonCore

/// A refused request. The reason tells the caller how to continue.
package struct Refusal: Error, Hashable, Sendable {
    /// The reason of a refusal.
    package enum Reason: UInt8, CaseIterable, Sendable {
        /// This node does not lead the tablet. Ask the node in ``Refusal/leader``, if known.
        case notLeader = 1
        /// This node cannot serve the request at the moment, for example without a quorum. Try
        /// again, here or on another node.
        case unavailable = 2
        /// A queue is full. Try again after ``Refusal/retryAfterMilliseconds``.
        case overloaded = 3
        /// The request breaks a rule. Do not try again.
        case invalid = 4
        /// A key, a value or a transaction is too large. Do not try again.
        case tooLarge = 5
        /// The disk is full. Deletes and reads still work.
        case diskFull = 6
        /// The read is below the history floor (Rule S4). Do not try again at this version.
        case historyGone = 7
        /// The node does not allow the request.
        case denied = 8
        /// The tablet is not on this node, or has another generation. Fetch the directory again.
        case staleDescriptor = 9
        /// The client and the node have different epochs. Fetch the directory again.
        case wrongEpoch = 10
        /// The deadline passed while the request waited on this node.
        case deadlinePassed = 11
        /// An open transaction locks a key of the write (Rule S10). Try again on this node.
        case locked = 12
        /// The keyspace has as much data as its quota allows. Deletes and reads still work.
        case quotaExceeded = 13
        /// The cluster is not the primary of its pair (Rule B8). Ask the partner. With a pause, the
        /// roles are changing.
        case notPrimary = 14
    }

    package var reason: Reason
    /// Whether the refused attempt of a write may have taken effect, or may still take effect. The
    /// flag says nothing about earlier attempts of the same write.
    package var isOutcomeUnknown: Bool
    package var retryAfterMilliseconds: UInt32
    /// The leader of the tablet, for ``Reason/notLeader``; 0 if unknown.
    package var leader: NodeID
    package var message: String

    private static let messageBytesMax = 1_024
    /// The reasons that older clients do not know. Each travels as a known reason, with a value in
    /// the place of the leader that no node has.
    private static let disguises: [(reason: Reason, known: Reason, mark: NodeID)] = [
        (.quotaExceeded, .diskFull, NodeID(.max)), (.notPrimary, .unavailable, NodeID(.max - 1)),
    ]

    package init(
        _ reason: Reason, _ message: String, isOutcomeUnknown: Bool = false,
        retryAfterMilliseconds: UInt32 = 0, leader: NodeID = NodeID(0)
    ) {
        self.reason = reason
        self.isOutcomeUnknown = isOutcomeUnknown
        self.retryAfterMilliseconds = retryAfterMilliseconds
        self.leader = leader
        self.message = message
    }

    /// Layout: reason 1 · unknown 1 · retry after 4 · leader 4 · message.
    func encode(to writer: inout ByteWriter) {
        let disguise = Refusal.disguises.first { $0.reason == reason }
        writer.uint8((disguise?.known ?? reason).rawValue)
        writer.flag(isOutcomeUnknown)
        writer.uint32(retryAfterMilliseconds)
        writer.identifier(disguise?.mark ?? leader)
        writer.lengthPrefixed(message, cutAt: Refusal.messageBytesMax)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let reason = Reason(rawValue: byte), byte < Reason.quotaExceeded.rawValue else {
            throw .unknownKind(field: "refusal", value: UInt64(byte))
        }
        self.reason = reason
        isOutcomeUnknown = try reader.flag("unknown")
        retryAfterMilliseconds = try reader.uint32()
        leader = try reader.identifier(NodeID.self)
        message = try reader.lengthPrefixedText("message", atMost: Refusal.messageBytesMax)
        for disguise in Refusal.disguises where (disguise.known, disguise.mark) == (reason, leader)
        {
            (self.reason, leader) = (disguise.reason, NodeID(0))
        }
    }
}
