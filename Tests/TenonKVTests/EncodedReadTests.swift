import TenonCore
import TenonKV
import TenonStore
import Testing

/// The look-up of a batched get skips a copy, and must give the bytes that `get` gives.
struct EncodedReadTests {
    private let inside: [Bytes] = ["b", "c", "d", "e", "f"]
    private let outside: [Bytes] = ["", "a", "g", "z"]

    private func operation(_ random: inout SeededGenerator) -> Operation {
        let place = Int(random.below(UInt64(inside.count)))
        switch random.below(6) {
        case 0: return .delete(inside[place])
        case 1:
            return .deleteRange(from: inside[place], to: (inside + ["g", "g"])[place + 2])
        case 2: return .put(inside[place], "")
        default:
            return .put(inside[place], Bytes([UInt8](repeating: 7, count: Int(random.below(300)))))
        }
    }

    /// Compares both look-ups of all keys. Returns the number of keys that need the disk.
    private func compare(_ tablet: TabletHarness) -> Int {
        (inside + outside).count { key in
            var (found, expected) = (ByteWriter(), ByteWriter())
            let isEncoded = tablet.state.encodeNewest(
                key, for: RequestID(3), blocks: PinnedBlocks(), to: &found)
            let read = tablet.state.get(key, at: nil, blocks: PinnedBlocks())
            if case .ready(.success(let answer)) = read {
                expected.identifier(RequestID(3))
                answer.value.encode(to: &expected)
            }
            #expect(found.bytes == expected.bytes && isEncoded == (expected.count > 0), "\(key)")
            if case .needs = read { return true }
            return false
        }
    }

    @Test func `both look-ups agree in the memtable, the frozen memtable and the tables`() throws {
        var (random, misses) = (SeededGenerator(seed: 1), 0)
        let tablet = try TabletHarness(bounds: KeyInterval(lower: "b", upper: "g"))
        func write() throws {
            for _ in 0...random.below(5) {
                try tablet.apply(operation(&random))
                misses += compare(tablet)
            }
        }
        for _ in 0..<30 {
            try write()
            let flush = try tablet.state.prepareFlush(configuration: "members")
            tablet.store.freezeMemtable(flush: flush)
            misses += compare(tablet)
            try write()
            try tablet.runJobs()
            tablet.state.flushFinished()
            misses += compare(tablet)
        }
        #expect(misses > 0)
    }

    @Test func `a key that a split has given away is not answered from the memtable`() throws {
        let tablet = try TabletHarness()
        try tablet.apply(.put("b", "stays"), .put("z", "goes"))
        let split = TabletSplit(
            tablet: TabletHarness.tablet, generation: .first, configuration: .first, at: "g",
            newTablet: TabletID(3), members: [Member(replica: ReplicaID(1), node: NodeID(1))])
        try tablet.apply(payload: split.encoded(), kind: .split)
        #expect(throws: ReadError.outsideTablet) { try tablet.get("z").get() }
        #expect(compare(tablet) == 0)
    }
}
