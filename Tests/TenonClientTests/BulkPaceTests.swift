import TenonClient
import TenonCore
import Testing

@Suite struct BulkPaceTests {
    /// Returns the milliseconds that a request takes in the end, on a line of `rate` kB/s.
    private func settle(_ pace: BulkPace, rate: Int, roundTrip: Int, record: Int = 1_000) -> Int {
        var time = 0
        for _ in 0..<200 {
            let records = max(1, pace.requestBytes / record)
            time = max(roundTrip, pace.width * records * record / rate)
            pace.note(
                bytes: records * record, records: records, to: TabletID(2),
                after: .milliseconds(time))
        }
        return time
    }

    @Test(arguments: [2, 300]) func `a wide line gets the largest requests`(roundTrip: Int) {
        let pace = BulkPace()
        _ = settle(pace, rate: 100_000, roundTrip: roundTrip)
        #expect(pace.requestBytes == Keyspace.bytesOfRequestMax && pace.width == BulkPace.widthMax)
    }

    @Test func `a line that narrows stays busy, with a short queue`() {
        let pace = BulkPace()
        _ = settle(pace, rate: 100_000, roundTrip: 30)
        #expect((150...260).contains(settle(pace, rate: 800, roundTrip: 30)))
    }

    @Test func `a delay that the import does not cause does not slow it for good`() {
        let pace = BulkPace()
        _ = settle(pace, rate: 100_000, roundTrip: 2)
        _ = settle(pace, rate: 100_000, roundTrip: 400)
        #expect(pace.requestBytes == Keyspace.bytesOfRequestMax && pace.width == BulkPace.widthMax)
    }

    @Test func `a far tablet beside a near one is no queue`() {
        let pace = BulkPace()
        for step in 0..<100 {
            let isNear = step % 10 == 0
            pace.note(
                bytes: pace.requestBytes, records: 9, to: TabletID(isNear ? 2 : 3),
                after: .milliseconds(isNear ? 2 : 600))
        }
        #expect(pace.requestBytes == Keyspace.bytesOfRequestMax)
    }

    @Test func `large records on a narrow line go two at a time`() {
        let pace = BulkPace()
        _ = settle(pace, rate: 100_000, roundTrip: 30)
        _ = settle(pace, rate: 800, roundTrip: 30, record: 4_000_000)
        #expect(pace.width == 2)
    }

    @Test func `small requests to several tablets share the size of one request`() {
        /// Returns the number of tablets that a call writes at the same time.
        func width(records: Int, valueBytes: Int, _ pace: BulkPace?) -> Int {
            let all = [(key: Bytes(), value: Bytes(Array(repeating: 1, count: valueBytes)))]
            let load = Keyspace.Load(of: Array(repeating: 0, count: records), in: all)
            var (underWay, count) = (Keyspace.Load(), 0)
            while underWay.hasRoom(for: load, pace) {
                underWay.add(load, times: 1)
                count += 1
            }
            return count
        }
        let pace = BulkPace()
        #expect(width(records: 4, valueBytes: pace.requestBytes / 32, pace) == 8)
        #expect(width(records: 4, valueBytes: pace.requestBytes, pace) == 1)
        #expect(width(records: 200, valueBytes: 1, pace) == 2)
        #expect(width(records: 1, valueBytes: 1, pace) == 32)
        #expect(width(records: 4, valueBytes: pace.requestBytes, nil) == 32)
    }
}
