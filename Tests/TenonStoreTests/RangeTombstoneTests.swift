import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

@Suite("Range tombstones")
struct RangeTombstoneTests {
    /// The key `number`, as one byte behind its tag.
    private func key(_ number: UInt64) -> [UInt8] { [1, UInt8(number)] }

    private func drawDeletions(seed: UInt64, hidingOwnVersion: Bool) -> [RangeDeletion] {
        var draws = SeededGenerator(seed: seed)
        return (0..<1 + draws.below(90)).map { _ in
            let lower = draws.below(40)
            return RangeDeletion(
                lower: key(lower), upper: key(lower + 1 + draws.below(8)),
                version: Timestamp(1 + draws.below(50)), hidesOwnVersion: hidingOwnVersion)
        }
    }

    private func covering(_ place: UInt64, _ all: some Sequence<RangeDeletion>) -> [RangeDeletion] {
        all.filter { $0.lower[1] <= place && place < $0.upper[1] }
    }

    @Test(arguments: [1, 2, 3, 4], [true, false])
    func `tombstones hide what a list hides, also after a cut and a round trip`(
        seed: UInt64, isOld: Bool
    ) throws {
        let list = drawDeletions(seed: seed, hidingOwnVersion: isOld)
        let format = TableFormat(for: list)
        #expect(format == (isOld ? .fragments : .deletions))
        let halves =
            list.compactMap { $0.clipped(from: nil, to: key(13)) }
            + list.compactMap { $0.clipped(from: key(13), to: nil) }
        #expect(halves.rejoined() == list.rejoined())
        for form in [list, halves, try format.decode(format.encode(list))] {
            let tombstones = RangeTombstones(form)
            for place in 0..<UInt64(50) {
                let over = covering(place, list)
                for time in stride(from: UInt64(0), to: 57, by: 7).map({ Timestamp($0) }) {
                    let hidden = over.filter { $0.version <= time }.map(\.newestHidden).max()
                    let found = tombstones.deletion(hiding: key(place), .zero, at: time)
                    #expect(found?.newestHidden == hidden)
                    let next = over.map(\.version).filter { $0 > time }.min()
                    #expect(tombstones.firstDeletion(of: key(place), after: time) == next)
                }
            }
        }
    }

    @Test(arguments: [1, 2, 3, 4])
    func `a deletion is superseded if later ones up to the floor cover each key`(seed: UInt64) {
        let tombstones = RangeTombstones(drawDeletions(seed: seed, hidingOwnVersion: false))
        let floor = Timestamp(35)
        for (place, deletion) in tombstones.deletions.enumerated() {
            let later = tombstones.deletions[(place + 1)...].filter { $0.version <= floor }
            let isCovered = (deletion.lower[1]..<deletion.upper[1]).allSatisfy {
                !covering(UInt64($0), later).isEmpty
            }
            #expect(tombstones.isSuperseded(place, at: floor) == isCovered)
        }
    }

    @Test func `the list has its golden bytes, and each truncation is refused`() throws {
        let list = [
            RangeDeletion(lower: key(2), upper: key(3), version: Timestamp(7)),
            RangeDeletion(
                lower: key(4), upper: RangeDeletion.openEnd, version: Timestamp(9),
                hidesOwnVersion: true),
        ]
        let golden: [UInt8] = [
            2, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 1, 2, 2, 0, 0, 0, 1, 3,
            9, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 1, 4, 0, 0, 0, 0,
        ]
        #expect(TableFormat.deletions.encode(list) == golden)
        #expect(try TableFormat.deletions.decode(golden) == list)
        for end in golden.indices {
            #expect(throws: (any Error).self) {
                try TableFormat.deletions.decode(Array(golden[..<end]))
            }
        }
    }

    @Test func `a scan searches once for all keys before a rolling window`() throws {
        let store = try StoreRig(SimulatedDisk(seed: 1)).store
        for end in 1...UInt64(100) {
            store.deleteRange(
                from: .user(""), to: StoreKey(prefixed: key(end)), at: Timestamp(end + 1))
        }
        var hidden = HiddenKeys(of: store, at: .newest)
        let count = (0..<UInt64(100)).count { hidden.check(key($0), Timestamp(1)) }
        #expect(count == 100 && hidden.searches == 1)
        let others = [hidden.check(key(99), Timestamp(101)), hidden.check(key(100), Timestamp(1))]
        #expect(others == [false, false])
    }

    @Test func `without older data, no deletion at or below the floor stays`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        rig.store.deleteRange(from: .user("a"), to: .user("e"), at: Timestamp(10))
        rig.store.deleteRange(from: .user("c"), to: .user("h"), at: Timestamp(30))
        rig.store.raiseHistoryFloor(to: Timestamp(20))
        try rig.flush(index: 1)
        let kept = rig.store.levels.tablesWithTombstones.flatMap(\.tombstones.deletions)
        #expect(kept.map(\.version) == [Timestamp(30)])
    }

    @Test(arguments: [(ClusterVersion.backups, UInt8(1)), (.ttlRows, 2)])
    func `only the new logic version writes the new table format`(
        logic: ClusterVersion, format: UInt8
    )
        throws
    {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        rig.store.put(.user("b"), "old", at: Timestamp(1))
        rig.store.deleteRange(from: .user("a"), to: .user("e"), at: Timestamp(2), logic: logic)
        rig.store.put(.user("c"), "new", at: Timestamp(2))
        try rig.flush(index: 1)
        let table = try #require(rig.store.levels.tablesWithTombstones.first)
        let footer = table.entry.bytes - TableFooter.encodedBytes
        #expect(try table.readRaw(at: footer + 8, count: 2) == [format, 0])
        #expect(try rig.scan(StoreRange(from: .user(""))).map(\.key) == [.user("c")])
    }

    @Test(arguments: ["replaced set", "rolling window", "open end"])
    func `ten times the deletions take ten times the memory and space`(load: String) throws {
        func cost(_ rounds: Int) throws -> (memory: Int, disk: Int) {
            let rig = try StoreRig(SimulatedDisk(seed: 1), StoreConfiguration())
            for round in 1_000..<1_000 + rounds {
                let version = Timestamp(UInt64(round))
                let end: StoreKey =
                    load == "open end"
                    ? StoreKey(prefixed: RangeDeletion.openEnd)
                    : .user(load == "replaced set" ? "z" : Bytes("k\(round)"))
                rig.store.deleteRange(from: .user("k"), to: end, at: version)
                for key in 0..<10 {
                    rig.store.put(.user(Bytes("k\(round)/\(key)")), "1", at: version)
                }
            }
            let memtable = rig.store.memtableBytes
            try rig.flush(index: 1)
            return (memtable + rig.store.pinnedBytes, rig.store.status.diskBytes)
        }
        let (small, large) = (try cost(50), try cost(500))
        #expect(large.memory <= 11 * small.memory && large.disk <= 11 * small.disk)
        #expect(large.memory < 500 * 2_000)
    }

    @Test func `a deletion keeps no copy of the open end`() {
        // The capacity tells the two buffers apart.
        var copy = RangeDeletion.openEnd
        copy.reserveCapacity(2 * copy.capacity)
        let deletion = RangeDeletion(lower: key(1), upper: copy, version: Timestamp(1))
        let capacities = RangeTombstones([deletion]).deletions.map(\.upper.capacity)
        #expect(capacities == [RangeDeletion.openEnd.capacity])
    }
}
