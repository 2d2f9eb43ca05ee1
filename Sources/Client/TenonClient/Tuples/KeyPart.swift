public import FoundationEssentials
public import TenonCore
import TenonText

/// A type whose values can be parts of a ``TupleKey``.
///
/// An enum or a struct with a raw value only needs to declare the conformance.
public protocol KeyPart: Sendable {
    /// The value as a part of a key.
    var keyPart: TupleKey.Part { get }
}

extension KeyPart where Self: FixedWidthInteger {
    /// The number. All types of integers have the same encoding.
    public var keyPart: TupleKey.Part { .integer(Int128(self)) }
}

extension KeyPart where Self: RawRepresentable, RawValue: KeyPart {
    /// The raw value.
    public var keyPart: TupleKey.Part { rawValue.keyPart }
}

extension Int: KeyPart {}
extension Int8: KeyPart {}
extension Int16: KeyPart {}
extension Int32: KeyPart {}
extension Int64: KeyPart {}
extension UInt: KeyPart {}
extension UInt8: KeyPart {}
extension UInt16: KeyPart {}
extension UInt32: KeyPart {}
extension UInt64: KeyPart {}

extension String: KeyPart {
    /// The text, which is not normalised.
    public var keyPart: TupleKey.Part { .text(self) }
}

extension Bytes: KeyPart {
    /// The bytes.
    public var keyPart: TupleKey.Part { .bytes(self) }
}

extension Bool: KeyPart {
    /// The truth value.
    public var keyPart: TupleKey.Part { .bool(self) }
}

extension Double: KeyPart {
    /// The number.
    public var keyPart: TupleKey.Part { .double(self) }
}

extension UUID: KeyPart {
    /// The 128 bits.
    public var keyPart: TupleKey.Part { .uuid(bits) }
}

extension Date: KeyPart {
    /// The milliseconds since 1970, as an integer.
    public var keyPart: TupleKey.Part { .integer(Int128(unixMilliseconds)) }
}

extension Optional: KeyPart where Wrapped: KeyPart {
    /// The wrapped value, or ``TupleKey/Part/null``.
    public var keyPart: TupleKey.Part { self?.keyPart ?? .null }
}

extension TupleKey: KeyPart {
    /// The key as a single part of another key.
    public var keyPart: Part { .tuple(self) }
}

extension TupleKey.Part: KeyPart {
    /// This part.
    public var keyPart: TupleKey.Part { self }
}
