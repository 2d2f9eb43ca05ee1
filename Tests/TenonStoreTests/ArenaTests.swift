import Testing

@testable import TenonStore

/// The memory of a memtable grows without a long copy (Rule S9).
@Suite struct ArenaTests {
    private func address(of arena: borrowing Arena) -> Int {
        unsafe Int(bitPattern: arena.pointer(to: 0..<8).baseAddress)
    }

    @Test func `a large arena grows in place, and keeps its content`() {
        var arena = Arena(capacity: 64)
        var addresses = Set<Int>()
        var offsets: [Int] = []
        while arena.count < 40 << 20 {
            offsets.append(arena.allocate(100_000))
            arena.write(uint64: UInt64(offsets.count), at: offsets[offsets.count - 1])
            if arena.count > 1 << 20 { addresses.insert(address(of: arena)) }
        }
        #expect(addresses.count == 1)
        let numbers = offsets.map { Int(arena.uint64(at: $0)) }
        #expect(numbers == Array(1...offsets.count))
    }

    @Test func `an arena keeps its content beyond its reserved addresses`() {
        var arena = Arena(capacity: 64)
        let first = arena.allocate(2 << 20)
        arena.write(uint64: 7, at: first)
        let last = arena.allocate(255 << 20)
        arena.write(uint64: 8, at: last)
        let numbers = [arena.uint64(at: first), arena.uint64(at: last)]
        #expect(numbers == [7, 8])
    }
}
