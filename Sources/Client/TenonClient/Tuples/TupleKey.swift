public import TenonCore

/// A key of several parts, such as `TupleKey("entry", account, 17)`.
///
/// Keys have the order of their parts: numbers by their value, and text by its UTF-8. No part can
/// run into the next one. The bytes are FoundationDB's tuple encoding: see <doc:KeysAndTables>.
public struct TupleKey: Hashable, Comparable, Sendable, BytesConvertible {
    /// One part of a key. Parts of different cases have the order of the cases.
    public enum Part: Hashable, Sendable {
        /// No value.
        case null
        /// Any bytes.
        case bytes(Bytes)
        /// A text.
        case text(String)
        /// A key within a key.
        case tuple(TupleKey)
        /// A whole number.
        case integer(Int128)
        /// A floating-point number.
        case double(Double)
        /// A truth value.
        case bool(Bool)
        /// The 128 bits of a UUID.
        case uuid(UInt128)
        /// The end of an appended key: the version of its commit, and a tie-breaker.
        case stamp(Version, UInt32)
    }

    /// The encoded key.
    public let tenonBytes: Bytes

    /// Creates a key from its parts.
    public init(_ parts: any KeyPart...) { self.init(parts: parts.map(\.keyPart)) }

    /// Creates a key from an array of parts.
    public init(parts: [Part]) { self.init(encoded: Bytes(TupleCodec.encode(parts))) }

    /// Restores a key, for example that of an ``Item``.
    ///
    /// - Throws: ``TenonError/Kind/malformedValue`` if the bytes are no tuple.
    public init(bytes: Bytes) throws {
        guard TupleCodec.decode(bytes) != nil else {
            throw TenonError(.malformedValue, .notApplied, "the key is not a tuple")
        }
        self.init(encoded: bytes)
    }

    init(encoded: Bytes) { tenonBytes = encoded }

    /// The parts.
    public var parts: [Part] { TupleCodec.decode(tenonBytes, depthMax: .max) ?? [] }

    /// Returns this key with further parts.
    public func appending(_ parts: any KeyPart...) -> TupleKey {
        TupleKey(encoded: Bytes(tenonBytes.array + TupleCodec.encode(parts.map(\.keyPart))))
    }

    /// This key, and all keys that begin with its parts.
    ///
    /// The bytes of a longer text can begin with those of a shorter one, but then 0xFF follows.
    public var prefixRange: ScanRange {
        ScanRange(from: tenonBytes, to: Bytes(tenonBytes.array + [0xFF]))
    }

    /// Compares two keys like a scan.
    public static func < (left: TupleKey, right: TupleKey) -> Bool {
        left.tenonBytes < right.tenonBytes
    }
}
