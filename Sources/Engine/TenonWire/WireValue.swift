package import TenonCore

/// A value with a layout in bytes, so that lists of such values need no code of their own.
package protocol WireValue {
    func encode(to writer: inout ByteWriter)
    init(from reader: inout ByteReader) throws(DecodingError)
}

extension WireValue {
    /// Returns the value as bytes.
    package func encoded() -> Bytes {
        var writer = ByteWriter()
        encode(to: &writer)
        return Bytes(writer.take())
    }

    /// Reads a value that fills all of `bytes`.
    package init(decoding bytes: Bytes) throws(DecodingError) {
        var reader = ByteReader(bytes)
        try self.init(from: &reader)
        try reader.finish()
    }
}

extension ByteWriter {
    /// Layout: count 4 · values.
    package mutating func list(_ values: [some WireValue]) {
        uint32(UInt32(values.count))
        for value in values { value.encode(to: &self) }
    }

    /// Layout: flag 1 · value if flagged.
    package mutating func optional(value: (some WireValue)?) {
        flag(value != nil)
        value?.encode(to: &self)
    }

    /// Appends the fields that were added after release 0.1.0, the oldest first.
    ///
    /// Layout: length 4 · fields. An older reader skips the fields that it does not know.
    mutating func laterFields(_ write: (inout ByteWriter) -> Void = { _ in }) {
        var fields = ByteWriter()
        write(&fields)
        lengthPrefixed(fields.take())
    }

    /// Layout: Unix milliseconds 8.
    package mutating func time(_ time: WallTime) { uint64(time.milliseconds) }
}

extension ByteReader {
    /// Reads at most `bound` values with their count.
    package mutating func list<Value: WireValue>(_ field: String, atMost bound: Int)
        throws(DecodingError) -> [Value]
    {
        var values: [Value] = []
        for _ in 0..<(try count(field, itemBytes: 1, atMost: bound)) {
            values.append(try Value(from: &self))
        }
        return values
    }

    /// Reads a flag, and the value that it announces.
    package mutating func optionalValue<Value: WireValue>(_ field: String) throws(DecodingError)
        -> Value?
    {
        try flag(field) ? Value(from: &self) : nil
    }

    /// Returns a reader of the fields that were added after release 0.1.0. It ends early if the
    /// writer has an older release, and has unknown fields at its end if the writer has a newer one.
    @discardableResult
    mutating func laterFields() throws(DecodingError) -> ByteReader {
        ByteReader(try lengthPrefixedBytes("later fields", atMost: Limits.frameBytesMax))
    }

    /// Reads a time up to ``WallTime/never``.
    package mutating func time() throws(DecodingError) -> WallTime {
        let time = WallTime(milliseconds: try uint64())
        guard time <= .never else { throw .malformed("a time after the year 9999") }
        return time
    }

    /// Reads a name of at most ``Limits/nameBytesMax`` bytes.
    package mutating func name() throws(DecodingError) -> String {
        try lengthPrefixedText("name", atMost: Limits.nameBytesMax)
    }

    /// Reads the byte of an enum.
    package mutating func choice<Choice: RawRepresentable<UInt8>>(_ field: String)
        throws(DecodingError) -> Choice
    {
        let byte = try uint8()
        guard let choice = Choice(rawValue: byte) else {
            throw .unknownKind(field: field, value: UInt64(byte))
        }
        return choice
    }
}

/// A list that is a whole document.
package struct WireList<Value: WireValue>: WireValue {
    package var values: [Value]

    package init(_ values: [Value]) { self.values = values }

    package func encode(to writer: inout ByteWriter) { writer.list(values) }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        values = try reader.list("values", atMost: 64 << 10)
    }
}

extension String: WireValue {
    /// The longest text, in bytes. Longer texts are cut.
    private static let wireBytesMax = 1_024

    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(self, cutAt: String.wireBytesMax)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self = try reader.lengthPrefixedText("text", atMost: String.wireBytesMax)
    }
}

extension TabletID: WireValue {
    package func encode(to writer: inout ByteWriter) { writer.identifier(self) }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self = try reader.identifier(TabletID.self)
    }
}

extension Directory.Keyspace: WireValue {}
extension Directory: WireValue {}
