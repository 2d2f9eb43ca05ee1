internal import CTenon
internal import TenonCore

/// A hash table from the keys of a memtable to offsets of entries.
///
/// A slot has the hash of a key in its upper half, and the offset in its lower half. A free slot is
/// 0. Clients can choose keys that collide, so a search visits a bounded number of slots. A key that
/// finds no slot is left out, and the caller searches the tree for it.
struct KeyIndex: ~Copyable {
    private static let probesMax = 64
    /// The table grows in one step, which must not take long (Rule S9).
    private static let slotsMax = 1 << 20

    private var slots = [UInt64](repeating: 0, count: 8)
    private var count = 0
    /// Whether no key was left out.
    private(set) var isComplete = true

    /// Memory in use, in bytes.
    var bytes: Int { 8 * slots.count }

    /// Returns the entry with this hash that `hasKey` accepts; nil if there is none.
    @inline(__always)
    func entry(_ hash: UInt32, where hasKey: (Int) -> Bool) -> Int? {
        let found = place(hash) { $0 >> 32 == UInt64(hash) && hasKey(Int($0 & 0xFFFF_FFFF)) }
        guard let found, slots[found] != 0 else { return nil }
        return Int(slots[found] & 0xFFFF_FFFF)
    }

    /// Begins to load the first slot for `hash` into the processor's cache.
    func prefetch(_ hash: UInt32) {
        unsafe slots.withUnsafeBufferPointer { all in
            unsafe ctenon_prefetch(all.baseAddress?.advanced(by: Int(hash) & (all.count - 1)))
        }
    }

    /// Adds the entry of a new key.
    mutating func insert(_ entry: Int, _ hash: UInt32) {
        if count >= slots.count / 4 * 3 {
            guard slots.count < KeyIndex.slotsMax else { return isComplete = false }
            let larger = [UInt64](repeating: 0, count: 2 * slots.count)
            for slot in exchange(&slots, with: larger) where slot != 0 { store(slot) }
        }
        count += 1
        store(KeyIndex.slot(entry, hash))
    }

    /// Replaces `old` by another entry of the same key. Does nothing if the table lacks `old`.
    mutating func replace(_ old: Int, by entry: Int, _ hash: UInt32) {
        let slot = KeyIndex.slot(old, hash)
        guard let found = place(hash, where: { $0 == slot }), slots[found] == slot else { return }
        slots[found] = KeyIndex.slot(entry, hash)
    }

    private static func slot(_ entry: Int, _ hash: UInt32) -> UInt64 {
        UInt64(hash) << 32 | UInt64(UInt32(entry))
    }

    private mutating func store(_ slot: UInt64) {
        let free = place(UInt32(slot >> 32)) { _ in false }
        if let free { slots[free] = slot } else { isComplete = false }
    }

    /// Returns the first slot for `hash` that is free or matches; nil after too many probes.
    @inline(__always)
    private func place(_ hash: UInt32, where matches: (UInt64) -> Bool) -> Int? {
        var place = Int(hash)
        for step in 0..<KeyIndex.probesMax {
            place = (place + step) & (slots.count - 1)
            if slots[place] == 0 || matches(slots[place]) { return place }
        }
        return nil
    }
}

extension StoreKey {
    /// A fast hash for tables in memory. It has no secret, so a table must bound its probes.
    package var quickHash: UInt32 {
        unsafe bytes.withUnsafeBytes { unsafe StoreKey.quickHash(space, $0) }
    }

    private static func quickHash(_ space: KeySpaceTag, _ bytes: UnsafeRawBufferPointer) -> UInt32 {
        func mixed(_ word: UInt64) -> UInt64 {
            let product = word.multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
            return product.high ^ product.low
        }
        let words = unsafe EntryProbe(bytes, .zero)
        var hash = mixed(UInt64(bytes.count) << 8 | UInt64(space.rawValue))
        for start in stride(from: 0, to: bytes.count, by: 8) {
            hash = mixed(hash ^ words.head(skip: start))
        }
        return UInt32(truncatingIfNeeded: mixed(hash))
    }
}
