import Foundation
import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

/// The bytes of table format 3, and the search in its indexes.
@Suite struct PagedFormatTests {
    private let golden = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("../Golden/formats/table-3")

    private func key(_ number: Int) -> StoreKey { .user(Bytes("key-\(1_000 + number)")) }

    /// Returns a store with one paged table: values, a tombstone and a range deletion.
    private func makeRig() throws -> StoreRig {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        for number in 0..<100 { rig.store.put(key(number), Bytes("\(number)"), at: Timestamp(1)) }
        rig.store.delete(key(5), at: Timestamp(2))
        rig.store.deleteRange(from: key(10), to: key(20), at: Timestamp(3))
        try rig.flush(index: 1)
        return rig
    }

    @Test func `the golden table reads as it was written`() throws {
        let rig = try StoreRig(SimulatedDisk(seed: 1))
        try rig.disk.createDirectory(rig.directory)
        for name in try FileManager.default.contentsOfDirectory(atPath: golden.path) {
            let bytes = try [UInt8](Data(contentsOf: golden.appendingPathComponent(name)))
            try rig.disk.open("\(rig.directory)/\(name)", .create).write(bytes, at: 0)
        }
        try rig.reopen()
        try rig.scrub()
        let (table, written) = (try #require(rig.store.levels.oldestFirst.first), try makeRig())
        #expect(table.index.sections.count > 1)
        #expect(table.index.content == written.store.levels.oldestFirst.first?.index.content)
        for number in 0..<100 {
            let isDeleted = number == 5 || (10..<20).contains(number)
            let expected = isDeleted ? nil : Bytes("\(number)")
            #expect(try rig.get(key(number))?.bytes == expected)
            #expect(try rig.get(key(number), at: Timestamp(1))?.bytes == Bytes("\(number)"))
        }
    }

    @Test(arguments: [0, 3, 20])
    func `an index finds the same block as a walk`(prefixCount: Int) throws {
        var draws = SeededGenerator(seed: UInt64(prefixCount))
        func drawKey(prefixCount: Int) -> [UInt8] {
            let rest = (0..<draws.below(12)).map { _ in
                [0, 0, 0, 1, 255][Int(draws.below(5))] as UInt8
            }
            return StoreKey.user(Bytes([UInt8](repeating: 1, count: prefixCount) + rest)).prefixed
        }
        let keys = Set((0..<200).map { _ in drawKey(prefixCount: prefixCount) })
            .sorted { $0.lexicographicallyPrecedes($1) }
        var (built, writer) = (BlockIndex(), ByteWriter())
        for key in keys {
            let place = BlockPlace(offset: built.end, bytes: 50, checksum: CRC32C([]))
            built.append(place, lastKey: key, lastVersion: Timestamp(5))
        }
        built.encode(built.blocks, to: &writer)
        var reader = ByteReader(writer.take())
        let read = try BlockIndex(from: &reader, fileBytes: built.end)
        for _ in 0..<2_000 {
            let key = drawKey(prefixCount: draws.below(2) == 0 ? prefixCount : prefixCount / 2)
            let version = Timestamp(4 + draws.below(3))
            let expected = keys.firstIndex { compareEntries($0, Timestamp(5), key, version) >= 0 }
            for index in [built, read] {
                try #require(index.firstBlock(atOrAfter: key, version) == expected ?? keys.count)
            }
        }
    }
}
