package import TenonCore

/// The state of a standby's data, as its follower reports it (Rule B9).
package struct StandbyProgress: Hashable, Sendable {
    /// The wishes of operators. The follower's reports do not change them.
    package struct Wishes: Hashable, Sendable {
        /// The version of the primary up to which the follower goes, whatever its delay is.
        package var until: Timestamp?
        /// The time from which a comparison must begin; zero for none.
        package var comparison = Timestamp.zero
        /// The time from which a copy of all differences must begin; zero for none.
        package var copy = Timestamp.zero

        package init() {}
    }

    /// The result of a comparison with the primary's values at one version.
    package struct Comparison: Hashable, Sendable {
        package var beganAt: Timestamp
        /// The version of the primary.
        package var version: Timestamp
        package var records: UInt64 = 0
        /// The keys whose values or TTLs differ.
        package var differences: UInt64 = 0
        /// The first keyspace with a difference; empty for none.
        package var keyspace = ""

        package init(of version: Timestamp, beganAt: Timestamp) {
            self.version = version
            self.beganAt = beganAt
        }
    }

    /// The time without a report after which another follower takes over.
    package static let silenceMax = TimeSpan.seconds(10)

    /// Rises with each change, so that a late report replaces no newer one.
    package var sequence: UInt64 = 0
    /// The host of the follower.
    package var host = ""
    /// The location of the primary's backup.
    package var location = ""
    package var delay = TimeSpan.zero
    /// The version of the primary whose state the standby shows.
    package var through = Timestamp.zero
    /// The version up to which the follower may have written changes; ``through`` between rounds.
    package var target = Timestamp.zero
    /// The version of the standby that has this state; zero until the first copy ends.
    package var readAt = Timestamp.zero
    /// The epoch of the standby at the last copy. A recovery may have lost what the follower wrote.
    package var epoch = Epoch(0)
    /// The start of the last copy of all differences.
    package var copiedAt = Timestamp.zero
    /// Whether such a copy has begun, and has not ended.
    package var isCopying = false
    /// The version of the newest round in the backup.
    package var newest = Timestamp.zero
    /// The ``Wishes/until`` for which the follower has nothing left to do.
    package var reached: Timestamp?
    /// The reason why the follower does not advance, with its remedy; empty for none.
    package var problem = ""
    package var comparison: Comparison?
    /// The version of the standby that a running comparison reads.
    package var comparedAt: Timestamp?
    package var wishes = Wishes()
    /// The time of the last report. The directory sets it.
    package var reportedAt = WallTime(milliseconds: 0)

    package init() {}

    /// Whether the standby must compare all values with the backup, instead of applying changes.
    package func needsCopy(in epoch: Epoch) -> Bool {
        isCopying || epoch != self.epoch || wishes.copy > copiedAt
    }

    /// Returns the version for readers; zero for none. After a recovery, the tablets may lack writes
    /// below ``readAt``.
    package func mark(in epoch: Epoch) -> Timestamp { epoch == self.epoch ? readAt : .zero }

    /// Whether the newest values are those of the primary at ``through``.
    package func isWhole(in epoch: Epoch) -> Bool {
        readAt > .zero && through == target && !isCopying && epoch == self.epoch
    }

    /// Returns the age of the state that the standby shows; nil before the first copy.
    package func lag(at time: WallTime) -> TimeSpan? {
        guard readAt > .zero else { return nil }
        return .milliseconds(
            Int(time.milliseconds - min(time, through.wallTime).milliseconds))
    }

    /// Whether no follower has reported lately.
    package func isSilent(at time: WallTime) -> Bool {
        time >= reportedAt.later(by: Self.silenceMax)
    }

    /// The version whose history the tablets keep. It moves in steps of eight seconds, because each
    /// move visits all tablets.
    package var heldFrom: Timestamp? {
        readAt > .zero ? Timestamp(min(readAt, comparedAt ?? readAt).rawValue & (.max << 29)) : nil
    }
}

extension Timestamp {
    /// The counter of a *mark*: a version at which a standby has whole rounds. So a node knows the
    /// marks of running scans without a list.
    private static var markCounter: UInt64 { 0xFFFD }

    package var isMark: Bool { rawValue & 0xFFFF == Self.markCounter }

    /// The lowest mark above this version.
    package var nextMark: Timestamp {
        Timestamp(advanced(by: 3).wallTime).advanced(by: Self.markCounter)
    }
}

extension TraceContext {
    /// The bits of a follower's run.
    package static let runMask: UInt32 = (1 << 22) - 1
    private static let replayFlag: UInt32 = 1 << 30

    /// Returns the context of a follower's requests. Its writes get versions above `mark`.
    package static func replay(run: UInt32, above mark: Timestamp) -> TraceContext {
        TraceContext(span: mark.rawValue, flags: restore.flags | replayFlag | (run & runMask) << 8)
    }

    package var isReplay: Bool { flags & Self.replayFlag != 0 }

    /// The arguments of ``replay(run:above:)``.
    package var replayed: (run: UInt32, mark: Timestamp) {
        (flags >> 8 & Self.runMask, Timestamp(span))
    }
}

extension StandbyProgress.Wishes: WireValue {
    /// Layout: (flag 1, until 8) · comparison 8 · copy 8.
    package func encode(to writer: inout ByteWriter) {
        writer.optional(until)
        writer.identifier(comparison)
        writer.identifier(copy)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        until = try reader.optionalTimestamp()
        comparison = try reader.version()
        copy = try reader.version()
    }
}

extension StandbyProgress.Comparison: WireValue {
    /// Layout: began at 8 · version 8 · records 8 · differences 8 · keyspace.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(beganAt)
        writer.identifier(version)
        writer.uint64(records)
        writer.uint64(differences)
        writer.lengthPrefixed(keyspace)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        beganAt = try reader.version()
        version = try reader.version()
        records = try reader.uint64()
        differences = try reader.uint64()
        keyspace = try reader.name()
    }
}

extension StandbyProgress: WireValue {
    /// Layout: sequence 8 · host · location · (flag 1, delay 8) · through 8 · target 8 · read at 8 ·
    /// copied at 8 · newest 8 · epoch 8 · copying 1 · (flag 1, reached 8) · problem ·
    /// (flag 1, comparison) · (flag 1, compared at 8) · wishes · reported at 8 · later fields.
    package func encode(to writer: inout ByteWriter) {
        writer.uint64(sequence)
        host.encode(to: &writer)
        location.encode(to: &writer)
        writer.optional(lifetime: delay > .zero ? delay : nil)
        for version in [through, target, readAt, copiedAt, newest] { writer.identifier(version) }
        writer.identifier(epoch)
        writer.flag(isCopying)
        writer.optional(reached)
        problem.encode(to: &writer)
        writer.optional(value: comparison)
        writer.optional(comparedAt)
        wishes.encode(to: &writer)
        writer.time(reportedAt)
        writer.laterFields()
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        sequence = try reader.version().rawValue
        host = try String(from: &reader)
        location = try String(from: &reader)
        delay = try reader.flag("delay") ? reader.lifetime() : .zero
        through = try reader.version()
        target = try reader.version()
        readAt = try reader.version()
        copiedAt = try reader.version()
        newest = try reader.version()
        epoch = try reader.identifier(Epoch.self)
        isCopying = try reader.flag("copying")
        reached = try reader.optionalTimestamp()
        problem = try String(from: &reader)
        comparison = try reader.optionalValue("comparison")
        comparedAt = try reader.optionalTimestamp()
        wishes = try Wishes(from: &reader)
        reportedAt = try reader.time()
        try reader.laterFields()
    }
}
