package import TenonCore

/// The state of the scheduled comparison of replicas, as the directory stores it (Rule S5).
package struct ComparisonRecord: Hashable, Sendable {
    /// The result for one tablet.
    package enum Finding: UInt8, Sendable {
        case equal = 1
        case differing = 2
        /// A replica has reported no digest, and no reported digest differs.
        case incomplete = 3
    }

    /// A walk over all tablets, in the order of their numbers.
    package struct Pass: Hashable, Sendable {
        /// The number of visited tablets, and of those with each bad finding.
        package private(set) var tablets: UInt32 = 0
        package private(set) var differing: UInt32 = 0
        package private(set) var incomplete: UInt32 = 0
        /// The last visited tablet.
        package private(set) var position = TabletID(0)
        /// A tablet with the worst finding; 0 if all were equal.
        package private(set) var example = TabletID(0)
        /// The time of the last finding.
        package private(set) var time: WallTime

        package init(at time: WallTime) { self.time = time }

        package mutating func note(_ finding: Finding, of tablet: TabletID, at time: WallTime) {
            (tablets, position, self.time) = (tablets &+ 1, tablet, time)
            if finding != .equal, differing == 0 { example = tablet }
            if finding == .differing { differing &+= 1 }
            if finding == .incomplete { incomplete &+= 1 }
        }
    }

    /// The bounds of ``interval``.
    package static let intervals = TimeSpan.seconds(1)...TimeSpan.days(365)

    /// The pause between two passes; nil if the comparison is turned off.
    package var interval: TimeSpan?
    /// The last finished pass.
    package var last: Pass?
    package var running: Pass?

    package init(interval: TimeSpan? = nil) { self.interval = interval }

    /// The start of the pass after ``last``. A pass with a bad finding is repeated sooner.
    package var nextPassAt: WallTime? {
        guard let interval, let last else { return nil }
        return last.time.later(by: last.example == TabletID(0) ? interval : interval / 7)
    }
}

extension ComparisonRecord.Pass: WireValue {
    /// Layout: tablets 4 · differing 4 · incomplete 4 · position 8 · example 8 · time 8.
    package func encode(to writer: inout ByteWriter) {
        for count in [tablets, differing, incomplete] { writer.uint32(count) }
        for tablet in [position, example] { writer.identifier(tablet) }
        writer.time(time)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        tablets = try reader.uint32()
        differing = try reader.uint32()
        incomplete = try reader.uint32()
        position = try reader.identifier(TabletID.self)
        example = try reader.identifier(TabletID.self)
        time = try reader.time()
    }
}

extension ComparisonRecord: WireValue {
    /// Layout: interval in ns 8 · (flag 1, last pass) · (flag 1, running pass).
    package func encode(to writer: inout ByteWriter) {
        writer.uint64(interval?.nanoseconds ?? 0)
        for pass in [last, running] {
            writer.flag(pass != nil)
            pass?.encode(to: &writer)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let span = TimeSpan(nanoseconds: try reader.uint64())
        guard span <= Self.intervals.upperBound else { throw .malformed("interval of comparisons") }
        interval = span == .zero ? nil : span
        if try reader.flag("last pass") { last = try Pass(from: &reader) }
        if try reader.flag("running pass") { running = try Pass(from: &reader) }
    }
}
