import TenonCore

/// The time by which a turn must visit each tablet of a node, even if no event arrives.
///
/// The times are in a binary heap, with the earliest time first. If two times are equal, the tablet
/// with the lower ID is first.
///
/// If a deadline moves to a later time, the heap keeps the earlier time. The tablet is then visited
/// too early, and gets its new time. So the heap has no work when each heartbeat moves a follower's
/// election timeout.
///
/// - Invariant: the heap contains a tablet at most once, and `places` has its position.
struct TabletTimers {
    /// The time of a tablet. The element contains no reference to the tablet, because reference
    /// counting was most of the cost of a move in the heap.
    private struct Element: HeapElement {
        let due: Instant
        let id: TabletID
        let slot: Int

        func precedes(_ other: Element) -> Bool {
            due != other.due ? due < other.due : id < other.id
        }
    }

    private var heap = Heap<Element>()
    /// The position of each tablet in the heap, by slot; -1 if the heap does not contain the
    /// tablet.
    private var places: [Int] = []
    /// The tablet of each slot; nil if the slot is free.
    private var tablets: [Tablet?] = []
    private var freeSlots: [Int] = []

    /// The earliest time; nil if the heap is empty.
    var first: Instant? { heap.first?.due }

    /// Ensures that a turn visits `tablet` by `due`. - Complexity: O(log tablets).
    mutating func require(_ tablet: Tablet, by due: Instant) {
        guard due < .distantFuture else { return }
        let slot = slot(of: tablet)
        let index = places[slot]
        guard index < 0 || due < heap[index].due else { return }
        let element = Element(due: due, id: tablet.id, slot: slot)
        if index < 0 {
            heap.insert(element) { places[$0.slot] = $1 }
        } else {
            heap.replace(at: index, with: element) { places[$0.slot] = $1 }
        }
    }

    /// Returns the time by which a turn visits `tablet`; the distant future if there is none.
    func due(of tablet: Tablet) -> Instant {
        let slot = tablet.agenda.slot
        guard slot >= 0, places[slot] >= 0 else { return .distantFuture }
        return heap[places[slot]].due
    }

    /// Removes and returns the earliest tablet if its time has come; nil otherwise.
    mutating func takeDue(now: Instant) -> Tablet? {
        guard let first = heap.first, first.due <= now else { return nil }
        removeElement(at: 0)
        return tablets[first.slot]
    }

    /// Removes a tablet, if the heap contains it.
    mutating func remove(_ tablet: Tablet) {
        let slot = tablet.agenda.slot
        guard slot >= 0 else { return }
        if places[slot] >= 0 { removeElement(at: places[slot]) }
        tablets[slot] = nil
        freeSlots.append(slot)
        tablet.agenda.slot = -1
    }

    private mutating func slot(of tablet: Tablet) -> Int {
        if tablet.agenda.slot >= 0 { return tablet.agenda.slot }
        let slot = freeSlots.popLast() ?? tablets.count
        if slot == tablets.count {
            tablets.append(tablet)
            places.append(-1)
        } else {
            tablets[slot] = tablet
        }
        tablet.agenda.slot = slot
        return slot
    }

    private mutating func removeElement(at index: Int) {
        let removed = heap.remove(at: index) { places[$0.slot] = $1 }
        places[removed.slot] = -1
    }
}
