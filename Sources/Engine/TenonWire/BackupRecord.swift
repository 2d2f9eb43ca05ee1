package import TenonCore

/// The directory's record of a backup. It holds the history that the agent still has to copy, and
/// keeps a second agent out (Rule B1).
package struct BackupRecord: Hashable, Sendable {
    /// The largest number of records in the directory.
    package static let keptMax = 8
    /// The longest time for which a record holds history. Otherwise, a dead agent would fill the
    /// disks of the cluster.
    package static let holdMax = TimeSpan.seconds(3_600)
    /// The number of intervals by which a backup may be behind: its recovery point objective. The
    /// alert `TenonBackupOld` has the same number.
    package static let intervalsBehindMax = 5
    /// The number of intervals without an order after which an agent counts as gone. The rest of
    /// the objective is for the first round of the next agent.
    private static let silentIntervalsMax = 3

    package var name: String
    /// The host of the agent and its target. An agent with the same text is its successor.
    package var agent: String
    /// A random number of the agent's process.
    package var run: UInt64
    /// The time between two rounds.
    package var interval: TimeSpan
    /// The oldest version after which the agent still needs changes.
    package var heldFrom = Timestamp.zero
    /// The version up to which the backup has all keyspaces; zero before the first full backup.
    package var completeThrough = Timestamp.zero
    /// The time of the agent's last order. The directory sets this time.
    package var reportedAt = WallTime(milliseconds: 0)
    /// The agent's last check of its files; nil if it has reported none. Released programs read
    /// lists of records, so the checks have their own places in the layouts.
    package var check: BackupCheck?

    package init(name: String, agent: String, run: UInt64, interval: TimeSpan) {
        self.name = name
        self.agent = agent
        self.run = run
        self.interval = interval
    }

    /// Whether the record still holds history at `time`.
    package func holds(at time: WallTime) -> Bool {
        heldFrom >= Timestamp(time).earlier(by: BackupRecord.holdMax)
    }

    /// Whether the agent still has to copy changes before `version`, and the cluster keeps them.
    package func holds(_ version: Timestamp, at time: WallTime) -> Bool {
        holds(at: time) && heldFrom < version
    }

    /// The time from which another agent may take over, unless this one reports again.
    package var silentFrom: WallTime { reportedAt.later(by: beat * Self.silentIntervalsMax) }

    /// The recovery point objective: the age that the last complete round may have.
    package var objective: TimeSpan { beat * Self.intervalsBehindMax }

    /// Even the shortest rounds can take a second.
    private var beat: TimeSpan { max(interval, .seconds(1)) }
}

/// The result of an agent's check of its files (Rule B5).
package struct BackupCheck: Hashable, Sendable, WireValue {
    /// The version of the round after which the agent has looked for missing files.
    package var version: Timestamp
    /// A file that is damaged or missing, for people; nil if the agent knows none.
    package var damage: String?

    package init(at version: Timestamp, damage: String?) {
        self.version = version
        self.damage = damage
    }

    /// Layout: version 8 · (flag 1, damage).
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(version)
        writer.flag(damage != nil)
        damage?.encode(to: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        version = try reader.identifier(Timestamp.self)
        damage = try reader.flag("damage") ? String(from: &reader) : nil
    }
}

extension [BackupRecord] {
    /// Whether the checks need a place, which they get only from cluster version 7 on.
    package var hasChecks: Bool { contains { $0.check != nil } }

    /// Layout: (flag 1, check) for each record.
    package func encodeChecks(to writer: inout ByteWriter) {
        for record in self {
            writer.flag(record.check != nil)
            record.check?.encode(to: &writer)
        }
    }

    package mutating func readChecks(from reader: inout ByteReader) throws(DecodingError) {
        for place in indices {
            if try reader.flag("check") { self[place].check = try BackupCheck(from: &reader) }
        }
    }
}

extension BackupRecord: WireValue {
    /// The longest interval.
    package static let intervalMax = TimeSpan.days(31)

    /// Layout: name · agent · run 8 · interval in nanoseconds 8 · held from 8 · complete through 8
    /// · reported at 8.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(name)
        agent.encode(to: &writer)
        writer.uint64(run)
        writer.uint64(interval.nanoseconds)
        writer.identifier(heldFrom)
        writer.identifier(completeThrough)
        writer.time(reportedAt)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            name: try reader.name(), agent: try String(from: &reader), run: try reader.uint64(),
            interval: TimeSpan(nanoseconds: try reader.uint64()))
        guard interval <= BackupRecord.intervalMax else { throw .malformed("interval of a backup") }
        heldFrom = try reader.identifier(Timestamp.self)
        completeThrough = try reader.identifier(Timestamp.self)
        reportedAt = try reader.time()
    }
}

/// A change of a ``BackupRecord``. Each order may be repeated.
package enum BackupOrder: Hashable, Sendable {
    /// Creates the record, or takes it over from an earlier agent.
    case begin(BackupRecord)
    /// Replaces the record, unless another agent has taken it over.
    case progress(BackupRecord)
    /// Deletes the record with this name.
    case end(String)
}

extension BackupOrder: WireValue {
    /// Layout: kind 1 · record or name · the check, in the kinds 4 and 5.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .begin(let record):
            writer.uint8(record.check == nil ? 1 : 4)
            record.encode(to: &writer)
            record.check?.encode(to: &writer)
        case .progress(let record):
            writer.uint8(record.check == nil ? 2 : 5)
            record.encode(to: &writer)
            record.check?.encode(to: &writer)
        case .end(let name):
            writer.uint8(3)
            writer.lengthPrefixed(name)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.uint8() {
        case 1: self = .begin(try BackupRecord(from: &reader))
        case 2: self = .progress(try BackupRecord(from: &reader))
        case 3: self = .end(try reader.name())
        case let kind where kind == 4 || kind == 5:
            var record = try BackupRecord(from: &reader)
            record.check = try BackupCheck(from: &reader)
            self = kind == 4 ? .begin(record) : .progress(record)
        case let kind: throw .unknownKind(field: "backup order", value: UInt64(kind))
        }
    }
}

/// The moment from which a keyspace no longer belongs into a restore.
package struct KeyspaceDrop: Hashable, Sendable, WireValue {
    package var keyspace: KeyspaceID
    /// The version of tablet 1 at the order to drop the keyspace.
    package var version: Timestamp

    package init(of keyspace: KeyspaceID, at version: Timestamp) {
        self.keyspace = keyspace
        self.version = version
    }

    /// Layout: keyspace 4 · version 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(keyspace)
        writer.identifier(version)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            of: try reader.identifier(KeyspaceID.self), at: try reader.identifier(Timestamp.self))
    }
}

extension BackupPage: WireValue {}
