package import TenonCore

/// A node's answer to a question about clocks (Rule S2).
package struct ClockAnswer: Hashable, Sendable {
    /// A node's wall clock, carried forward to the time of the answer.
    package struct Sample: Hashable, Sendable {
        package var node: NodeID
        package var time: WallTime
        /// The time since the clock was read, in milliseconds; 0 for the sender's own clock.
        package var ageMilliseconds: UInt32

        package init(node: NodeID, time: WallTime, ageMilliseconds: UInt32) {
            self.node = node
            self.time = time
            self.ageMilliseconds = ageMilliseconds
        }
    }

    /// The sender's agreed clock. See the line in `AgreedClock`.
    package struct Line: Hashable, Sendable {
        package var time: WallTime
        /// Whether the sender's time is stopped, because the clocks have stepped away from the
        /// line.
        package var isStopped: Bool
        /// Whether an operator accepted the line.
        package var isAccepted: Bool

        package init(time: WallTime, isStopped: Bool, isAccepted: Bool) {
            self.time = time
            self.isStopped = isStopped
            self.isAccepted = isAccepted
        }
    }

    /// The sender's time, if it is ahead of the clocks.
    package struct Ahead: Hashable, Sendable {
        /// The latest time that the sender has reached.
        package var floor: WallTime
        /// The sender's `TimeAhead`; nil until two nodes have reached such a time.
        package var running: WallTime?

        package init(floor: WallTime, running: WallTime? = nil) {
            self.floor = floor
            self.running = running
        }
    }

    /// The time of the question, on the monotonic clock of the node that asked.
    package var askedAt: Instant
    /// The sender's own clock, and the clocks that the sender has heard. So a node can learn the
    /// clock of a node that it cannot reach.
    package var samples: [Sample] = []
    /// The sender's agreed clock; nil while unknown.
    package var line: Line?
    /// Nil unless the time is ahead.
    package var ahead: Ahead?

    /// The largest number of ``samples``.
    package static let samplesMax = 64

    package init(askedAt: Instant) { self.askedAt = askedAt }

    /// Layout:
    ///
    ///     asked at 8 · flags 1 (1 line, 2 stopped, 4 accepted, 8 ahead) ·
    ///     line 8 (0 without a line) · if ahead: floor 8, running 8 (0 for none)
    ///     count 4 · samples (node 4 · time 8 · age 4)
    func encode(to writer: inout ByteWriter) {
        writer.uint64(askedAt.nanoseconds)
        var flags: UInt8 = 0
        if let line {
            flags = 1 | (line.isStopped ? 2 : 0) | (line.isAccepted ? 4 : 0)
        }
        writer.uint8(flags | (ahead == nil ? 0 : 8))
        writer.uint64(line?.time.milliseconds ?? 0)
        if let ahead {
            writer.uint64(ahead.floor.milliseconds)
            writer.uint64(ahead.running?.milliseconds ?? 0)
        }
        writer.uint32(UInt32(samples.count))
        for sample in samples {
            writer.identifier(sample.node)
            writer.uint64(sample.time.milliseconds)
            writer.uint32(sample.ageMilliseconds)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        askedAt = Instant(nanoseconds: try reader.uint64())
        let flags = try reader.uint8()
        let time = WallTime(milliseconds: try reader.uint64())
        switch flags & ~8 {
        case 0:
            guard time.milliseconds == 0 else { throw .malformed("a time without a clock") }
        case 1, 3, 5, 7:
            line = Line(time: time, isStopped: flags & 2 != 0, isAccepted: flags & 4 != 0)
        default: throw .malformed("flags of a clock")
        }
        if flags & 8 != 0 {
            let floor = try reader.uint64()
            let running = try reader.uint64()
            ahead = Ahead(
                floor: WallTime(milliseconds: floor),
                running: running == 0 ? nil : WallTime(milliseconds: running))
        }
        let count = try reader.count(
            "clocks", itemBytes: 16, atMost: ClockAnswer.samplesMax)
        for _ in 0..<count {
            let node = try reader.identifier(NodeID.self)
            let time = WallTime(milliseconds: try reader.uint64())
            samples.append(
                Sample(node: node, time: time, ageMilliseconds: try reader.uint32()))
        }
    }
}
