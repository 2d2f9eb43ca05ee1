public import FoundationEssentials
public import NIOCore
public import TenonCore

/// A type whose values can be keys and values of a keyspace: text, bytes, and types of your own.
///
/// ```swift
/// struct AccountID: BytesConvertible {
///     var number: Int
///     var tenonBytes: Bytes { Bytes("account/\(number)") }
/// }
/// ```
public protocol BytesConvertible {
    /// The bytes that Tenon stores. Keys are sorted by these bytes.
    var tenonBytes: Bytes { get }
    /// The keys that have this value as their prefix.
    var prefixRange: ScanRange { get }
}

extension BytesConvertible {
    /// All keys that begin with ``tenonBytes``.
    public var prefixRange: ScanRange {
        let from = tenonBytes
        return ScanRange(from: from, to: from.prefixSuccessor)
    }
}

extension Bytes: BytesConvertible {
    /// These bytes.
    public var tenonBytes: Bytes { self }
}

extension String: BytesConvertible {
    /// The text in UTF-8.
    public var tenonBytes: Bytes { Bytes(Array(utf8)) }
}

extension Substring: BytesConvertible {
    /// The text in UTF-8.
    public var tenonBytes: Bytes { Bytes(Array(utf8)) }
}

extension Array: BytesConvertible where Element == UInt8 {
    /// The elements.
    public var tenonBytes: Bytes { Bytes(self) }
}

extension ArraySlice: BytesConvertible where Element == UInt8 {
    /// A copy of the elements.
    public var tenonBytes: Bytes { Bytes(Array(self)) }
}

extension Data: BytesConvertible {
    /// A copy of the data.
    public var tenonBytes: Bytes { Bytes(Array(self)) }
}

extension ByteBuffer: BytesConvertible {
    /// A copy of the readable bytes.
    public var tenonBytes: Bytes { Bytes(Array(readableBytesView)) }
}
