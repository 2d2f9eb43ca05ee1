internal import CTenon

/// A CRC-32C checksum (Castagnoli), which detects accidental damage of blocks, batches and frames.
///
/// Source: RFC 3720, appendix B.4.
///
/// - Complexity: O(n). A processor with a CRC-32C instruction handles 8 bytes per instruction.
@usableFromInline package struct CRC32C: Hashable, Sendable {
    package let rawValue: UInt32
    package init(rawValue: UInt32) { self.rawValue = rawValue }

    package init(_ bytes: [UInt8]) { self.init(bytes, in: 0..<bytes.count) }

    package init(_ bytes: [UInt8], in range: Range<Int>) {
        self.init(bytes, in: range, continuing: CRC32C(rawValue: 0))
    }

    /// Continues `previous`: the checksum covers the earlier bytes, followed by `bytes`.
    package init(_ bytes: [UInt8], continuing previous: CRC32C) {
        self.init(bytes, in: 0..<bytes.count, continuing: previous)
    }

    /// Continues `previous`: the checksum covers the earlier bytes, followed by a part of `bytes`.
    package init(_ bytes: [UInt8], in range: Range<Int>, continuing previous: CRC32C) {
        precondition(
            range.lowerBound >= 0 && range.upperBound <= bytes.count,
            "checksum of \(range) of \(bytes.count) B")
        rawValue = unsafe bytes.withUnsafeBytes {
            guard let start = $0.baseAddress else { return previous.rawValue }
            return unsafe ctenon_crc32c(previous.rawValue, start + range.lowerBound, range.count)
        }
    }

    package init(_ bytes: Bytes) { self.init(bytes.storage, in: bytes.range) }
}

/// A 64-bit digest of a chain of byte strings. Two replicas that combined the same strings in the
/// same order have equal digests. The digest detects defects, not attacks.
///
/// Each 8-byte word is mixed in by a 64×64-bit multiplication, whose halves are combined by XOR.
/// The length of a string follows its bytes, so that ("ab","c") and ("a","bc") differ. The result
/// is the same on every machine.
package struct Digest: Hashable, Sendable, CustomStringConvertible {
    package private(set) var value: UInt64

    package init(value: UInt64 = 0x7465_6E6F_6E5F_3031) { self.value = value }

    package mutating func combine(_ word: UInt64) {
        let product = (value ^ word ^ 0x9E37_79B9_7F4A_7C15)
            .multipliedFullWidth(by: 0xA076_1D64_78BD_642F)
        value = (product.high ^ product.low) &+ (word &* 0xE703_7ED1_A0B4_28DB)
    }

    package mutating func combine(_ bytes: Bytes) { combine(bytes.storage, in: bytes.range) }
    package mutating func combine(_ bytes: [UInt8]) { combine(bytes, in: 0..<bytes.count) }

    private mutating func combine(_ bytes: [UInt8], in range: Range<Int>) {
        unsafe bytes.withUnsafeBytes { whole in
            let piece = unsafe UnsafeRawBufferPointer(rebasing: whole[range])
            var offset = 0
            while offset + 8 <= piece.count {
                let word = unsafe piece.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                combine(UInt64(littleEndian: word))
                offset += 8
            }
            var last: UInt64 = 0
            while offset < piece.count {
                last = (last << 8) | UInt64(unsafe piece[offset])
                offset += 1
            }
            combine(last)
        }
        combine(UInt64(range.count))
    }

    package var description: String { hexadecimal(value, digits: 16) }
}
