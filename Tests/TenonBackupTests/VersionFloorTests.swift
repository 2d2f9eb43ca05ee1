import TenonCore
import Testing

@testable import TenonBackup

/// A restore continues above the versions of its backup (Rule B6).
@Suite struct VersionFloorTests {
    private static let lastRound = WallTime(milliseconds: 1_800_000_000_000)
    private static let floor = VersionFloor(newest: Timestamp(lastRound))

    /// Returns the wait of a cluster that is behind the last round; nil if the restore is refused.
    private static func wait(secondsBehind: UInt64) -> TimeSpan? {
        try? floor.wait(at: WallTime(milliseconds: lastRound.milliseconds - secondsBehind * 1_000))
    }

    @Test func `a restore waits for a near time, and refuses a far one`() throws {
        #expect(try Self.floor.wait(at: Self.lastRound.later(by: .seconds(1))) == .zero)
        #expect(Self.wait(secondsBehind: 0) == .seconds(1))
        #expect(Self.wait(secondsBehind: 29) == .seconds(30))
        #expect(Self.wait(secondsBehind: 30) == nil)
    }

    @Test func `a restored value must be newer than the last round`() throws {
        try Self.floor.require(Self.floor.newest.next)
        #expect(throws: BackupError.self) { try Self.floor.require(Self.floor.newest) }
    }

    #if PLANTED_FAULTS
        @Test func `the planted fault of the floor is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .restoredVersionsGoBack
                precondition(
                    VersionFloorTests.wait(secondsBehind: 30) != nil, "the fault has no effect")
            }
        }
    #endif
}
