internal import TenonCore
internal import TenonStore

/// The newest values that the tables have for some keys.
struct TableFacts {
    private struct Key: SlotKey {
        let stored: StoreKey

        var slotHash: UInt32 { stored.bytes.slotHash }
    }

    private var facts = SlotTable<Key, NewestValue?>()

    var isEmpty: Bool { facts.isEmpty }

    /// The fact about `key`, which may be that the key has no value; nil if nothing is known.
    subscript(key: StoreKey) -> NewestValue?? {
        guard let slot = facts.slot(of: Key(stored: key)) else { return .none }
        return .some(facts[slot])
    }

    /// Sets the fact about `key`. Returns whether the key is new.
    @discardableResult
    mutating func set(_ value: NewestValue?, for key: StoreKey) -> Bool {
        let next = facts.count
        let slot = facts.findOrAdd(Key(stored: key), nil)
        facts[slot] = value
        return slot == next
    }

    /// Adds the facts of `other`. A value that has its bytes stays.
    mutating func formUnion(_ other: TableFacts) {
        for theirs in other.facts.slots {
            let slot = facts.findOrAdd(other.facts.key(at: theirs), nil)
            if facts[slot]?.bytes == nil { facts[slot] = other.facts[theirs] }
        }
    }
}
