/// The payload of an entry of kind `commands`: the commands that a leader proposes together (Rule
/// S6).
///
/// Layout:
///
///     cluster version 2 · reserved 2 · command count 4 · base timestamp 8 · (length 4 · command)…
///
/// Command i, counted from 0, has the version base + i.
package struct CommandBatch: Sendable {
    package let clusterVersion: ClusterVersion
    package let count: Int
    package let base: Timestamp
    private let payload: [UInt8]

    static let headerBytes = 16

    /// Reads the header. ``commandReaders()`` reads the commands.
    package init(payload: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(payload)
        clusterVersion = try reader.identifier(ClusterVersion.self)
        guard try reader.uint16() == 0 else { throw .malformed("reserved bytes of an entry") }
        count = try reader.count("commands", itemBytes: 6, atMost: Limits.entryCommandsMax)
        base = try reader.identifier(Timestamp.self)
        guard base.rawValue < Limits.numberBound else {
            throw .malformed("version \(base) of an entry")
        }
        self.payload = payload
    }

    /// Returns the first and the last version of a payload; nil if the header is unreadable.
    package static func stamps(
        of payload: [UInt8]
    ) -> (base: Timestamp, last: Timestamp)? {
        guard payload.count >= headerBytes else { return nil }
        do throws(DecodingError) {
            var reader = ByteReader(payload, in: 4..<headerBytes)
            let count = try reader.uint32()
            let base = try reader.uint64()
            let (last, overflow) = base.addingReportingOverflow(UInt64(max(1, count) - 1))
            return overflow ? nil : (Timestamp(base), Timestamp(last))
        } catch {
            preconditionFailure("twelve bytes cannot be read: \(error)")
        }
    }

    /// The version of the last command, or the base if the batch is empty.
    package var last: Timestamp { base.advanced(by: UInt64(max(0, count - 1))) }

    /// Returns an iterator over the encoded commands.
    package func commandReaders() -> Commands {
        Commands(
            reader: ByteReader(payload, in: CommandBatch.headerBytes..<payload.count),
            remaining: count)
    }

    /// An iterator over the encoded commands of a batch.
    package struct Commands: Sendable {
        private var reader: ByteReader
        private var remaining: Int

        init(reader: ByteReader, remaining: Int) {
            self.reader = reader
            self.remaining = remaining
        }

        /// Returns the bytes of the next command; nil after the last command.
        package mutating func next() throws(DecodingError) -> Bytes? {
            guard remaining > 0 else {
                try reader.finish()
                return nil
            }
            remaining -= 1
            return try reader.lengthPrefixedBytes("command", atMost: Limits.frameBytesMax)
        }

        /// Returns the next command if it is plain, and stays before it. The offsets refer to the
        /// payload.
        package func peekPlain() -> PlainWrite? {
            guard remaining > 0,
                let range = reader.bytes.span.field(at: reader.offset, before: reader.end)
            else { return nil }
            return PlainWrite(reader.bytes, in: range)
        }

        /// Passes the command that ``peekPlain()`` has returned.
        package mutating func pass(_ write: PlainWrite) {
            remaining -= 1
            switch write.form {
            case .put(_, let last), .transaction(let last): reader.offset = last.upperBound
            }
        }
    }
}

/// Builds the payload of an entry from the commands of one turn.
package struct CommandBatchBuilder: Sendable {
    /// Empty until the first command, because the log keeps the whole allocation of a payload.
    private var writer = ByteWriter()
    package private(set) var count = 0
    /// The cluster version that the entry will name.
    package var clusterVersion: ClusterVersion

    package init(clusterVersion: ClusterVersion = .first) {
        self.clusterVersion = clusterVersion
    }

    package var isEmpty: Bool { count == 0 }
    package var byteCount: Int { max(CommandBatch.headerBytes, writer.count) }

    /// Whether the entry has space for another command of `bytes`. An empty entry accepts any
    /// command.
    package func accepts(bytes: Int) -> Bool {
        count == 0
            || (count < Limits.entryCommandsMax && byteCount + bytes + 4 <= Limits.entryBytesMax)
    }

    /// Appends an encoded command unchanged. Its number in the batch is the previous ``count``.
    package mutating func append(_ command: Bytes) {
        precondition(accepts(bytes: command.count), "an entry of \(count) commands is closed")
        if isEmpty {
            writer.reserve(CommandBatch.headerBytes + 4 + command.count)
            writer.zeros(CommandBatch.headerBytes)
        }
        writer.lengthPrefixed(command)
        count += 1
    }

    /// Makes space for `count` first commands, which have `bytes` together.
    package mutating func expect(_ count: Int, bytes: Int) {
        if isEmpty { writer.reserve(CommandBatch.headerBytes + 4 * count + bytes) }
    }

    /// Appends a leader's steps as commands without a session. The caller bounds their number.
    package mutating func append(steps: [CommitStep]) {
        let commitBytes = 39
        writer.reserve(CommandBatch.headerBytes + steps.count * commitBytes)
        for step in steps {
            if isEmpty { writer.zeros(CommandBatch.headerBytes) }
            let start = writer.count
            writer.uint32(0)
            writer.uint8(step.kind.rawValue)
            writer.uint8(0)
            step.encodeBody(to: &writer)
            writer.patch(uint32: UInt32(writer.count - start - 4), at: start)
            count += 1
        }
        precondition(
            count <= Limits.entryCommandsMax && byteCount <= Limits.entryBytesMax,
            "an entry of \(count) steps and \(byteCount) B")
    }

    /// Removes and returns the payload. The commands get consecutive versions from `base` on.
    package mutating func finish(base: Timestamp) -> [UInt8] {
        if isEmpty { writer.zeros(CommandBatch.headerBytes) }
        writer.patch(uint32: UInt32(clusterVersion.rawValue), at: 0)
        writer.patch(uint32: UInt32(count), at: 4)
        writer.patch(uint64: base.rawValue, at: 8)
        count = 0
        return writer.take()
    }
}
