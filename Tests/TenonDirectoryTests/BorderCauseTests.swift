import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

struct BorderCauseTests {
    @Test(arguments: [LogicVersion.aging, .combining])
    func `a border names its cause only if all programs can read it`(logic: LogicVersion) throws {
        var records = DirectoryRecords()
        var change = try DirectoryChange(records.state)
        change.put(ClusterLogic(logic))
        records.take(change)
        change = try DirectoryChange(records.state)
        change.loosenBorder(of: TabletID(3), cause: .load)
        records.take(change)
        let value = logic == .aging ? Bytes() : Bytes([2] as [UInt8])
        let key = DirectoryKey.looseBorder(TabletID(3)).bytes
        #expect(change.operations == [.put(key: key, value: value, condition: .none)])
        #expect(try records.state.borderCauses[TabletID(3)] == (logic == .aging ? .unknown : .load))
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
