/// Appends little-endian fields to a buffer, in the format that ``ByteReader`` reads.
@usableFromInline
package struct ByteWriter: Sendable {
    /// The bytes written so far.
    @usableFromInline package private(set) var bytes: [UInt8]

    package init(capacity: Int = 0) {
        bytes = []
        if capacity > 0 { bytes.reserveCapacity(capacity) }
    }

    /// Creates a writer that appends to `bytes`.
    package init(appendingTo bytes: consuming [UInt8]) { self.bytes = bytes }

    @inlinable package var count: Int { bytes.count }
    @inlinable package var isEmpty: Bool { bytes.isEmpty }

    /// The smallest allocation. A smaller buffer would move several times for the first fields.
    private static let firstCapacity = 96

    /// Makes space for `count` bytes in all.
    package mutating func reserve(_ count: Int) { bytes.reserveCapacity(count) }

    /// Appends `count` bytes, all of which `fill` must write. This takes half the instructions of
    /// `Array.append(contentsOf:)`.
    @inline(__always)
    private mutating func append(count: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) {
        if bytes.isEmpty { bytes.reserveCapacity(max(count, Self.firstCapacity)) }
        bytes.append(addingCapacity: count) { space in
            unsafe space.withUnsafeMutableBufferPointer { buffer, written in
                unsafe fill(UnsafeMutableRawBufferPointer(buffer))
                written = count
            }
        }
    }

    package mutating func integer<Integer: FixedWidthInteger & BitwiseCopyable>(_ value: Integer) {
        unsafe append(count: MemoryLayout<Integer>.size) {
            unsafe $0.storeBytes(of: value.littleEndian, as: Integer.self)
        }
    }

    @usableFromInline package mutating func uint8(_ value: UInt8) { bytes.append(value) }
    @usableFromInline package mutating func uint16(_ value: UInt16) { integer(value) }
    @usableFromInline package mutating func uint32(_ value: UInt32) { integer(value) }
    @usableFromInline package mutating func uint64(_ value: UInt64) { integer(value) }
    package mutating func flag(_ value: Bool) { bytes.append(value ? 1 : 0) }

    /// Inlinable, because a generic call from another module looks up metadata for each field.
    @inlinable
    package mutating func identifier<Identifier: NumericIdentifier>(_ value: Identifier)
    where Identifier.RawValue: BitwiseCopyable {
        unsigned(UInt64(value.rawValue), width: MemoryLayout<Identifier.RawValue>.size)
    }

    /// Appends the lowest 1, 2, 4 or 8 bytes of `value`.
    @inlinable @inline(__always)
    mutating func unsigned(_ value: UInt64, width: Int) {
        switch width {
        case 8: uint64(value)
        case 4: uint32(UInt32(truncatingIfNeeded: value))
        case 2: uint16(UInt16(truncatingIfNeeded: value))
        case 1: uint8(UInt8(truncatingIfNeeded: value))
        default: preconditionFailure("a number of \(width) B")
        }
    }

    @inlinable package mutating func identifier<Identifier: RandomIdentifier>(_ value: Identifier) {
        uint64(value.high)
        uint64(value.low)
    }

    package mutating func raw(_ value: Bytes) {
        guard !value.isEmpty else { return }
        unsafe value.withUnsafeBytes { source in
            unsafe append(count: source.count) { unsafe $0.copyMemory(from: source) }
        }
    }
    package mutating func raw(_ value: [UInt8]) { raw(Bytes(value)) }

    /// Appends a 32-bit length and bytes that lie in foreign memory.
    mutating func lengthPrefixed(_ source: UnsafeRawBufferPointer) {
        uint32(UInt32(source.count))
        guard !(unsafe source.isEmpty) else { return }
        unsafe append(count: source.count) { unsafe $0.copyMemory(from: source) }
    }

    package mutating func zeros(_ count: Int) {
        bytes.append(contentsOf: repeatElement(0, count: count))
    }

    /// Appends a 32-bit length and the bytes.
    package mutating func lengthPrefixed(_ value: Bytes) {
        uint32(UInt32(value.count))
        raw(value)
    }
    package mutating func lengthPrefixed(_ value: [UInt8]) {
        uint32(UInt32(value.count))
        raw(value)
    }
    package mutating func lengthPrefixed(_ text: String) {
        uint32(UInt32(text.utf8.count))
        bytes.append(contentsOf: text.utf8)
    }

    /// Appends a 32-bit length and at most `bound` bytes of the text, cut between two Unicode
    /// scalars. Use this only for text that people read. Names and keys must be checked instead of
    /// cut.
    package mutating func lengthPrefixed(_ text: String, cutAt bound: Int) {
        guard text.utf8.count > bound else { return lengthPrefixed(text) }
        var end = text.utf8.index(text.startIndex, offsetBy: bound)
        while end.samePosition(in: text.unicodeScalars) == nil {
            end = text.utf8.index(before: end)
        }
        lengthPrefixed(Array(text.utf8[..<end]))
    }

    /// Overwrites four bytes at `offset`, for example a length or a checksum that is known only
    /// after the following bytes are written.
    package mutating func patch(uint32 value: UInt32, at offset: Int) {
        patch(value, at: offset)
    }
    package mutating func patch(uint64 value: UInt64, at offset: Int) {
        patch(value, at: offset)
    }

    private mutating func patch<Integer: FixedWidthInteger & BitwiseCopyable>(
        _ value: Integer, at offset: Int
    ) {
        let width = MemoryLayout<Integer>.size
        precondition(
            offset >= 0 && offset + width <= bytes.count,
            "patch at \(offset) of \(bytes.count) B")
        unsafe bytes.withUnsafeMutableBytes {
            unsafe $0.storeBytes(of: value.littleEndian, toByteOffset: offset, as: Integer.self)
        }
    }

    /// Overwrites existing bytes from `offset` on.
    package mutating func replace(from offset: Int, with replacement: [UInt8]) {
        precondition(
            offset >= 0 && offset + replacement.count <= bytes.count,
            "replacing \(replacement.count) B at \(offset) of \(bytes.count) B")
        bytes.replaceSubrange(offset..<offset + replacement.count, with: replacement)
    }

    /// Removes all bytes after the first `count`.
    package mutating func truncate(to count: Int) {
        precondition(count <= bytes.count, "\(count) B of \(bytes.count)")
        bytes.removeSubrange(count...)
    }

    /// Removes all bytes and keeps the allocated memory.
    package mutating func removeAll() { bytes.removeAll(keepingCapacity: true) }

    /// Returns the buffer and continues with an empty buffer.
    package mutating func take() -> [UInt8] {
        let taken = bytes
        bytes = []
        return taken
    }
}
