internal import TenonCore

/// The bytes of a file, in pages. Copies share each page until a copy changes the page.
///
/// The pages are mostly equal in the page cache, on the medium, and in the copies that the checks
/// make of a disk. Zeros at the end of a page take no memory, so the unused part of a log is free.
/// Without both savings, a run with segments of 64 MiB would take gigabytes.
struct PagedBytes {
    /// The size of a page. The block size of the log is the same, so a batch fills whole pages.
    static let pageBytes = 4_096
    /// A page of zeros. Debug builds copy and compare whole buffers far faster than single bytes.
    private static let zeros = [UInt8](repeating: 0, count: pageBytes)

    private(set) var count = 0
    /// The pages, each with up to ``pageBytes`` bytes. The missing rest of a page reads as zeros.
    private var pages: [[UInt8]] = []

    var isEmpty: Bool { count == 0 }

    /// All bytes in one array.
    var bytes: [UInt8] { read(0..<count) }

    /// Returns the bytes of `range`, which must lie within the file.
    func read(_ range: Range<Int>) -> [UInt8] {
        precondition(range.upperBound <= count, "\(range) of \(count) B")
        var bytes: [UInt8] = []
        bytes.reserveCapacity(range.count)
        for part in PagedBytes.parts(of: range) {
            let page = pages[part.place]
            let end = max(part.range.lowerBound, min(part.range.upperBound, page.count))
            if part.range.lowerBound < end { bytes += page[part.range.lowerBound..<end] }
            if end < part.range.upperBound {
                bytes += PagedBytes.zeros[end..<part.range.upperBound]
            }
        }
        return bytes
    }

    /// Extends the file with zeros to at least `size` bytes.
    mutating func extend(to size: Int) {
        guard size > count else { return }
        count = size
        let needed = (size + PagedBytes.pageBytes - 1) / PagedBytes.pageBytes
        if needed > pages.count {
            pages += repeatElement([], count: needed - pages.count)
        }
    }

    /// Truncates the file to `size` bytes. A shorter file stays unchanged.
    mutating func truncate(to size: Int) {
        guard size < count else { return }
        count = size
        let needed = (size + PagedBytes.pageBytes - 1) / PagedBytes.pageBytes
        pages.removeSubrange(needed...)
        let rest = size % PagedBytes.pageBytes
        guard rest > 0, let last = pages.last, last.count > rest else { return }
        pages[needed - 1] = Array(last[..<rest])
    }

    /// Writes `bytes` at `offset`. A gap after the old end becomes zeros.
    mutating func write(_ bytes: ArraySlice<UInt8>, at offset: Int) {
        extend(to: offset + bytes.count)
        let shift = bytes.startIndex - offset
        for part in PagedBytes.parts(of: offset..<offset + bytes.count) {
            let start = part.place * PagedBytes.pageBytes + part.range.lowerBound + shift
            replace(part, with: bytes[start..<start + part.range.count])
        }
    }

    /// Copies `range` from another file. Both files then share the whole pages of the range.
    mutating func take(_ range: Range<Int>, from other: PagedBytes) {
        precondition(range.upperBound <= other.count, "\(range) of \(other.count) B")
        extend(to: range.upperBound)
        for part in PagedBytes.parts(of: range) {
            if part.range.count == PagedBytes.pageBytes {
                pages[part.place] = other.pages[part.place]
            } else {
                let start = part.place * PagedBytes.pageBytes
                let bytes = other.read(
                    start + part.range.lowerBound..<start + part.range.upperBound)
                replace(part, with: bytes[...])
            }
        }
    }

    /// Changes the byte at `offset`, which must lie within the file.
    mutating func change(at offset: Int, _ change: (inout UInt8) -> Void) {
        var byte = read(offset..<offset + 1)
        change(&byte[0])
        write(byte[...], at: offset)
    }

    private mutating func replace(_ part: Part, with bytes: ArraySlice<UInt8>) {
        let held = pages[part.place].count
        if part.range.lowerBound == 0, part.range.upperBound >= held {
            let page = Array(bytes)
            let isZero = Bytes(page) == Bytes(sharing: PagedBytes.zeros, in: page.indices)
            return pages[part.place] = isZero ? [] : page
        }
        if held < part.range.upperBound {
            pages[part.place] += PagedBytes.zeros[held..<part.range.upperBound]
        }
        pages[part.place].replaceSubrange(part.range, with: bytes)
    }

    /// A range of bytes within the page at index `place`.
    private struct Part {
        var place: Int
        var range: Range<Int>
    }

    /// Returns the parts of all pages that `range` covers, in order.
    private static func parts(of range: Range<Int>) -> some Sequence<Part> {
        let first = range.lowerBound / pageBytes
        let end = range.isEmpty ? first : (range.upperBound - 1) / pageBytes + 1
        return (first..<end).lazy.map { place in
            let start = place * pageBytes
            return Part(
                place: place,
                range: max(range.lowerBound - start, 0)..<min(range.upperBound - start, pageBytes))
        }
    }
}
