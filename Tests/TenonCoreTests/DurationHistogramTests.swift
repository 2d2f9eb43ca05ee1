import TenonCore
import Testing

@Suite struct DurationHistogramTests {
    private func bucket(of span: TimeSpan) -> Int? {
        var histogram = DurationHistogram()
        histogram.record(span)
        return (0...DurationHistogram.boundCount).first { histogram[$0] == 1 }
    }

    @Test func `a bound belongs to its own bucket, and the next nanosecond to the next`() {
        for place in 0..<DurationHistogram.boundCount {
            let bound = DurationHistogram.bound(of: place)
            #expect(bucket(of: bound) == place)
            #expect(bucket(of: TimeSpan(nanoseconds: bound.nanoseconds + 1)) == place + 1)
        }
        #expect(DurationHistogram.bound(of: 0) == TimeSpan(nanoseconds: 61_035))
        #expect(DurationHistogram.bound(of: 18) == .seconds(16))
    }

    @Test func `no duration is too short or too long`() {
        #expect(bucket(of: .zero) == 0)
        #expect(bucket(of: TimeSpan(nanoseconds: .max)) == DurationHistogram.boundCount)
    }

    @Test func `percentiles of a period leave out earlier durations`() throws {
        var histogram = DurationHistogram()
        #expect(histogram.percentile(99) == nil)
        for _ in 0..<1_000 { histogram.record(.seconds(3)) }
        let earlier = histogram
        for step in 1...1_000 { histogram.record(.milliseconds(step)) }
        let period = histogram.since(earlier)
        #expect(period.count == 1_000 && period.sumMicroseconds == 500_500_000)
        #expect(period.percentile(50)?.wholeMilliseconds == 500)
        #expect((985...995).contains(try #require(period.percentile(99)).wholeMilliseconds))
    }
}
