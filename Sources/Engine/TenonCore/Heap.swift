/// An element of a ``Heap``.
@usableFromInline package protocol HeapElement {
    /// Whether this element leaves the heap before `other`. The order of ties depends on the
    /// heap's history, so the engine uses total orders.
    func precedes(_ other: Self) -> Bool
}

/// A binary heap. No element precedes its ``first`` element.
///
/// An owner that changes or removes other elements passes `placed` with each change, and so learns
/// each new place of an element. All code is inlinable, so that other modules specialise it.
@usableFromInline package struct Heap<Element: HeapElement> {
    @usableFromInline var elements: [Element]

    @inlinable package init() { elements = [] }

    @inlinable package var count: Int { elements.count }
    @inlinable package var first: Element? { elements.first }
    @inlinable package subscript(place: Int) -> Element { elements[place] }

    /// - Complexity: O(log n), or O(1) if the element does not precede its parent.
    @inlinable package mutating func insert(
        _ element: Element, placed: (Element, Int) -> Void = { _, _ in }
    ) {
        elements.append(element)
        raise(element, from: elements.count - 1, placed: placed)
    }

    /// - Complexity: O(log n).
    @discardableResult
    @inlinable package mutating func removeFirst() -> Element { remove(at: 0) { _, _ in } }

    /// - Complexity: O(log n).
    @inlinable package mutating func remove(
        at place: Int, placed: (Element, Int) -> Void
    ) -> Element {
        let removed = elements[place]
        let last = elements.removeLast()
        if place < elements.count { replace(at: place, with: last, placed: placed) }
        return removed
    }

    /// - Complexity: O(log n).
    @inlinable package mutating func replace(
        at place: Int, with element: Element, placed: (Element, Int) -> Void
    ) {
        if place > 0, element.precedes(elements[(place - 1) / 2]) {
            raise(element, from: place, placed: placed)
        } else {
            sink(element, from: place, placed: placed)
        }
    }

    /// - Complexity: O(n).
    @inlinable package mutating func removeAll(where isRemoved: (Element) -> Bool) {
        elements.removeAll(where: isRemoved)
        for place in (0..<elements.count / 2).reversed() {
            sink(elements[place], from: place) { _, _ in }
        }
    }

    @inlinable mutating func raise(
        _ element: Element, from start: Int, placed: (Element, Int) -> Void
    ) {
        var place = start
        while place > 0 {
            let parent = elements[(place - 1) / 2]
            guard element.precedes(parent) else { break }
            elements[place] = parent
            placed(parent, place)
            place = (place - 1) / 2
        }
        elements[place] = element
        placed(element, place)
    }

    @inlinable mutating func sink(
        _ element: Element, from start: Int, placed: (Element, Int) -> Void
    ) {
        var place = start
        while 2 * place + 1 < elements.count {
            var next = 2 * place + 1
            if next + 1 < elements.count, elements[next + 1].precedes(elements[next]) { next += 1 }
            let child = elements[next]
            guard child.precedes(element) else { break }
            elements[place] = child
            placed(child, place)
            place = next
        }
        elements[place] = element
        placed(element, place)
    }
}

extension Heap: Sendable where Element: Sendable {}
