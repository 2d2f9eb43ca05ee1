import TenonCore
import Testing

@testable import TenonStore

@Suite("Memtable")
struct MemtableTests {
    @Test("gives back the version that a read sees")
    func versions() {
        let memtable = Memtable(after: .zero)
        for version in 1...5 {
            memtable.insert(.user("k"), Bytes("v\(version)"), at: Timestamp(UInt64(version)))
        }
        let key = StoreKey.user("k").prefixed
        let node = memtable.firstNode(atOrAfter: key, Timestamp(3))
        #expect(node.map { memtable.value(of: $0) } == "v3")
        memtable.checkInvariants()
    }

    @Test("keeps any keys in order, short and long, with zeros and without")
    func order() {
        var generator = SeededGenerator(seed: 11)
        let memtable = Memtable(after: .zero)
        var keys: Set<StoreKey> = []
        for step in 0..<2_000 {
            let count = Int(generator.below(12))
            let bytes = (0..<count).map { _ in UInt8(generator.below(3)) }
            let key = StoreKey(generator.below(2) == 0 ? .system : .user, Bytes(bytes))
            keys.insert(key)
            memtable.insert(key, Bytes(bytes), at: Timestamp(UInt64(step)))
        }
        memtable.checkInvariants()
        var cursor = MergeCursor([memtable], [], [FileSupply]())
        cursor.seek(to: [], .newest)
        var found: [StoreKey] = []
        while cursor.state == .entry {
            let key = StoreKey(prefixed: cursor.entry.key)
            if found.last != key { found.append(key) }
            #expect(cursor.value == key.bytes)
            cursor.advance()
        }
        #expect(found == keys.sorted())
        for (index, key) in found.enumerated() {
            let before = memtable.lastNode(below: key.prefixed)
            var last: [UInt8] = []
            if let before { memtable.copyKey(of: before, to: &last) }
            #expect(last == (index > 0 ? found[index - 1].prefixed : []))
        }
    }

    @Test("grows past its first memory, and takes the longest key and value")
    func growth() {
        let memtable = Memtable(after: .zero)
        let key = Bytes([UInt8](repeating: 7, count: Limits.keyBytesMax))
        let value = Bytes([UInt8](repeating: 9, count: Limits.valueBytesMax))
        memtable.insert(.user("first"), "1", at: Timestamp(1))
        memtable.insert(.user(key), value, at: Timestamp(2))
        #expect(memtable.bytes > Limits.valueBytesMax)
        let node = memtable.firstNode(atOrAfter: StoreKey.user(key).prefixed, .newest)
        #expect(node.map { memtable.value(of: $0) } == value)
        #expect(node.flatMap { memtable.node(after: $0) } != nil)
    }

    @Test("a write after one at a greater version traps")
    func versionsNeverDecrease() async {
        await #expect(processExitsWith: .failure) {
            let memtable = Memtable(after: Timestamp(5))
            memtable.insert(.user("k"), "v", at: Timestamp(4))
        }
    }

    @Test("a write to a frozen memtable traps")
    func frozen() async {
        await #expect(processExitsWith: .failure) {
            let memtable = Memtable(after: .zero)
            memtable.freeze()
            memtable.insert(.user("k"), "v", at: Timestamp(4))
        }
    }
}
