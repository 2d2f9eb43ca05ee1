internal import TenonCore

/// Elements in an array of slots, with a free list.
///
/// The lower half of an element's ID is its slot. The upper half counts the uses of the slot, so a
/// late answer to an old request finds no element.
///
/// The slot of a removed element becomes reusable only after ``reuseEmptied()``. `ClientLoop`
/// stores the waiting tasks by slot, and must first learn that a call has ended.
///
/// Callers change elements in place. An optional element would be copied on each access, and a
/// ``PendingCall`` has about 200 bytes with six references.
struct SlotMap<Element> {
    private struct Slot {
        var use: UInt32
        var isUsed: Bool
        var element: Element
    }

    /// The content of new slots.
    private let vacant: Element
    private var slots: [Slot] = []
    private var free: [UInt32] = []
    /// The slots of removed elements, which are not reusable yet.
    private var emptied: [UInt32] = []

    /// The number of elements.
    private(set) var count = 0

    /// The number of slots, used and free.
    var capacity: Int { slots.count }

    /// Creates an empty map. `vacant` fills the new slots.
    init(vacant: Element) { self.vacant = vacant }

    /// Returns the slot of an element, which may have been removed.
    static func slot(of id: RequestID) -> Int { Int(UInt32(truncatingIfNeeded: id.rawValue)) }

    /// Returns the slot of an element; nil if the element was removed.
    func find(_ id: RequestID) -> Int? {
        let slot = SlotMap.slot(of: id)
        guard slot < slots.count, slots[slot].use == UInt32(id.rawValue >> 32),
            slots[slot].isUsed
        else { return nil }
        return slot
    }

    /// Lets `fill` turn the content of an unused slot into an element, and returns its ID.
    ///
    /// - Complexity: O(1) amortised.
    mutating func insert(_ fill: (inout Element) -> Void) -> RequestID {
        count += 1
        let slot = free.popLast().map { Int($0) } ?? slots.count
        if slot == slots.count { slots.append(Slot(use: 1, isUsed: true, element: vacant)) }
        slots[slot].isUsed = true
        fill(&slots[slot].element)
        return id(at: slot)
    }

    /// Returns the ID of the element in a slot from `0..<capacity`. For a free slot, this is the ID
    /// of its next element.
    func id(at slot: Int) -> RequestID {
        RequestID(UInt64(slots[slot].use) << 32 | UInt64(slot))
    }

    /// Whether a slot from `0..<capacity` contains an element.
    func isUsed(_ slot: Int) -> Bool { slots[slot].isUsed }

    /// The element in a used slot.
    subscript(slot: Int) -> Element {
        _read { yield slots[slot].element }
        _modify { yield &slots[slot].element }
    }

    /// Removes the element from a used slot. `vacate` releases its memory.
    mutating func remove(at slot: Int, _ vacate: (inout Element) -> Void) {
        precondition(slots[slot].isUsed, "removing from slot \(slot), which is empty")
        vacate(&slots[slot].element)
        slots[slot].isUsed = false
        // The counter repeats after 2^32 uses, which take a day at 50,000 calls per second. By
        // then, no node still answers the old request.
        slots[slot].use &+= 1
        emptied.append(UInt32(slot))
        count -= 1
    }

    /// Makes the slots of removed elements reusable.
    mutating func reuseEmptied() {
        guard !emptied.isEmpty else { return }
        free += emptied
        emptied.removeAll(keepingCapacity: true)
    }
}
