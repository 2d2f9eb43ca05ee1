/// A key of a ``SlotTable``.
@usableFromInline package protocol SlotKey: Equatable {
    /// A hash that differs from process to process, so no decision may depend on it.
    var slotHash: UInt32 { get }
}

/// A hash table whose values lie in numbered slots, so that callers search once, and then read and
/// change a value in place.
///
/// The slots have no gaps: a removal moves the last value into the free slot. Their order depends
/// only on the calls, and not on the hashes. All code is inlinable, so other modules specialise it.
@usableFromInline package struct SlotTable<Key: SlotKey, Value> {
    @usableFromInline var items: [(key: Key, hash: UInt32, value: Value)]
    /// An index with linear probing, at most half full. A number is a slot plus one; zero if free.
    @usableFromInline var buckets: [(hash: UInt32, number: UInt32)]

    /// The number of buckets up to which an empty table keeps its memory.
    @inlinable static var keptBucketsMax: Int { 512 }

    @inlinable package init() { (items, buckets) = ([], []) }

    @inlinable package var count: Int { items.count }
    @inlinable package var isEmpty: Bool { items.isEmpty }
    @inlinable package var slots: Range<Int> { items.indices }

    @inlinable package func key(at slot: Int) -> Key { items.span[slot].key }

    // Reads go through a span, because the subscript of an array would copy the whole item.
    @inlinable package subscript(slot: Int) -> Value {
        @inline(__always) _read {
            let span = items.span
            yield span[slot].value
        }
        @inline(__always) _modify { yield &items[slot].value }
    }

    /// Returns the slot of `key`, which is valid until the next removal; nil without a value.
    @inlinable package func slot(of key: Key) -> Int? {
        items.isEmpty ? nil : slot(of: key, hash: key.slotHash)
    }

    @inlinable package func contains(_ key: Key) -> Bool { slot(of: key) != nil }

    /// Returns the slot of `key`. A new key gets `value`.
    @discardableResult
    @inlinable package mutating func findOrAdd(_ key: Key, _ value: @autoclosure () -> Value) -> Int
    {
        if items.count * 2 >= buckets.count { grow() }
        let hash = key.slotHash
        if let known = slot(of: key, hash: hash) { return known }
        items.append((key, hash, value()))
        buckets[bucket(from: hash, number: 0)] = (hash, UInt32(items.count))
        return items.count - 1
    }

    @discardableResult
    @inlinable package mutating func remove(at slot: Int) -> Value {
        free(bucket(ofSlot: slot))
        let last = items.count - 1
        if slot < last {
            buckets[bucket(ofSlot: last)].number = UInt32(slot + 1)
            // The swap of an array would copy both values, and count all their references.
            var span = items.mutableSpan
            span.swapAt(slot, last)
        }
        let (_, _, value) = items.removeLast()
        if last == 0, buckets.count > Self.keptBucketsMax { self = SlotTable() }
        return value
    }

    /// Removes the value of `key`, if there is one.
    @inlinable package mutating func remove(_ key: Key) {
        if let slot = slot(of: key) { remove(at: slot) }
    }

    @inlinable func slot(of key: Key, hash: UInt32) -> Int? {
        let mask = buckets.count - 1
        var place = Int(hash) & mask
        while buckets[place].number != 0 {
            let slot = Int(buckets[place].number) - 1
            if buckets[place].hash == hash, items.span[slot].key == key { return slot }
            place = (place + 1) & mask
        }
        return nil
    }

    @inlinable func bucket(ofSlot slot: Int) -> Int {
        bucket(from: items.span[slot].hash, number: slot + 1)
    }

    /// Returns the first bucket with `number` on the way of `hash`.
    @inlinable func bucket(from hash: UInt32, number: Int) -> Int {
        let mask = buckets.count - 1
        var place = Int(hash) & mask
        while Int(buckets[place].number) != number { place = (place + 1) & mask }
        return place
    }

    /// Frees a bucket, and moves back the later buckets whose searches pass it.
    @inlinable mutating func free(_ bucket: Int) {
        let mask = buckets.count - 1
        var (gap, place) = (bucket, (bucket + 1) & mask)
        while buckets[place].number != 0 {
            if (place - Int(buckets[place].hash)) & mask >= (place - gap) & mask {
                buckets[gap] = buckets[place]
                gap = place
            }
            place = (place + 1) & mask
        }
        buckets[gap].number = 0
    }

    @inlinable mutating func grow() {
        buckets = Array(repeating: (0, 0), count: max(16, buckets.count * 2))
        for slot in slots {
            let hash = items.span[slot].hash
            buckets[bucket(from: hash, number: 0)] = (hash, UInt32(slot + 1))
        }
    }
}

/// A hash with one multiplication for each 16 bytes.
///
/// Clients choose the keys. So both factors contain a secret of the process, without which a client
/// cannot compute keys that collide.
private struct SlotHasher {
    private static let secrets = (
        UInt64(truncatingIfNeeded: 1.hashValue), UInt64(truncatingIfNeeded: 2.hashValue)
    )

    private var state: UInt64
    private let secret: UInt64

    init() { (state, secret) = SlotHasher.secrets }

    mutating func combine(_ first: UInt64, _ second: UInt64) {
        let product = (first ^ state).multipliedFullWidth(by: second ^ secret)
        state = product.high ^ product.low
    }

    mutating func finish(with word: UInt64) -> UInt32 {
        combine(word, 0)
        return UInt32((state &* 0x9E37_79B9_7F4A_7C15) >> 32)
    }
}

extension TransactionID: SlotKey {
    @usableFromInline package var slotHash: UInt32 {
        var hasher = SlotHasher()
        hasher.combine(client.high, client.low)
        return hasher.finish(with: sequence.rawValue)
    }
}

extension Bytes: SlotKey {
    @usableFromInline package var slotHash: UInt32 {
        var hasher = SlotHasher()
        let count = count
        guard count >= 8 else {
            hasher.combine((0..<count).reduce(0) { $0 << 8 | UInt64(self[$1]) }, 0)
            return hasher.finish(with: UInt64(count))
        }
        unsafe withUnsafeBytes { bytes in
            // The last words may overlap.
            for offset in stride(from: 0, to: count, by: 16) {
                let (first, second) = (
                    Swift.min(offset, count - 8), Swift.min(offset + 8, count - 8)
                )
                unsafe hasher.combine(
                    bytes.loadUnaligned(fromByteOffset: first, as: UInt64.self),
                    bytes.loadUnaligned(fromByteOffset: second, as: UInt64.self))
            }
        }
        return hasher.finish(with: UInt64(count))
    }
}
