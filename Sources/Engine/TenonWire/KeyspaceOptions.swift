package import TenonCore

/// The settings of a keyspace that were added after release 0.2.0-dev, as tagged fields.
///
/// A reader keeps the fields that it does not know, so a new setting needs no new format. A missing
/// field means the default.
package struct KeyspaceOptions: Hashable, Sendable {
    /// The number of a setting.
    package struct Tag: Hashable, Sendable {
        package let number: UInt8

        package init(_ number: UInt8) { self.number = number }
    }

    private struct Field: Hashable, Sendable {
        let tag: Tag
        let value: Bytes
    }

    /// The settings that an order may change.
    package static let known: [Tag] = [
        .rateMax, .bytesMax, .weight, .splitsByLoad, .restoring, .onlyIn,
    ]

    /// The size of the largest value, in bytes.
    package static let valueBytesMax = 4_096

    /// Sorted by tag.
    private var fields: [Field] = []

    package init() {}

    package var isEmpty: Bool { fields.isEmpty }
    package var tags: [Tag] { fields.map(\.tag) }

    /// The value of a setting. In an order, an empty value restores the default.
    package subscript(tag: Tag) -> Bytes? {
        get { fields.first { $0.tag == tag }?.value }
        set {
            fields.removeAll { $0.tag == tag }
            guard let newValue else { return }
            let place = fields.firstIndex { $0.tag.number > tag.number } ?? fields.count
            fields.insert(Field(tag: tag, value: newValue), at: place)
        }
    }

    /// A setting as a number, where 0 is the empty value. Nil if the value is no number.
    package subscript(number tag: Tag) -> UInt64? {
        get {
            guard let value = self[tag] else { return nil }
            var reader = ByteReader(value)
            return value.isEmpty ? 0 : value.count == 8 ? try? reader.uint64() : nil
        }
        set {
            self[tag] = newValue.map { number in
                var writer = ByteWriter()
                if number > 0 { writer.uint64(number) }
                return Bytes(writer.take())
            }
        }
    }

    /// Returns `old` with the changes of this order.
    package func applied(to old: KeyspaceOptions) -> KeyspaceOptions {
        var new = old
        for field in fields { new[field.tag] = field.value.isEmpty ? nil : field.value }
        return new
    }
}

extension KeyspaceOptions: WireValue {
    /// Layout: count 4 · (tag 1 · length 4 · value)…, in the order of the tags.
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(fields.count))
        for field in fields {
            writer.uint8(field.tag.number)
            writer.lengthPrefixed(field.value)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        for _ in 0..<(try reader.count("options", itemBytes: 5, atMost: 256)) {
            let tag = Tag(try reader.uint8())
            if let last = fields.last, last.tag.number >= tag.number {
                throw .malformed("options of a keyspace that are not in order")
            }
            let value = try reader.lengthPrefixedBytes("option", atMost: Self.valueBytesMax)
            fields.append(Field(tag: tag, value: value.compacted()))
        }
    }

    /// Reads options that a flag has announced, and that therefore cannot be empty.
    init(announcedIn reader: inout ByteReader) throws(DecodingError) {
        try self.init(from: &reader)
        guard !isEmpty else { throw .malformed("announced options of a keyspace are missing") }
    }
}
