package import TenonCore

/// A step of the search for one instant of keys in several tablets (Rule S16). The answer is a
/// ``CutAnswer``, which has no values.
///
/// A *probe* asks for the version up to which the keys are final. A *check* names such a version in
/// ``since``, and asks whether the keys are still unchanged.
package struct CutRequest: Hashable, Sendable {
    /// Holds the writes of the keys back, from a probe until its check.
    package struct Pause: Hashable, Sendable {
        /// A random number, which all requests of a search share.
        package var search: UInt64
        /// The number of the pause within the search, which a probe and its check share.
        package var number: UInt32
        /// The time after which the pause ends without a check. The leader may choose less.
        package var milliseconds: UInt32

        package init(search: UInt64, number: UInt32, milliseconds: UInt32) {
            self.search = search
            self.number = number
            self.milliseconds = milliseconds
        }
    }

    /// Single keys, at most ``Limits/getManyKeysMax``.
    package var keys: [Bytes]
    /// Ranges, as a normal list of at most ``Limits/transactionRangesMax``.
    package var ranges: [KeyInterval]
    package var staleness = Staleness.none
    /// The version of an earlier read of the keys; nil for a probe.
    package var since: Timestamp?
    /// The version at which the client will read. The tablet reaches it before it answers (Rule S8).
    package var at: Timestamp?
    package var pause: Pause?
    /// The token with which a scan will enter the tablet. The tablet keeps the history at ``at``
    /// until that page (Rule S4).
    package var heldPage: Bytes?
    /// The ``heldPage`` of an earlier attempt, which no scan will use.
    package var releasedPage: Bytes?

    package init(keys: [Bytes] = [], ranges: [KeyInterval] = []) {
        self.keys = keys
        self.ranges = ranges
    }
}

extension CutRequest: WireValue {
    /// Layout: count 4 · keys · ranges · staleness · (flag 1, since 8) · (flag 1, at 8) ·
    /// (flag 1, search 8 · number 4 · milliseconds 4) · (flag 1, held page) ·
    /// (flag 1, released page).
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(keys.count))
        for key in keys { writer.lengthPrefixed(key) }
        ranges.encodeScanned(to: &writer)
        staleness.encode(to: &writer)
        writer.optional(since)
        writer.optional(at)
        writer.flag(pause != nil)
        if let pause {
            writer.uint64(pause.search)
            writer.uint32(pause.number)
            writer.uint32(pause.milliseconds)
        }
        writer.optional(heldPage)
        writer.optional(releasedPage)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keys = []
        for _ in 0..<(try reader.count("keys", itemBytes: 4, atMost: Limits.getManyKeysMax)) {
            keys.append(try reader.key())
        }
        ranges = try reader.ranges(atMost: Limits.transactionRangesMax)
        guard !keys.isEmpty || !ranges.isEmpty else { throw .malformed("a cut without keys") }
        staleness = try Staleness(from: &reader)
        since = try reader.optionalTimestamp()
        at = try reader.optionalTimestamp()
        if try reader.flag("pause") {
            pause = Pause(
                search: try reader.uint64(), number: try reader.uint32(),
                milliseconds: try reader.uint32())
        }
        guard staleness == .none || since == nil && pause == nil else {
            throw .malformed("a stale cut with a check or a pause")
        }
        heldPage = try reader.optionalPage()
        releasedPage = try reader.optionalPage()
        // Only the right to scan may hold the history.
        guard heldPage == nil || !ranges.isEmpty else { throw .malformed("a hold without a range") }
    }
}

/// The answer to a ``CutRequest``.
package struct CutAnswer: Hashable, Sendable {
    /// The version up to which the keys are final, and its age. A probe with a bound for the age
    /// gets the replica's last version, which is final only if the keys are steady.
    package var point: ReadPoint
    /// Whether no open transaction writes the keys. For a check, also whether they are unchanged.
    package var isSteady: Bool
    /// The lowest version that the tablet can read.
    package var floor: Timestamp
    /// Whether the replica knows a leader.
    package var hasLeader = true
    /// The transactions that this replica shares with other tablets. Only a stale probe has them.
    package var partners = CommitPartners(unknownThrough: .zero)

    package init(point: ReadPoint, isSteady: Bool, floor: Timestamp) {
        self.point = point
        self.isSteady = isSteady
        self.floor = floor
    }
}

extension CutAnswer: WireValue {
    /// Layout: read point · steady 1 · floor 8 · leader 1 · partners.
    package func encode(to writer: inout ByteWriter) {
        point.encode(to: &writer)
        writer.flag(isSteady)
        writer.identifier(floor)
        writer.flag(hasLeader)
        partners.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        point = try ReadPoint(from: &reader)
        isSteady = try reader.flag("steady")
        floor = try reader.identifier(Timestamp.self)
        hasLeader = try reader.flag("leader")
        partners = try CommitPartners(from: &reader)
    }
}
