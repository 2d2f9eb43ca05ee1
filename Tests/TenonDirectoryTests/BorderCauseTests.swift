import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

struct BorderCauseTests {
    @Test func `a border names its cause, and an old record has none`() throws {
        let key = DirectoryKey.looseBorder(TabletID(3)).bytes
        var change = try DirectoryChange(DirectoryRecords().state)
        change.loosenBorder(of: TabletID(3), cause: .load)
        let load = Bytes([2] as [UInt8])
        #expect(change.operations == [.put(key: key, value: load, condition: .none)])
        for (value, cause) in [(load, BorderCause.load), (Bytes(), .unknown)] {
            let record = (key: key, value: StoredValue(bytes: value, version: Timestamp(1)))
            let state = try DirectoryState([record], at: Timestamp(1))
            #expect(state.borderCauses[TabletID(3)] == cause)
        }
    }

    @Test func `only a border of load goes although its tablet is large`() {
        func mebibytes(above bound: UInt64, byLoad: Bool?) -> [UInt64?] {
            var keyspace = Directory.Keyspace(id: .default, name: "a", splitAboveBytes: bound << 20)
            keyspace.options.splitsByLoad = byLoad
            return [BorderCause.size, .load, .unknown].map {
                MergePlanner.sourceBytesMax(behind: $0, in: keyspace).map { $0 >> 20 }
            }
        }
        #expect(mebibytes(above: 160, byLoad: true) == [10, 10, 10])
        #expect(mebibytes(above: 160, byLoad: false) == [10, 160, 10])
        #expect(mebibytes(above: 0, byLoad: nil) == [nil, 1_024, 64])
    }
}
