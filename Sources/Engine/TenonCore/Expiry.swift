/// The end of a value's lifetime, as a tablet has recorded it (Rule S12).
package struct Expiry: Hashable, Sendable {
    /// The time from which the tablet may delete the value.
    package var due: Timestamp
    /// The version of the command that recorded the expiry, and the number of the command's write.
    /// Both together identify the record.
    package var recordedAt: Timestamp
    package var place: UInt16
    package var key: Bytes
    /// The version of the value that expires. A newer value of the key stays.
    package var version: Timestamp

    /// The largest number of expiries in one command.
    package static let countMax = 1_024

    package init(
        due: Timestamp, recordedAt: Timestamp, place: UInt16, key: Bytes, version: Timestamp
    ) {
        self.due = due
        self.recordedAt = recordedAt
        self.place = place
        self.key = key
        self.version = version
    }

    /// Layout: due 8 · recorded at 8 · place 2 · key · version 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(due)
        writer.identifier(recordedAt)
        writer.uint16(place)
        writer.lengthPrefixed(key)
        writer.identifier(version)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        due = try reader.identifier(Timestamp.self)
        recordedAt = try reader.identifier(Timestamp.self)
        place = try reader.uint16()
        key = try reader.key()
        version = try reader.identifier(Timestamp.self)
    }
}

extension ByteReader {
    /// Reads the lifetime of a value, in milliseconds.
    package mutating func lifetime() throws(DecodingError) -> TimeSpan {
        let milliseconds = try uint64()
        guard (1...UInt64(Limits.lifetimeMax.wholeMilliseconds)).contains(milliseconds) else {
            throw .malformed("a lifetime of \(milliseconds) ms")
        }
        return .milliseconds(Int(milliseconds))
    }
}
