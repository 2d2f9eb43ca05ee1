package import TenonCore

/// The result of the last run of a drill on this cluster. The directory stores one for each drill.
package struct DrillRecord: Hashable, Sendable {
    /// The largest number of records in the directory.
    package static let keptMax = 64

    package var name: String
    /// The largest loss that the drill rehearses.
    package var level: FailureLevel
    package var hasPassed: Bool
    /// The longest time without an acknowledged write.
    package var gap: TimeSpan
    /// The number of acknowledged writes that were lost.
    package var lost: UInt64
    /// The end of the run. The directory sets both times.
    package var ranAt = WallTime(milliseconds: 0)
    /// The end of the last run that has passed; 0 if there was none.
    package var passedAt = WallTime(milliseconds: 0)

    package init(name: String, level: FailureLevel, hasPassed: Bool, gap: TimeSpan, lost: UInt64) {
        self.name = name
        self.level = level
        self.hasPassed = hasPassed
        self.gap = gap
        self.lost = lost
    }

    /// The verb of the record's event in the audit log.
    package static let auditVerb = "drill run"

    /// The detail of the record's event in the audit log.
    package var auditDetail: String { "\(name) has \(hasPassed ? "passed" : "failed")" }
}

extension DrillRecord: WireValue {
    /// Layout: name · level 1 · passed 1 · gap in nanoseconds 8 · lost 8 · ran at 8 · passed at 8.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(name)
        writer.uint8(level.rawValue)
        writer.flag(hasPassed)
        writer.uint64(gap.nanoseconds)
        writer.uint64(lost)
        writer.time(ranAt)
        writer.time(passedAt)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            name: try reader.name(), level: try reader.choice("level"),
            hasPassed: try reader.flag("passed"), gap: TimeSpan(nanoseconds: try reader.uint64()),
            lost: try reader.uint64())
        ranAt = try reader.time()
        passedAt = try reader.time()
    }
}
