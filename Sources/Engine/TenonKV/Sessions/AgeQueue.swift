internal import TenonCore

/// A binary heap that finds the session record or client that the session table forgets next.
///
/// The oldest element is at the head. If a record or client is removed earlier, its element stays
/// in the heap as a dead element. The owner skips dead elements at the head, and rebuilds the heap
/// when most elements are dead. So the common case, a write that is soon answered, costs one push
/// without sifting.
///
/// The order is total, so the history of the heap has no influence on the oldest element. All
/// replicas therefore forget the same records.
struct AgeQueue {
    /// Elements are ordered by `time`, then `high`, then `low`. No two living elements are equal in
    /// all three. A record's element has first issue, version and sequence number. A client's
    /// element has latest issue and the two halves of the client ID.
    struct Element {
        var time: Timestamp
        var high: UInt64
        var low: UInt64
        /// The index of the client in ``SessionTable/clients``.
        var slot: Int

        static func < (left: Element, right: Element) -> Bool {
            if left.time != right.time { return left.time < right.time }
            if left.high != right.high { return left.high < right.high }
            return left.low < right.low
        }
    }

    private var heap: [Element] = []

    var count: Int { heap.count }
    /// The oldest element, living or dead.
    var first: Element? { heap.first }

    /// Adds an element.
    /// - Complexity: O(log n), or O(1) if the element is younger than its parent in the heap.
    mutating func push(_ element: Element) {
        heap.append(element)
        siftUp(from: heap.count - 1)
    }

    /// Removes and returns the oldest element.
    /// - Complexity: O(log n).
    @discardableResult
    mutating func popFirst() -> Element? {
        guard let first = heap.first, let last = heap.popLast() else { return nil }
        if !heap.isEmpty {
            heap[0] = last
            siftDown(from: 0)
        }
        return first
    }

    /// Removes all elements for which `isLiving` returns false.
    /// - Complexity: O(n).
    mutating func rebuild(keeping isLiving: (Element) -> Bool) {
        heap.removeAll { !isLiving($0) }
        for place in stride(from: heap.count / 2 - 1, through: 0, by: -1) { siftDown(from: place) }
    }

    private mutating func siftUp(from start: Int) {
        var place = start
        while place > 0 {
            let parent = (place - 1) / 2
            guard heap[place] < heap[parent] else { return }
            heap.swapAt(place, parent)
            place = parent
        }
    }

    private mutating func siftDown(from start: Int) {
        var place = start
        while true {
            var least = place
            for child in (2 * place + 1)...(2 * place + 2)
            where child < heap.count && heap[child] < heap[least] {
                least = child
            }
            guard least != place else { return }
            heap.swapAt(place, least)
            place = least
        }
    }
}
