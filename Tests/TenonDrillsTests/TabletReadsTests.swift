import TenonCore
import TenonWire
import Testing

@testable import TenonLocalCluster

@Suite struct `The reads of a probe` {
    private func tablets(_ numbers: Range<UInt8>) -> [TabletDescriptor] {
        numbers.map {
            TabletDescriptor(
                id: TabletID(UInt64($0)), keyspace: .default, generation: .first,
                lower: Bytes([$0]), upper: nil)
        }
    }

    @Test func `a tablet that has answered is not read again, and a new tablet is read`() {
        var reads = TabletReads()
        reads.add(tablets(0..<66))
        reads.nextKeysAnswered()
        reads.add(tablets(0..<67))
        #expect(reads.nextKeys == [Bytes([64]), Bytes([65]), Bytes([66])])
        reads.nextKeysAnswered()
        #expect(reads.nextKeys.isEmpty)
    }
}
