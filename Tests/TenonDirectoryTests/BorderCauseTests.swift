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
}
