import TenonChecker
import TenonCore
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

@Suite("The gaps of a round")
struct RoundGapsTests {
    private let tablet = TabletID(1)
    private var load: Range<Instant> { at(0)..<at(30) }

    private func at(_ second: Int) -> Instant { .zero + .seconds(second) }

    private func success(_ action: HistoryOperation.Action, second: Int) -> HistoryOperation {
        HistoryOperation(
            worker: 0, sentAt: at(second), answeredAt: at(second), action: action, result: .ok,
            at: HistoryOperation.Point(tablet: tablet, version: Timestamp(1)))
    }

    /// Returns the gaps of a load with a write and a read in each second, except in the pauses.
    private func gaps(writePause: Range<Int>, readPause: Range<Int> = 0..<0) -> RoundGaps {
        let writes = (0..<30).filter { !writePause.contains($0) }
            .map { success(.put(key: "k", value: "v"), second: $0) }
        let reads = (0..<30).filter { !readPause.contains($0) }
            .map { success(.get(key: "k"), second: $0) }
        return RoundGaps(writes + reads, tablets: [tablet], load: load)
    }

    private func complaints(_ gaps: RoundGaps, readOnlyEnd: Instant? = nil) -> [String] {
        gaps.complaints(overlapping: load, boundSeconds: 8, readOnlyEnd: readOnlyEnd)
    }

    @Test func `reads do not end a gap`() {
        #expect(gaps(writePause: 6..<15).longest(overlapping: load) == .seconds(10))
        #expect(complaints(gaps(writePause: 6..<15)) == ["a gap of 10.0 s; the bound is 8.0 s"])
        #expect(complaints(gaps(writePause: 6..<12)).isEmpty)
    }

    @Test func `a tablet with only reads has a gap for the whole load`() {
        var read = success(.get(key: "k"), second: 15)
        read.at?.tablet = TabletID(2)
        let write = success(.put(key: "k", value: "v"), second: 15)
        let gaps = RoundGaps([write, read], tablets: [tablet, TabletID(2)], load: load)
        #expect(gaps.longest(overlapping: load) == .seconds(30))
    }

    @Test func `reads keep the bound only while the fault forbids writes`() {
        #expect(complaints(gaps(writePause: 2..<18), readOnlyEnd: at(15)).isEmpty)
        #expect(!complaints(gaps(writePause: 2..<24), readOnlyEnd: at(15)).isEmpty)
        let silent = gaps(writePause: 2..<18, readPause: 2..<12)
        #expect(!complaints(silent, readOnlyEnd: at(15)).isEmpty)
    }
}
