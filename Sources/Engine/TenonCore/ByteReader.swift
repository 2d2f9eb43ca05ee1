/// The reason why bytes cannot be decoded. The caller discards the whole message.
@usableFromInline
package enum DecodingError: Error, Equatable, Sendable {
    /// A field reaches past the end of the bytes.
    case truncated
    /// Bytes follow the last field.
    case trailingBytes(Int)
    /// A length exceeds the bound of its field.
    case tooLong(field: String, count: Int, bound: Int)
    /// A number has no meaning in its field.
    case unknownKind(field: String, value: UInt64)
    /// A field's content breaks a rule of the format.
    case malformed(String)
}

/// Reads little-endian fields from bytes, and checks each field against the end before the read.
///
/// Decoders use this type instead of raw memory loads. The exceptions are ``Digest`` and the hot
/// paths of the store.
@usableFromInline
package struct ByteReader: Sendable {
    // The small readers are inlinable, because a call costs more than the read.
    @usableFromInline let bytes: [UInt8]
    @usableFromInline var offset: Int
    @usableFromInline let end: Int

    @inlinable package init(_ bytes: [UInt8]) {
        self.bytes = bytes
        offset = 0
        end = bytes.count
    }

    @inlinable package init(_ bytes: Bytes) {
        self.bytes = bytes.storage
        offset = bytes.range.lowerBound
        end = bytes.range.upperBound
    }

    @inlinable package init(_ bytes: [UInt8], in range: Range<Int>) {
        precondition(
            range.lowerBound >= 0 && range.upperBound <= bytes.count,
            "reading \(range) of \(bytes.count) B")
        self.bytes = bytes
        offset = range.lowerBound
        end = range.upperBound
    }

    /// The number of unread bytes.
    @inlinable package var remaining: Int { end - offset }
    /// The offset of the next byte in the underlying buffer.
    @inlinable package var position: Int { offset }
    @inlinable package var isAtEnd: Bool { offset == end }

    @inlinable
    package mutating func integer<Integer: FixedWidthInteger & BitwiseCopyable>(
        _ type: Integer.Type
    ) throws(DecodingError) -> Integer {
        let width = MemoryLayout<Integer>.size
        guard end - offset >= width else { throw .truncated }
        let start = offset
        offset += width
        return unsafe Integer(
            littleEndian: bytes.withUnsafeBytes {
                unsafe $0.loadUnaligned(fromByteOffset: start, as: Integer.self)
            })
    }

    @inlinable
    package mutating func uint8() throws(DecodingError) -> UInt8 {
        guard offset < end else { throw .truncated }
        offset += 1
        return bytes[offset - 1]
    }
    @inlinable
    package mutating func uint16() throws(DecodingError) -> UInt16 { try integer(UInt16.self) }
    @inlinable
    package mutating func uint32() throws(DecodingError) -> UInt32 { try integer(UInt32.self) }
    @inlinable
    package mutating func uint64() throws(DecodingError) -> UInt64 { try integer(UInt64.self) }

    /// Reads a byte that must be 0 or 1.
    @inlinable package mutating func flag(_ field: String) throws(DecodingError) -> Bool {
        let byte = try uint8()
        guard byte <= 1 else { throw .unknownKind(field: field, value: UInt64(byte)) }
        return byte == 1
    }

    /// Inlinable, because a generic call from another module looks up metadata for each field.
    @inlinable
    package mutating func identifier<Identifier: NumericIdentifier>(
        _ type: Identifier.Type
    ) throws(DecodingError) -> Identifier where Identifier.RawValue: BitwiseCopyable {
        Identifier(try integer(Identifier.RawValue.self))
    }

    @inlinable package mutating func identifier<Identifier: RandomIdentifier>(
        _ type: Identifier.Type
    ) throws(DecodingError) -> Identifier {
        let high = try uint64()
        return Identifier(high: high, low: try uint64())
    }

    /// Returns the next `count` bytes, which share the underlying buffer.
    @inlinable @inline(__always)
    package mutating func bytes(_ count: Int) throws(DecodingError) -> Bytes {
        guard count >= 0, end - offset >= count else { throw .truncated }
        offset += count
        return Bytes(sharing: bytes, in: offset - count..<offset)
    }

    /// Reads a 32-bit length and that many bytes. Throws if the length exceeds `bound` or the
    /// unread bytes.
    @inlinable @inline(__always)
    package mutating func lengthPrefixedBytes(
        _ field: String, atMost bound: Int
    ) throws(DecodingError) -> Bytes {
        let count = Int(try uint32())
        guard count <= bound else { throw .tooLong(field: field, count: count, bound: bound) }
        return try bytes(count)
    }

    /// Skips a 32-bit length and that many bytes. Returns the place of these bytes in the buffer.
    @inlinable @inline(__always)
    package mutating func field(atMost bound: Int) throws(DecodingError) -> Range<Int> {
        let count = Int(try uint32())
        guard count <= bound else { throw .tooLong(field: "field", count: count, bound: bound) }
        try skip(count)
        return offset - count..<offset
    }

    /// Reads a 32-bit length and that many bytes of UTF-8.
    package mutating func lengthPrefixedText(
        _ field: String, atMost bound: Int
    ) throws(DecodingError) -> String {
        guard let text = try lengthPrefixedBytes(field, atMost: bound).text else {
            throw .malformed("\(field) is not UTF-8")
        }
        return text
    }

    /// Reads a 32-bit count of items that take at least `minimumBytes` each. Throws if the unread
    /// bytes cannot hold so many items, so the caller can safely reserve memory for them.
    package mutating func count(
        _ field: String, itemBytes minimumBytes: Int, atMost bound: Int = .max
    ) throws(DecodingError) -> Int {
        let count = Int(try uint32())
        guard count <= bound else { throw .tooLong(field: field, count: count, bound: bound) }
        guard count <= remaining / max(1, minimumBytes) else { throw .truncated }
        return count
    }

    @inlinable package mutating func skip(_ count: Int) throws(DecodingError) {
        guard count >= 0, end - offset >= count else { throw .truncated }
        offset += count
    }

    /// Returns all unread bytes.
    @inlinable package mutating func rest() -> Bytes {
        defer { offset = end }
        return Bytes(sharing: bytes, in: offset..<end)
    }

    /// Throws if unread bytes remain.
    @inlinable package func finish() throws(DecodingError) {
        guard offset == end else { throw .trailingBytes(end - offset) }
    }
}

extension Span<UInt8> {
    /// Returns the place of the bytes behind the 32-bit length at `offset`; nil if they pass `end`.
    /// Unlike a ``ByteReader``, a span counts no reference.
    @inline(__always)
    func field(at offset: Int, before end: Int) -> Range<Int>? {
        let first = offset + 4
        guard first <= end else { return nil }
        let length = unsafe bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: UInt32.self)
        let last = first + Int(UInt32(littleEndian: length))
        return last <= end ? first..<last : nil
    }
}
