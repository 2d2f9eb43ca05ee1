package import TenonCore

/// Assigns a sequence number to each write of the client, and computes the low-water mark (Rule
/// S3). All writes below the mark are closed, so tablets may forget their outcomes.
///
/// A write is closed when its caller has the outcome or has given up. The client never sends a
/// closed write again. If a copy of the write is still on its way, a tablet that knows the mark
/// drops the copy.
///
/// - Invariant: The mark never passes an open write.
package struct SessionAllocator: Sendable {
    /// The largest distance from the mark to the next sequence number. A slow write holds the mark
    /// back while others pass. At this bound, new writes fail as `overloaded`.
    static let windowMax = 1 << 20

    private let client: ClientID
    /// Whether each write is closed, in the order of sequence numbers. The write at `head` is the
    /// first at or above the mark, and earlier elements are unused.
    private var isClosed: [Bool] = []
    private var head = 0
    /// The lowest sequence number that is not closed. If all are closed, this is the next number.
    private(set) var lowWaterMark = SequenceNumber(1)

    package init(client: ClientID) { self.client = client }

    /// The distance from the mark to the next sequence number.
    var windowCount: Int { isClosed.count - head }

    /// Returns the session of a new write, with the next sequence number; nil if the window is
    /// full.
    package mutating func open(firstIssue: Timestamp) -> Session? {
        guard windowCount < SessionAllocator.windowMax else { return nil }
        let sequence = SequenceNumber(lowWaterMark.rawValue + UInt64(windowCount))
        isClosed.append(false)
        return Session(
            client: client, sequence: sequence, firstIssue: firstIssue, lowWaterMark: lowWaterMark)
    }

    /// Closes an open write.
    ///
    /// - Complexity: O(1) amortised.
    package mutating func close(_ sequence: SequenceNumber) {
        precondition(
            sequence >= lowWaterMark && sequence.rawValue - lowWaterMark.rawValue < windowCount,
            "closing \(sequence), the window is \(lowWaterMark) and \(windowCount) more")
        let place = head + Int(sequence.rawValue - lowWaterMark.rawValue)
        precondition(!isClosed[place], "sequence \(sequence) was closed before")
        isClosed[place] = true
        while head < isClosed.count, isClosed[head] {
            head += 1
            lowWaterMark = lowWaterMark.next
        }
        dropJunk()
    }

    private mutating func dropJunk() {
        if head == isClosed.count {
            isClosed.removeAll(keepingCapacity: true)
            head = 0
        } else if head > 4_096, head * 2 > isClosed.count {
            isClosed.removeSubrange(0..<head)
            head = 0
        }
    }
}
