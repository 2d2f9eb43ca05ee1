internal import TenonCore

/// The entries of a memtable, in the order in which they were written. Entries are never moved
/// or removed, and only their links change (``VersionChains``).
///
/// Layout of an entry at its offset in the arena, in host byte order because entries never leave
/// the process:
///
///      0  8  version
///      8  4  length of the key (bits 0-23); in an anchor, the entries linked to it (bits 24-31)
///     12  4  length of the value (bits 0-30), tombstone (bit 31)
///     16  4  link: the offset of an entry of the same chain
///     20  …  prefixed key
///         …  value
///
/// No entry has offset 0.
struct EntryArena: ~Copyable {
    private static let keyCountOffset = 8
    private static let valueOffset = 12
    private static let linkOffset = 16
    private static let keyOffset = 20

    private var arena: Arena

    init() {
        arena = Arena(capacity: 64 << 10)
        // Offset 0 means that there is no entry.
        _ = arena.allocate(EntryArena.keyOffset)
    }

    /// Memory in use, in bytes.
    var bytes: Int { arena.count }

    /// Appends a value, or a tombstone if `value` is nil. Returns the offset of the entry.
    mutating func append(_ key: StoreKey, _ value: Bytes?, at version: Timestamp) -> Int {
        let keyCount = 1 + key.bytes.count
        let valueCount = value?.count ?? 0
        let entry = arena.allocate(unwritten: EntryArena.keyOffset + keyCount + valueCount)
        arena.write(uint64: version.rawValue, at: entry)
        arena.write(uint32: UInt32(keyCount), at: entry + EntryArena.keyCountOffset)
        arena.write(
            uint32: UInt32(valueCount) | (value?.count == nil ? 1 << 31 : 0),
            at: entry + EntryArena.valueOffset)
        setLink(of: entry, to: entry)
        arena.write(byte: key.space.rawValue, at: entry + EntryArena.keyOffset)
        arena.write(key.bytes, at: entry + EntryArena.keyOffset + 1)
        if let value { arena.write(value, at: entry + EntryArena.keyOffset + keyCount) }
        return entry
    }

    // MARK: Chains

    /// The entry to which `entry` links. A new entry links to itself.
    func link(of entry: Int) -> Int { Int(arena.uint32(at: entry + EntryArena.linkOffset)) }

    mutating func setLink(of entry: Int, to other: Int) {
        arena.write(uint32: UInt32(other), at: entry + EntryArena.linkOffset)
    }

    /// Counts another entry in the chain of `anchor`. Returns false if the chain is closed, or has
    /// `lengthMax` entries already.
    mutating func countLink(to anchor: Int, below lengthMax: Int) -> Bool {
        let word = arena.uint32(at: anchor + EntryArena.keyCountOffset)
        guard Int(word >> 24) + 1 < lengthMax else { return false }
        arena.write(uint32: word + 1 << 24, at: anchor + EntryArena.keyCountOffset)
        return true
    }

    /// Lets the chain of `anchor` take no further entry.
    mutating func closeChain(of anchor: Int) {
        let word = arena.uint32(at: anchor + EntryArena.keyCountOffset)
        arena.write(uint32: word | 0xFF00_0000, at: anchor + EntryArena.keyCountOffset)
    }

    // MARK: Reading

    /// Begins to load the fields of an entry, and the start of its key, into the processor's cache.
    func prefetch(_ entry: Int) { arena.prefetch(at: entry) }

    /// The same for the first 190 bytes, which contain a short value.
    func prefetchWithValue(_ entry: Int) {
        prefetch(entry)
        arena.prefetch(at: min(entry + 127, arena.count))
    }

    func hasKey(_ entry: Int, _ wanted: StoreKey) -> Bool {
        let own = unsafe key(of: entry)
        guard unsafe own[0] == wanted.space.rawValue else { return false }
        return unsafe wanted.bytes.withUnsafeBytes {
            unsafe compareKeyBytes(UnsafeRawBufferPointer(rebasing: own[1...]), $0) == 0
        }
    }

    func version(of entry: Int) -> Timestamp { Timestamp(arena.uint64(at: entry)) }

    func isTombstone(_ entry: Int) -> Bool {
        arena.uint32(at: entry + EntryArena.valueOffset) >> 31 == 1
    }

    func valueCount(of entry: Int) -> Int {
        Int(arena.uint32(at: entry + EntryArena.valueOffset) & 0x7FFF_FFFF)
    }

    /// The entry's value. The pointer is valid until the next ``append(_:_:at:)``.
    func value(of entry: Int) -> UnsafeRawBufferPointer {
        let start = keyRange(of: entry).upperBound
        return unsafe arena.pointer(to: start..<start + valueCount(of: entry))
    }

    /// The entry's prefixed key. The pointer is valid until the next ``append(_:_:at:)``.
    func key(of entry: Int) -> UnsafeRawBufferPointer {
        unsafe arena.pointer(to: keyRange(of: entry))
    }

    private func keyRange(of entry: Int) -> Range<Int> {
        let start = entry + EntryArena.keyOffset
        return start..<start + Int(arena.uint32(at: entry + EntryArena.keyCountOffset) & 0xFF_FFFF)
    }

    // MARK: Order

    /// The key and version of an entry as a search target, valid until the next
    /// ``append(_:_:at:)``.
    func probe(_ entry: Int) -> EntryProbe {
        unsafe EntryProbe(key(of: entry), version(of: entry))
    }

    /// Whether the entry comes before `probe`. The first `skip` bytes of both keys are known to be
    /// equal.
    @inline(__always)
    func isBefore(_ entry: Int, _ probe: EntryProbe, skip: Int) -> Bool {
        let order = unsafe compareKeyBytes(
            UnsafeRawBufferPointer(rebasing: key(of: entry)[skip...]),
            UnsafeRawBufferPointer(rebasing: probe.key[skip...]))
        return order < 0 || (order == 0 && version(of: entry) > probe.version)
    }

    /// Returns the length of the prefix that two entries' keys share.
    func sharedCount(_ one: Int, _ other: Int) -> Int {
        let (left, right) = unsafe (key(of: one), key(of: other))
        let limit = min(left.count, right.count)
        var shared = 0
        while shared < limit, unsafe left[shared] == right[shared] { shared += 1 }
        return shared
    }
}

/// The target of a search: a prefixed key and a version. A probe does not own the bytes of the key,
/// so it must not outlive them.
@safe struct EntryProbe {
    let key: UnsafeRawBufferPointer
    let version: Timestamp

    init(_ key: UnsafeRawBufferPointer, _ version: Timestamp) {
        unsafe self.key = key
        self.version = version
    }

    /// Returns eight bytes of the key, from byte `skip` on, as a big-endian number. Numbers and
    /// bytes have the same order. Zeros replace the bytes behind the end of the key.
    @inline(__always)
    func head(skip: Int) -> UInt64 {
        if unsafe skip + 8 <= key.count {
            return unsafe UInt64(
                bigEndian: key.loadUnaligned(fromByteOffset: skip, as: UInt64.self))
        }
        return paddedHead(skip: skip)
    }

    private func paddedHead(skip: Int) -> UInt64 {
        if unsafe key.count >= 8 {
            let start = unsafe key.count - 8
            let last = unsafe key.loadUnaligned(fromByteOffset: start, as: UInt64.self)
            return UInt64(bigEndian: last) << (8 * (skip - start))
        }
        var head: UInt64 = 0
        for place in skip..<skip + 8 {
            head = head << 8 | (unsafe place < key.count ? UInt64(key[place]) : 0)
        }
        return head
    }
}
