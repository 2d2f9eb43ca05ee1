package import TenonCore

/// The progress that a node has missed lately (Rule R8).
///
/// The figures come from the node's own monotonic clock, so no distance and no bad link changes
/// them. Only a node with ``isRemarkable`` figures sends them to its peers, once in each ``period``.
package struct Vitals: Hashable, Sendable {
    /// The time between two reports.
    package static let period = TimeSpan.seconds(1)
    /// The wait for a write of the log from which a disk is in doubt.
    static let logWaitMin = TimeSpan.seconds(1)
    /// The lost time that no comparison needs to know, in percent.
    private static let lostPercentMin = 3

    /// The time for which the oldest unfinished write of the log has waited.
    package var logWait: TimeSpan
    /// The share of the last seconds in which the node had work, but did not run, in percent.
    package var lostPercent: Int
    /// The share that the node has lost in nearly each of these seconds. A single pause leaves it 0.
    package var lastingPercent: Int
    /// The number of recent pauses that were long enough for an election.
    package var freezes: Int

    package init(
        logWait: TimeSpan = .zero, lostPercent: Int = 0, lastingPercent: Int = 0, freezes: Int = 0
    ) {
        self.logWait = logWait
        self.lostPercent = lostPercent
        self.lastingPercent = lastingPercent
        self.freezes = freezes
    }

    /// Whether the peers need these figures. They take a node without a report for well.
    package var isRemarkable: Bool {
        logWait >= Self.logWaitMin || lostPercent >= Self.lostPercentMin || freezes > 0
    }

    /// Layout: wait of the log in milliseconds 4 · lost 1 · lasting 1 · freezes 1.
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(clamping: logWait.wholeMilliseconds))
        for figure in [lostPercent, lastingPercent, freezes] {
            writer.uint8(UInt8(clamping: figure))
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        logWait = .milliseconds(Int(try reader.uint32()))
        lostPercent = Int(try reader.uint8())
        lastingPercent = Int(try reader.uint8())
        freezes = Int(try reader.uint8())
    }
}
