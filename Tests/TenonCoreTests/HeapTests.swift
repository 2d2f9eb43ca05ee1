import TenonCore
import Testing

struct HeapTests {
    private struct Item: HeapElement {
        let id: Int
        let rank: UInt64

        func precedes(_ other: Item) -> Bool { rank < other.rank }
    }

    @Test func `the least element is first after any change, and the owner knows each place`() {
        var (heap, random) = (Heap<Item>(), SeededGenerator(seed: 1))
        var (ranks, places) = ([Int: UInt64](), [Int: Int]())
        for _ in 0..<2_000 {
            let item = Item(id: Int(random.below(60)), rank: random.below(100))
            ranks[item.id] = item.rank
            if let place = places[item.id], random.below(2) == 0 {
                let removed = heap.remove(at: place) { places[$0.id] = $1 }
                #expect(removed.id == item.id)
                (ranks[item.id], places[item.id]) = (nil, nil)
            } else if let place = places[item.id] {
                heap.replace(at: place, with: item) { places[$0.id] = $1 }
            } else {
                heap.insert(item) { places[$0.id] = $1 }
            }
            #expect(heap.first?.rank == ranks.values.min())
        }
        heap.removeAll { $0.rank % 2 == 0 }
        let rest = (0..<heap.count).map { _ in heap.removeFirst().rank }
        #expect(rest == ranks.values.filter { $0 % 2 == 1 }.sorted() && rest.count > 5)
    }
}
