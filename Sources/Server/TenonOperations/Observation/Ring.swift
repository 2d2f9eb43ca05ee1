/// The newest elements of a sequence, up to a fixed number.
package struct Ring<Element: Sendable>: Sendable {
    private let capacity: Int
    private var storage: [Element] = []
    /// The position of the oldest element.
    private var head = 0

    package init(capacity: Int) { self.capacity = capacity }

    /// All elements, oldest first.
    package var elements: [Element] { Array(storage[head...] + storage[..<head]) }

    package var count: Int { storage.count }

    /// The element that has `age` newer elements.
    package subscript(age age: Int) -> Element {
        get { storage[(head + count - 1 - age) % count] }
        set { storage[(head + count - 1 - age) % count] = newValue }
    }

    /// Adds an element. If the ring is full, drops the oldest. - Complexity: O(1).
    package mutating func append(_ element: Element) {
        guard storage.count == capacity else { return storage.append(element) }
        storage[head] = element
        head = (head + 1) % capacity
    }
}
