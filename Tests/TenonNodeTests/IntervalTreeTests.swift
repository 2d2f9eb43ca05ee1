import TenonCore
import Testing

@testable import TenonNode
@testable import TenonReplica

struct IntervalTreeTests {
    private func key(_ number: UInt64) -> Bytes { [UInt8(number >> 8), UInt8(number & 255)] }

    @Test func `the tree finds the same ranges as a list`() {
        var random = SeededGenerator(seed: 3)
        func draw() -> KeyInterval {
            let lower = random.below(400)
            let upper = random.below(100) == 0 ? nil : key(lower + 1 + random.below(8))
            return KeyInterval(lower: key(lower), upper: upper)
        }
        let tree = IntervalTree()
        var list: [UInt64: KeyInterval] = [:]
        for number in UInt64(0)..<1_500 {
            let (new, asked, isKey) = (draw(), draw(), number % 2 == 0)
            tree.insert(new, as: number)
            list[number] = new
            let wanted = list.filter {
                isKey ? $1.contains(asked.lower) : !$1.clipped(to: asked).isEmpty
            }
            var found: Set<UInt64> = []
            while let next = isKey
                ? tree.first(containing: asked.lower) : tree.first(overlapping: asked),
                found.insert(next).inserted, let interval = list.removeValue(forKey: next)
            {
                tree.remove(interval, as: next)
            }
            #expect(found == Set(wanted.keys))
        }
    }

    @Test(arguments: [false, true])
    func `ten times the ranges cost an unwatched write only a few more steps`(hasEnd: Bool) {
        let visits = [UInt64(300), 3_000].map { count in
            let tree = IntervalTree()
            for number in 1...count {
                let upper = hasEnd ? key(2 * number + 1) : nil
                tree.insert(KeyInterval(lower: key(2 * number), upper: upper), as: number)
            }
            let gap = hasEnd ? 2 * count - 1 : 0
            #expect(tree.first(containing: key(gap)) == nil)
            #expect(
                tree.first(overlapping: KeyInterval(lower: key(gap), upper: key(gap + 1))) == nil)
            return tree.visits
        }
        #expect(visits[0] > 0 && visits[1] <= visits[0] + 10)
    }
}
