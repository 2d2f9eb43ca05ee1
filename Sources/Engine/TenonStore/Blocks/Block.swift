internal import TenonCore

/// An entry of a data block, with the position of its value instead of a copy.
struct BlockEntry {
    var version: Timestamp
    var isTombstone: Bool
    /// Position of the value in the block.
    var value: Range<Int>
    /// Offset of the next entry.
    var next: Int
}

/// The content of a data block: sorted entries with prefix compression.
///
/// An entry does not store the prefix that its key shares with the previous key. Layout,
/// little-endian:
///
///     for each entry:
///       varint  length of the prefix shared with the previous key (0 at a restart)
///       varint  length of the rest of the key
///       varint  length of the value × 2, plus 1 for a tombstone
///       8       version
///       …       rest of the prefixed key
///       …       value
///     4 × n   offsets of the restarts: entries with a whole key, including the first entry
///     4       n
///
/// A varint has seven bits in each byte, lowest bits first, and at most five bytes. Bit 7 is set in
/// all bytes except the last.
///
/// The initializer checks all structures, so later reads need no error handling.
struct Block: Sendable {
    /// Number of entries from a restart to the next.
    static let restartInterval = 16

    let bytes: [UInt8]
    private let entriesEnd: Int
    private let restartCount: Int

    /// Creates a block without entries, for a cursor that stands nowhere yet.
    init() { (bytes, entriesEnd, restartCount) = ([], 0, 0) }

    /// Reads the content of a data block. The caller has verified the checksum.
    ///
    /// - Throws: `malformed` or `truncated` if an entry exceeds the block, keys are out of order,
    ///   or a restart is wrong.
    /// - Complexity: O(bytes).
    init(_ content: [UInt8]) throws(DecodingError) {
        guard content.count >= 8 else { throw .truncated }
        restartCount = Int(UInt32(littleEndian: content.load(at: content.count - 4)))
        guard restartCount > 0, restartCount <= (content.count - 4) / 4 else {
            throw .malformed("\(restartCount) restarts in \(content.count) B")
        }
        bytes = content
        entriesEnd = content.count - 4 - 4 * restartCount
        try check()
    }

    /// Checks all entries. Each read beyond the cache pays for this check, so the keys are
    /// assembled in a buffer of fixed size. No key is longer than its block.
    private func check() throws(DecodingError) {
        let key = UnsafeMutableRawBufferPointer.allocate(
            byteCount: min(entriesEnd, StoreKey.boundBytesMax), alignment: 1)
        defer { unsafe key.deallocate() }
        var previous = (keyCount: 0, version: Timestamp.newest)
        var offset = 0
        var (restart, restartOffset) = (0, self.restart(0))
        while offset < entriesEnd {
            let isRestart = offset == restartOffset
            if isRestart {
                restart += 1
                restartOffset = restart < restartCount ? self.restart(restart) : entriesEnd
            }
            guard let header = header(at: offset), header.shared <= previous.keyCount,
                !isRestart || header.shared == 0
            else { throw .malformed("entry at \(offset)") }
            guard hasPrefixedKey(header) else { throw .malformed("key at \(offset)") }
            let order = unsafe replaceKey(in: key, count: previous.keyCount, by: header)
            guard order > 0 || (order == 0 && header.version < previous.version)
            else { throw .malformed("entry at \(offset) out of order") }
            previous = (header.keyCount, header.version)
            offset = header.value.upperBound
        }
        guard restart == restartCount, self.restart(0) == 0, offset == entriesEnd else {
            throw .malformed("restarts")
        }
    }

    /// Whether an entry's key has a valid length and a known tag. A shared tag was checked with an
    /// earlier entry.
    private func hasPrefixedKey(_ header: Header) -> Bool {
        guard header.keyCount > 0, header.keyCount <= StoreKey.boundBytesMax else { return false }
        return header.shared > 0 || KeySpaceTag(rawValue: bytes[header.rest.lowerBound]) != nil
    }

    /// Replaces the previous key, the first `count` bytes of `buffer`, by the key of an entry.
    ///
    /// - Returns: the order of both keys, which is positive if the entry's key comes later.
    @inline(__always)
    private func replaceKey(
        in buffer: UnsafeMutableRawBufferPointer, count: Int, by header: Header
    ) -> Int {
        precondition(
            header.shared <= count && header.keyCount <= buffer.count,
            "a key of \(header.keyCount) B that shares \(header.shared) of \(count) B")
        return unsafe bytes.withUnsafeBytes { all in
            let rest = unsafe UnsafeRawBufferPointer(rebasing: all[header.rest])
            let old = unsafe UnsafeRawBufferPointer(rebasing: buffer[header.shared..<count])
            // The first byte behind the shared prefix usually decides.
            let isHigher = unsafe rest.count > 0 && old.count > 0 && rest[0] > old[0]
            let order = isHigher ? 1 : unsafe compareKeyBytes(rest, old)
            unsafe UnsafeMutableRawBufferPointer(rebasing: buffer[header.shared...])
                .copyMemory(from: rest)
            return order
        }
    }

    private func restart(_ index: Int) -> Int {
        Int(UInt32(littleEndian: bytes.load(at: entriesEnd + 4 * index)))
    }

    // MARK: Reading

    /// Whether `offset` is behind the last entry.
    func isEnd(_ offset: Int) -> Bool { offset >= entriesEnd }

    /// Returns the entry at `offset`. Before the call, `key` is the previous entry's key;
    /// afterwards, `key` is the key of this entry.
    @inline(__always)
    func entry(at offset: Int, key: inout [UInt8]) -> BlockEntry {
        guard let header = header(at: offset) else {
            preconditionFailure("an entry at \(offset) of \(entriesEnd) that was checked")
        }
        take(header, into: &key)
        return BlockEntry(header)
    }

    /// The first entry at or after (`key`, `version`); nil if all entries come before. Copies the
    /// entry's key into `found`.
    ///
    /// - Complexity: O(log restarts + restart interval).
    func firstEntry(
        atOrAfter key: [UInt8], _ version: Timestamp, key found: inout [UInt8]
    ) -> BlockEntry? {
        var offset = lastRestart(before: key, version)
        while offset < entriesEnd {
            let entry = entry(at: offset, key: &found)
            if compareEntries(found, entry.version, key, version) >= 0 { return entry }
            offset = entry.next
        }
        return nil
    }

    /// The newest entry of `key` at or below `version`; nil if the block has none.
    ///
    /// The search does not assemble keys. It only tracks `matched`, the length of the prefix that
    /// the previous entry shares with `key`. The previous entry always comes before the result. If
    /// the next entry shares more than `matched` bytes with the previous entry, the next entry
    /// comes before the result too.
    ///
    /// - Complexity: O(log restarts + restart interval).
    func newestEntry(of key: [UInt8], at version: Timestamp) -> BlockEntry? {
        var offset = lastRestart(before: key, version)
        var matched = 0
        while offset < entriesEnd {
            var place = offset
            if let (shared, rest, mark) = lengths(&place), shared > matched {
                offset = place + 8 + rest + mark >> 1
                continue
            }
            guard let header = header(at: offset) else {
                preconditionFailure("an entry at \(offset) of \(entriesEnd) that was checked")
            }
            matched = header.shared + matchCount(header.rest, key, from: header.shared)
            if matched == key.count, matched == header.keyCount {
                if header.version <= version { return BlockEntry(header) }
            } else if matched == key.count || isAbove(header, key, at: matched) {
                return nil
            }
            offset = header.value.upperBound
        }
        return nil
    }

    /// The length of the prefix that `rest` shares with `key` from byte `start` on.
    @inline(__always)
    private func matchCount(_ rest: Range<Int>, _ key: [UInt8], from start: Int) -> Int {
        let (own, other) = (bytes.span.extracting(rest), key.span.extracting(droppingFirst: start))
        var count = 0
        while count < own.count, count < other.count, own[count] == other[count] { count += 1 }
        return count
    }

    /// Whether an entry's key is above `key`. The keys share exactly `matched` bytes, and `key` has
    /// more bytes than that.
    private func isAbove(_ header: Header, _ key: [UInt8], at matched: Int) -> Bool {
        let place = header.rest.lowerBound + matched - header.shared
        return place < header.rest.upperBound && bytes[place] > key[matched]
    }

    /// The last key below `bound`; nil when there is none.
    func lastKey(below bound: [UInt8]) -> [UInt8]? {
        var offset = lastRestart(before: bound, .newest)
        var key: [UInt8] = []
        var last: [UInt8]?
        while offset < entriesEnd {
            let entry = entry(at: offset, key: &key)
            guard compareKeys(key, bound) < 0 else { break }
            last = key
            offset = entry.next
        }
        return last
    }

    /// The offset of the last restart before (`key`, `version`), or of the first restart if there
    /// is none.
    private func lastRestart(before key: [UInt8], _ version: Timestamp) -> Int {
        var low = 0
        var high = restartCount
        while high - low > 1 {
            let middle = (low + high) / 2
            if isRestart(middle, before: key, version) { low = middle } else { high = middle }
        }
        return restart(low)
    }

    /// Whether a restart comes before (`key`, `version`). A restart has its whole key, so the
    /// comparison needs no copy.
    private func isRestart(
        _ index: Int, before key: [UInt8], _ version: Timestamp
    ) -> Bool {
        guard let header = header(at: restart(index)) else {
            preconditionFailure("restart \(index) of \(restartCount) that was checked")
        }
        let order = unsafe bytes.withUnsafeBytes { all in
            unsafe key.withUnsafeBytes { probe in
                unsafe compareKeyBytes(UnsafeRawBufferPointer(rebasing: all[header.rest]), probe)
            }
        }
        return order < 0 || (order == 0 && header.version > version)
    }

    // MARK: Parsing

    /// The fields of an entry, and the positions of its key and value.
    fileprivate struct Header {
        var shared: Int
        var version: Timestamp
        var isTombstone: Bool
        var rest: Range<Int>
        var value: Range<Int>

        /// The length of the whole key, in bytes.
        var keyCount: Int { shared + rest.count }
    }

    /// Reads an entry's fields; nil if the entry exceeds the part of the block that holds entries.
    @inline(__always)
    private func header(at offset: Int) -> Header? {
        var place = offset
        guard let (shared, restCount, valueMark) = lengths(&place) else { return nil }
        let valueCount = valueMark >> 1
        guard place + 8 + restCount + valueCount <= entriesEnd else { return nil }
        let version = UInt64(littleEndian: bytes.load(at: place))
        let rest = place + 8..<place + 8 + restCount
        return Header(
            shared: shared, version: Timestamp(version),
            isTombstone: valueMark & 1 == 1,
            rest: rest, value: rest.upperBound..<rest.upperBound + valueCount)
    }

    /// Reads the three varints at the start of an entry. For keys below 128 B and values below
    /// 8 KiB, they lie in one word. The restarts follow the entries, so this word exists.
    @inline(__always)
    private func lengths(_ place: inout Int) -> (shared: Int, rest: Int, valueMark: Int)? {
        let word = Int(UInt32(littleEndian: bytes.load(at: place)))
        let isLong = word & 0x80_0000 != 0
        if word & (isLong ? 0x8000_8080 : 0x8080) == 0 {
            place += isLong ? 4 : 3
            let high = isLong ? word >> 24 : 0
            return (word & 0x7F, word >> 8 & 0x7F, high << 7 | word >> 16 & 0x7F)
        }
        guard let shared = varint(&place), let rest = varint(&place), let mark = varint(&place)
        else { return nil }
        return (shared, rest, mark)
    }

    /// Replaces the previous key by the key of this entry.
    @inline(__always)
    private func take(_ header: Header, into key: inout [UInt8]) {
        unsafe bytes.withUnsafeBytes {
            unsafe key.replaceTail(
                after: header.shared, with: UnsafeRawBufferPointer(rebasing: $0[header.rest]))
        }
    }

    /// Reads a varint; nil if the varint is incomplete. The value has at most 35 bits, so the sum
    /// of a few values cannot overflow.
    @inline(__always)
    private func varint(_ place: inout Int) -> Int? {
        var value = 0
        var shift = 0
        while shift < 35, place < entriesEnd {
            let byte = bytes[place]
            place += 1
            value |= Int(byte & 0x7F) &<< shift
            if byte < 0x80 { return value }
            shift += 7
        }
        return nil
    }
}

extension [UInt8] {
    /// Reads a number at `offset`, which need not be aligned.
    @inline(__always)
    fileprivate func load<Number: FixedWidthInteger & BitwiseCopyable>(at offset: Int) -> Number {
        precondition(offset >= 0 && offset + MemoryLayout<Number>.size <= count)
        return unsafe withUnsafeBytes {
            unsafe $0.loadUnaligned(fromByteOffset: offset, as: Number.self)
        }
    }
}

extension BlockEntry {
    fileprivate init(_ header: Block.Header) {
        version = header.version
        isTombstone = header.isTombstone
        value = header.value
        next = header.value.upperBound
    }
}
