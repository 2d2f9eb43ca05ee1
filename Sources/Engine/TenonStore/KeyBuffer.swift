/// Copies into arrays that are reused from entry to entry. The general methods of `Array` cost
/// several times as much as the copy of a short key.
extension [UInt8] {
    /// Keeps the first `kept` bytes, and replaces the rest by `tail`.
    @inline(__always)
    mutating func replaceTail(after kept: Int, with tail: UnsafeRawBufferPointer) {
        precondition(kept >= 0 && kept <= count, "\(kept) of \(count) B")
        if count != kept + tail.count { resize(to: kept + tail.count) }
        unsafe withUnsafeMutableBytes { all in
            unsafe UnsafeMutableRawBufferPointer(rebasing: all[kept...]).copyMemory(from: tail)
        }
    }

    /// Replaces all bytes by a copy of `other`. Unlike an assignment, shares no memory.
    @inline(__always)
    mutating func copy(from other: [UInt8]) {
        unsafe other.withUnsafeBytes { unsafe replaceTail(after: 0, with: $0) }
    }

    /// Appends a part of `other`.
    @inline(__always)
    mutating func append(_ part: Range<Int>, of other: [UInt8]) {
        precondition(
            part.lowerBound >= 0 && part.upperBound <= other.count, "\(part) of \(other.count) B")
        unsafe other.withUnsafeBufferPointer {
            unsafe append(contentsOf: UnsafeBufferPointer(rebasing: $0[part]))
        }
    }

    @inline(never)
    private mutating func resize(to size: Int) {
        if size < count {
            removeLast(count - size)
        } else {
            append(contentsOf: repeatElement(0, count: size - count))
        }
    }
}
