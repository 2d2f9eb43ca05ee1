/// A first-in, first-out queue in two arrays. Appending and removing take amortised O(1) time.
///
/// The queue releases each element when the element is removed, because elements can be large.
/// All code is inlinable, so that other modules specialise it.
@usableFromInline package struct FIFO<Element> {
    /// The first elements, in reverse order.
    @usableFromInline var front: [Element] = []
    /// The elements after ``front``, in order.
    @usableFromInline var back: [Element] = []

    /// Creates an empty queue.
    @inlinable package init() {}

    @inlinable package var isEmpty: Bool { front.isEmpty && back.isEmpty }
    @inlinable package var count: Int { front.count + back.count }
    /// The number of elements for which the queue has memory.
    @inlinable package var capacity: Int { front.capacity + back.capacity }
    @inlinable package var first: Element? { front.last ?? back.first }

    /// The element at a distance from the first element.
    @inlinable package subscript(place: Int) -> Element {
        get { place < front.count ? front[front.count - 1 - place] : back[place - front.count] }
        _modify {
            if place < front.count {
                yield &front[front.count - 1 - place]
            } else {
                yield &back[place - front.count]
            }
        }
    }

    @inlinable package mutating func append(_ element: consuming Element) { back.append(element) }
    @inlinable package mutating func append(contentsOf more: [Element]) {
        back.append(contentsOf: more)
    }

    @inlinable package mutating func removeFirst() -> Element {
        precondition(!isEmpty, "removing from an empty queue")
        if front.isEmpty {
            // Each element moves only once. Both arrays keep their memory for later elements.
            swap(&front, &back)
            // `reverse()` would copy the elements, and count all their references.
            var span = front.mutableSpan
            for place in 0..<span.count / 2 { span.swapAt(place, span.count - 1 - place) }
        }
        return front.removeLast()
    }

    @inlinable package mutating func removeAll() -> [Element] {
        defer { self = FIFO() }
        return Array(front.reversed()) + back
    }

    /// Removes and returns the elements that satisfy `condition`, in order.
    @inlinable package mutating func remove(where condition: (Element) -> Bool) -> [Element] {
        let removed = front.reversed().filter(condition) + back.filter(condition)
        if removed.isEmpty { return [] }
        front.removeAll(where: condition)
        back.removeAll(where: condition)
        return removed
    }

    /// Changes all elements in place, in no particular order.
    @inlinable package mutating func updateEach(_ update: (inout Element) -> Void) {
        for place in front.indices { update(&front[place]) }
        for place in back.indices { update(&back[place]) }
    }
}

extension FIFO: Sendable where Element: Sendable {}
