internal import TenonCore

/// Builds the content of a data block.
struct BlockBuilder {
    /// The largest size of an entry's three lengths and its version, in bytes.
    private static let fieldBytesMax = 3 * 5 + 8

    /// The content of the block, complete after ``end()``.
    private(set) var content: [UInt8] = []
    private var restarts: [UInt32] = []
    private var lastKey: [UInt8] = []
    private(set) var entryCount = 0

    var isEmpty: Bool { entryCount == 0 }
    /// Size of the content so far, in bytes.
    var bytes: Int { content.count + 4 * restarts.count + 4 }

    /// Adds an entry, which must come after all entries added before.
    mutating func add(
        _ key: [UInt8], _ version: Timestamp, isTombstone: Bool, _ value: UnsafeRawBufferPointer
    ) {
        let isRestart = entryCount % Block.restartInterval == 0
        if isRestart { restarts.append(UInt32(content.count)) }
        let common = BlockBuilder.commonCount(key.span, lastKey.span)
        let shared = isRestart ? 0 : common
        let rest = Bytes(sharing: key, in: shared..<key.count)
        content.append(addingCapacity: Self.fieldBytesMax + rest.count + value.count) { space in
            unsafe space.withUnsafeMutableBufferPointer { buffer, written in
                var free = unsafe FreeSpace(rest: UnsafeMutableRawBufferPointer(buffer))
                free.append(varint: shared)
                free.append(varint: rest.count)
                free.append(varint: value.count << 1 | (isTombstone ? 1 : 0))
                unsafe withUnsafeBytes(of: version.rawValue.littleEndian) { unsafe free.append($0) }
                unsafe rest.withUnsafeBytes { unsafe free.append($0) }
                unsafe free.append(value)
                written = unsafe buffer.count - free.rest.count
            }
        }
        if common < max(key.count, lastKey.count) { lastKey.copy(from: key) }
        entryCount += 1
    }

    /// Returns the length of the prefix that two keys share.
    private static func commonCount(_ one: Span<UInt8>, _ other: Span<UInt8>) -> Int {
        let limit = min(one.count, other.count)
        var count = 0
        while count + 8 <= limit,
            unsafe one.bytes.unsafeLoadUnaligned(fromByteOffset: count, as: UInt64.self)
                == other.bytes.unsafeLoadUnaligned(fromByteOffset: count, as: UInt64.self)
        {
            count += 8
        }
        while count < limit, one[count] == other[count] { count += 1 }
        return count
    }

    /// Appends the offsets of the restarts.
    mutating func end() {
        var writer = ByteWriter(appendingTo: exchange(&content, with: []))
        for restart in restarts { writer.uint32(restart) }
        writer.uint32(UInt32(restarts.count))
        content = writer.take()
    }

    /// Begins the next block, and reuses the memory of the previous block.
    mutating func beginNext() {
        content.removeAll(keepingCapacity: true)
        restarts.removeAll(keepingCapacity: true)
        entryCount = 0
    }
}

/// The unwritten end of a buffer. Each write checks that it fits.
@safe private struct FreeSpace {
    var rest: UnsafeMutableRawBufferPointer

    @inline(__always)
    mutating func append(varint value: Int) {
        var left = value
        while left >= 0x80 {
            append(byte: UInt8(truncatingIfNeeded: left) | 0x80)
            left >>= 7
        }
        append(byte: UInt8(truncatingIfNeeded: left))
    }

    @inline(__always)
    private mutating func append(byte: UInt8) {
        unsafe withUnsafeBytes(of: byte) { unsafe append($0) }
    }

    @inline(__always)
    mutating func append(_ bytes: UnsafeRawBufferPointer) {
        let (count, free) = unsafe (bytes.count, rest.count)
        precondition(count <= free, "\(count) B for \(free) B of a block")
        unsafe rest.copyMemory(from: bytes)
        unsafe rest = UnsafeMutableRawBufferPointer(rebasing: rest[count...])
    }
}
