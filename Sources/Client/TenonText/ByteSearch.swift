/// Finds the next byte that ends a run of plain text, eight bytes at a time.
///
/// Source: Bit Twiddling Hacks, "Determine if a word has a byte less than n".
package struct ByteSearch: Sendable {
    private static var ones: UInt64 { 0x0101_0101_0101_0101 }

    /// The bytes that a string of JSON escapes. Source: RFC 8259, section 7.
    static var jsonEscapes: ByteSearch {
        ByteSearch(for: UInt8(ascii: "\""), UInt8(ascii: "\\"), orBelow: 0x20)
    }

    private let first: UInt8
    private let second: UInt8
    private let bound: UInt8

    /// Creates a search for two bytes, and for all bytes below `bound`, which is at most 128.
    package init(for first: UInt8, _ second: UInt8, orBelow bound: UInt8 = 0) {
        precondition(bound <= 0x80, "a search for bytes below \(bound), which is over 128")
        (self.first, self.second, self.bound) = (first, second, bound)
    }

    /// Returns the index of the first such byte from `start` on; the end if there is none.
    package func index(in bytes: ArraySlice<UInt8>, from start: Int) -> Int {
        let base = bytes.startIndex
        return unsafe base + bytes.withUnsafeBytes { unsafe index(in: $0, from: start - base) }
    }

    /// Appends `bytes` to `output`. `escape` appends the replacement of each byte that is found.
    package func copy(
        _ bytes: UnsafeRawBufferPointer, to output: inout [UInt8],
        escape: (UInt8, inout [UInt8]) -> Void
    ) {
        var start = 0
        while start < bytes.count {
            let end = unsafe index(in: bytes, from: start)
            unsafe output.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[start..<end]))
            if end < bytes.count { escape(unsafe bytes[end], &output) }
            start = end + 1
        }
    }

    private func index(in bytes: UnsafeRawBufferPointer, from start: Int) -> Int {
        precondition(start >= 0 && start <= bytes.count, "byte \(start) of \(bytes.count)")
        var offset = start
        while offset + 8 <= bytes.count {
            let word = unsafe bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            let marks =
                Self.marks(in: word ^ (Self.ones &* UInt64(first)), below: 1)
                | Self.marks(in: word ^ (Self.ones &* UInt64(second)), below: 1)
                | Self.marks(in: word, below: bound)
            guard marks == 0 else { break }
            offset += 8
        }
        while offset < bytes.count {
            let byte = unsafe bytes[offset]
            if byte == first || byte == second || byte < bound { break }
            offset += 1
        }
        return offset
    }

    /// Returns zero unless a byte of `word` is below `bound`.
    private static func marks(in word: UInt64, below bound: UInt8) -> UInt64 {
        (word &- ones &* UInt64(bound)) & ~word & (ones << 7)
    }
}
