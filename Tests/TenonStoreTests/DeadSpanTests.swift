import TenonCore
import TenonSimulator
import Testing

@testable import TenonStore

/// Scans skip the deleted keys that earlier scans have passed.
@Suite struct DeadSpanTests {
    private func job(_ number: Int) -> StoreKey { .user(Bytes("job/\(100_000 + number)")) }

    /// Returns a store whose jobs are written at version 1, and deleted at version 2 but the last.
    private func makeQueue(jobs: Int = 3_000) throws -> StoreRig {
        var configuration = StoreConfiguration()
        configuration.scanStepsMax = 2_000
        let rig = try StoreRig(SimulatedDisk(seed: 1), configuration)
        for number in 0...jobs { rig.store.put(job(number), "x", at: Timestamp(1)) }
        try rig.flush(index: 1)
        for number in 0..<jobs { rig.store.delete(job(number), at: Timestamp(2)) }
        return rig
    }

    private func scan(
        _ rig: StoreRig, reversed: Bool = false, at time: Timestamp = .newest
    ) throws -> (keys: [StoreKey], steps: Int) {
        let before = rig.store.scanSteps
        let items = try rig.scan(StoreRange(from: .user(""), reversed: reversed), at: time)
        return (items.map(\.key), rig.store.scanSteps - before)
    }

    @Test(arguments: [false, true])
    func `finished jobs cost only the first reads`(isReversed: Bool) throws {
        let rig = try makeQueue()
        #expect(try scan(rig, reversed: isReversed).steps > 3_000)
        for _ in 0..<2 { _ = try scan(rig, reversed: isReversed) }
        let (keys, steps) = try scan(rig, reversed: isReversed)
        #expect(keys == [job(3_000)] && steps < 50)
    }

    @Test func `the head of a busy queue stays cheap`() throws {
        let rig = try makeQueue(jobs: 0)
        for number in 0..<2_000 {
            let version = Timestamp(UInt64(number + 3))
            rig.store.delete(job(number), at: version)
            rig.store.put(job(number + 1), "x", at: version)
            let (keys, steps) = try scan(rig)
            try #require(keys == [job(number + 1)] && steps < 200)
        }
    }

    private func findsValuesInSpan() throws -> Bool {
        let rig = try makeQueue()
        for _ in 0..<2 { _ = try scan(rig) }
        rig.store.put(job(1_500), "again", at: Timestamp(9))
        rig.store.writeLate(job(7), "late", at: Timestamp(3))
        let expected = [job(7), job(1_500), job(3_000)]
        return try scan(rig).keys == expected
            && scan(rig, reversed: true).keys == expected.reversed()
    }

    @Test func `a new value within a span is found`() throws { #expect(try findsValuesInSpan()) }

    @Test func `a read of an older version neither uses a span nor makes one`() throws {
        let rig = try makeQueue()
        rig.store.put(job(1_500), "again", at: Timestamp(3))
        #expect(try scan(rig, at: Timestamp(2)).keys == [job(3_000)])
        #expect(try scan(rig).keys == [job(1_500), job(3_000)])
        #expect(try scan(rig, at: Timestamp(1)).keys.count == 3_001)
    }

    @Test func `the spans of a store are bounded`() {
        var spans = DeadSpans()
        for number in 0..<1_000 {
            let key = job(number).prefixed
            spans.add(.init(lower: key, upper: key + [0], since: Timestamp(UInt64(number))))
        }
        #expect(spans.bytes <= 32 << 10)
        #expect(spans.span(around: job(999).prefixed, at: .newest) != nil)
    }

    #if PLANTED_FAULTS
        @Test func `these tests find the planted fault`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .deadSpanHidesWrite
                let isFound = try DeadSpanTests().findsValuesInSpan()
                #expect(!isFound)
            }
        }
    #endif
}
