internal import Glibc
public import TenonCore

/// The key space of a key. Both spaces share the tables, and all system keys sort before all user
/// keys.
@usableFromInline
package enum KeySpaceTag: UInt8, Sendable, Hashable, CaseIterable {
    /// Records of the state machine: the sessions (Rules S3 and F).
    case system = 0
    /// Keys that clients write.
    case user = 1
}

/// A key in a tablet's store: a key space, and the bytes of the key.
///
/// The memtable and the table files use the *prefixed* form of a key: the tag byte of the space,
/// then the bytes. This type saves callers the allocation of the prefixed form. Keys are ordered by
/// space, then by bytes.
@usableFromInline
package struct StoreKey: Hashable, Comparable, Sendable, CustomStringConvertible {
    @usableFromInline package var space: KeySpaceTag
    @usableFromInline package var bytes: Bytes

    @inlinable package init(_ space: KeySpaceTag, _ bytes: Bytes) {
        self.space = space
        self.bytes = bytes
    }

    /// Returns a key in the user space.
    @inlinable package static func user(_ bytes: Bytes) -> StoreKey { StoreKey(.user, bytes) }
    /// Returns a key in the system space.
    @inlinable package static func system(_ bytes: Bytes) -> StoreKey { StoreKey(.system, bytes) }

    @usableFromInline package static func < (left: StoreKey, right: StoreKey) -> Bool {
        guard left.space == right.space else { return left.space.rawValue < right.space.rawValue }
        return left.bytes < right.bytes
    }

    @usableFromInline package var description: String { "\(space)/\(bytes)" }

    /// Maximum length of a prefixed key, in bytes.
    static let prefixedBytesMax = 1 + Limits.keyBytesMax
    /// Maximum length of the end of a range, in bytes. The successor of a key is a byte longer than
    /// the key.
    static let boundBytesMax = prefixedBytesMax + 1

    /// The prefixed form of the key.
    ///
    /// - Complexity: One allocation and a copy.
    var prefixed: [UInt8] {
        var array: [UInt8] = []
        array.reserveCapacity(1 + bytes.count)
        array.append(space.rawValue)
        unsafe bytes.withUnsafeBytes { unsafe array.append(contentsOf: $0) }
        return array
    }

    /// Writes the prefixed form into `buffer`, and reuses its memory.
    func copyPrefixed(to buffer: inout [UInt8]) {
        if buffer.isEmpty { buffer.append(space.rawValue) } else { buffer[0] = space.rawValue }
        unsafe bytes.withUnsafeBytes { unsafe buffer.replaceTail(after: 1, with: $0) }
    }

    /// Creates the key whose prefixed form is `array`. Traps if the first byte is not a known tag.
    /// Readers of table files therefore check keys with ``isPrefixedKey(_:)``.
    init(prefixed array: [UInt8]) {
        guard let tag = array.first, let space = KeySpaceTag(rawValue: tag) else {
            preconditionFailure("a prefixed key of \(array.count) B without a known space tag")
        }
        self.space = space
        bytes = Bytes(sharing: array, in: 1..<array.count)
    }

    /// Whether `array` is the prefixed form of a key or of the end of a range.
    static func isPrefixedKey(_ key: Span<UInt8>) -> Bool {
        !key.isEmpty && KeySpaceTag(rawValue: key[0]) != nil && key.count <= boundBytesMax
    }
}

/// Does the same as `compareBytes`, without a call into another module. A get compares about
/// twenty keys.
@inline(__always)
func compareKeyBytes(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int {
    if let one = left.baseAddress, let other = right.baseAddress {
        let order = unsafe memcmp(one, other, min(left.count, right.count))
        if order != 0 { return Int(order) }
    }
    return left.count - right.count
}

/// Compares two prefixed keys. The result is negative if `left` comes first, and 0 if both are
/// equal.
@inline(__always)
func compareKeys(_ left: [UInt8], _ right: [UInt8]) -> Int {
    unsafe left.withUnsafeBytes { leftBytes in
        unsafe right.withUnsafeBytes { rightBytes in
            unsafe compareKeyBytes(leftBytes, rightBytes)
        }
    }
}

/// Compares two entries: by key, then by version, newest first.
@inline(__always)
func compareEntries(
    _ leftKey: [UInt8], _ leftVersion: Timestamp, _ rightKey: [UInt8], _ rightVersion: Timestamp
) -> Int {
    let order = compareKeys(leftKey, rightKey)
    if order != 0 { return order }
    if leftVersion == rightVersion { return 0 }
    return leftVersion > rightVersion ? -1 : 1
}
