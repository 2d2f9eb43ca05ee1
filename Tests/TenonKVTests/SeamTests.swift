import TenonCore
import Testing

@testable import TenonKV

/// The history of the keys that a merge has brought (Rule M5).
@Suite struct SeamTests {
    /// The source's floor is 10, and the receiver's floor is 50.
    @Test(arguments: [(5, 10), (30, 30), (50, 50), (51, 10)] as [(UInt64, UInt64)])
    func `keys stay readable from their last change up to the receiver's floor`(
        change: UInt64, oldest: UInt64
    ) {
        let (keys, floor) = (KeyInterval(lower: "m"), Timestamp(50))
        var incoming = Seams().handedOver(with: keys, under: Timestamp(10))
        incoming.note(BackupItem("p", at: Timestamp(change), .put("1")), under: floor)
        var seams = Seams()
        seams.append(incoming, at: Timestamp(100))
        #expect(seams.floor(in: keys, under: floor) == Timestamp(oldest))
    }
}
