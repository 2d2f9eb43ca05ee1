package import TenonCore

/// The result of the last run of `tenon verify`, as the directory stores it.
package struct VerificationRecord: Hashable, Sendable {
    /// The number of compared tablets.
    package var tablets: UInt32
    /// The number of tablets with a replica that differed, was damaged, or did not answer.
    package var failed: UInt32
    /// The end of the run. The directory sets this time.
    package var ranAt = WallTime(milliseconds: 0)

    package init(tablets: UInt32, failed: UInt32) {
        self.tablets = tablets
        self.failed = failed
    }

    /// The verb of the record's event in the audit log.
    package static let auditVerb = "verify result"

    /// The detail of the record's event in the audit log.
    package var auditDetail: String { "\(tablets) tablets compared, \(failed) not verified" }
}

extension VerificationRecord: WireValue {
    /// Layout: tablets 4 · failed 4 · ran at 8.
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(tablets)
        writer.uint32(failed)
        writer.time(ranAt)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(tablets: try reader.uint32(), failed: try reader.uint32())
        ranAt = try reader.time()
    }
}
