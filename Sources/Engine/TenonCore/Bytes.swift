import Glibc

/// An immutable sequence of bytes, such as a key or a value.
///
/// Create it from a text, from an array, or as a literal. ``text`` and ``array`` convert it back.
/// Bytes are ordered like the keys of a keyspace: by their unsigned values, then by length.
///
/// A slice shares the buffer of the whole sequence. To keep a small slice of a large buffer for
/// long, copy the slice: `Bytes(slice.array)`.
public struct Bytes: Sendable {
    @usableFromInline package let storage: [UInt8]
    @usableFromInline package let lowerBound: UInt32
    @usableFromInline package let upperBound: UInt32

    /// Creates bytes from an array of less than 4 GiB.
    @inlinable public init(_ array: [UInt8]) {
        precondition(array.count <= UInt32.max, "Bytes of \(array.count) B: over 4 GiB")
        storage = array
        lowerBound = 0
        upperBound = UInt32(truncatingIfNeeded: array.count)
    }

    /// Creates bytes from a text, in UTF-8.
    public init(_ text: some StringProtocol) {
        self.init(Array(text.utf8))
    }

    /// Creates an empty sequence.
    @inlinable public init() {
        self.init([UInt8]())
    }

    /// Creates bytes that share the part `range` of `storage`.
    @inlinable package init(sharing storage: [UInt8], in range: Range<Int>) {
        precondition(
            range.lowerBound >= 0 && range.upperBound <= storage.count
                && range.upperBound <= UInt32.max,
            "Bytes \(range) of a buffer of \(storage.count) B")
        self.storage = storage
        lowerBound = UInt32(truncatingIfNeeded: range.lowerBound)
        upperBound = UInt32(truncatingIfNeeded: range.upperBound)
    }

    /// The number of bytes.
    @inlinable public var count: Int { Int(upperBound) - Int(lowerBound) }

    /// Whether the sequence is empty.
    @inlinable public var isEmpty: Bool { lowerBound == upperBound }

    /// The position of these bytes in ``storage``.
    @inlinable package var range: Range<Int> { Int(lowerBound)..<Int(upperBound) }

    /// The byte at `offset` from the start.
    @inlinable public subscript(offset: Int) -> UInt8 {
        precondition(offset >= 0 && offset < count, "byte \(offset) of \(count)")
        return storage[Int(lowerBound) + offset]
    }

    /// The part at `offsets` from the start. The part shares the buffer of the whole sequence.
    public subscript(offsets: Range<Int>) -> Bytes {
        precondition(
            offsets.lowerBound >= 0 && offsets.upperBound <= count, "bytes \(offsets) of \(count)")
        return Bytes(
            sharing: storage,
            in: Int(lowerBound) + offsets.lowerBound..<Int(lowerBound) + offsets.upperBound)
    }

    /// The bytes as an array.
    ///
    /// - Complexity: O(count), or O(1) if the sequence covers its whole buffer.
    public var array: [UInt8] {
        count == storage.count ? storage : Array(storage[range])
    }

    /// Returns the same bytes in a buffer that contains no other bytes.
    @inlinable package func compacted() -> Bytes {
        count == storage.count ? self : Bytes(array)
    }

    /// The bytes as text, or nil if they are not valid UTF-8.
    public var text: String? {
        unsafe withUnsafeBytes { bytes in
            // The check of the standard library is generic, and slow for short texts.
            if unsafe bytes.allSatisfy({ $0 < 0x80 }) {
                return unsafe String(decoding: bytes, as: UTF8.self)
            }
            return unsafe String(validating: bytes, as: UTF8.self)
        }
    }

    /// Calls `body` with the bytes in memory. The pointer is valid only during the call.
    @inlinable public func withUnsafeBytes<Result, Failure: Error>(
        _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let range = self.range
        // `Array.withUnsafeBytes` rethrows untyped errors. A span keeps the type of the error.
        let span = unsafe storage.span.bytes
        return try unsafe span.withUnsafeBytes { (whole) throws(Failure) -> Result in
            try unsafe body(UnsafeRawBufferPointer(rebasing: whole[range]))
        }
    }

    /// The bytes as a span, which is valid as long as this value exists.
    package var span: RawSpan {
        @_lifetime(borrow self)
        borrowing get {
            unsafe storage.span.bytes.extracting(range)
        }
    }

    /// Whether the sequence begins with `prefix`.
    public func starts(with prefix: Bytes) -> Bool {
        count >= prefix.count && self[0..<prefix.count] == prefix
    }

    /// The exclusive end of the range of all keys with this prefix; nil if all bytes are 0xFF.
    public var prefixSuccessor: Bytes? {
        var end = array
        while let last = end.last {
            if last < UInt8.max {
                end[end.count - 1] = last + 1
                return Bytes(end)
            }
            end.removeLast()
        }
        return nil
    }

    /// The smallest key above this key: the same bytes, followed by a zero byte.
    public var successor: Bytes { Bytes(array + [0]) }
}

extension Bytes: Hashable, Comparable {
    /// Whether both hold the same bytes.
    public static func == (left: Bytes, right: Bytes) -> Bool {
        guard left.count == right.count else { return false }
        return unsafe left.withUnsafeBytes { leftBytes in
            unsafe right.withUnsafeBytes { rightBytes in
                guard left.count > 0 else { return true }
                return unsafe memcmp(
                    leftBytes.baseAddress.unsafelyUnwrapped,
                    rightBytes.baseAddress.unsafelyUnwrapped, leftBytes.count) == 0
            }
        }
    }

    /// Whether `left` comes before `right` in key order.
    public static func < (left: Bytes, right: Bytes) -> Bool {
        unsafe left.withUnsafeBytes { leftBytes in
            unsafe right.withUnsafeBytes { rightBytes in
                unsafe compareBytes(leftBytes, rightBytes) < 0
            }
        }
    }

    /// Feeds the bytes to `hasher`.
    public func hash(into hasher: inout Hasher) {
        unsafe withUnsafeBytes { unsafe hasher.combine(bytes: $0) }
    }
}

extension Bytes: ExpressibleByStringInterpolation, ExpressibleByArrayLiteral {
    /// The UTF-8 form of the literal.
    public init(stringLiteral text: String) { self.init(Array(text.utf8)) }
    /// The bytes of the literal.
    public init(arrayLiteral bytes: UInt8...) { self.init(bytes) }
}

extension Bytes: CustomStringConvertible {
    /// The text in quotes, or hexadecimal digits if the bytes are not valid UTF-8.
    ///
    /// Only for tests and tools: log messages must never contain keys or values.
    public var description: String {
        if let text { return "\"\(text)\"" }
        return "0x" + array.map { hexadecimal(UInt64($0), digits: 2) }.joined()
    }
}

/// Compares two byte strings in key order. The result is negative, zero or positive if `left` is
/// below, equal to or above `right`.
package func compareBytes(
    _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer
) -> Int {
    let shared = min(left.count, right.count)
    if shared > 0 {
        let order = unsafe memcmp(
            left.baseAddress.unsafelyUnwrapped, right.baseAddress.unsafelyUnwrapped, shared)
        if order != 0 { return Int(order) }
    }
    return left.count - right.count
}

/// Formats `value` in lowercase hexadecimal, padded with zeros to `digits`.
package func hexadecimal(_ value: UInt64, digits: Int) -> String {
    let text = String(value, radix: 16)
    return String(repeating: "0", count: max(0, digits - text.utf8.count)) + text
}
