import Testing

@testable import TenonCore

@Suite struct `A first-in, first-out queue` {
    private final class Element {}

    @Test func `releases each element when it is removed`() {
        var element = Element()
        var queue = FIFO<Element>()
        queue.append(element)
        queue.append(Element())
        _ = queue.removeFirst()
        let isReleased = isKnownUniquelyReferenced(&element)
        #expect(isReleased)
        #expect(queue.count == 1)
    }

    @Test func `keeps the order of elements that arrive between removals`() {
        var queue = FIFO<Int>()
        var removed: [Int] = []
        for number in 0..<100 {
            queue.append(contentsOf: [2 * number, 2 * number + 1])
            #expect(queue.first == removed.count)
            removed.append(queue.removeFirst())
        }
        #expect(queue.count == 100)
        removed += queue.removeAll()
        #expect(removed == Array(0..<200))
        #expect(queue.isEmpty && queue.first == nil)
    }
}
