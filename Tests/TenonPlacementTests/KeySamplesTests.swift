import TenonCore
import TenonPlacement
import Testing

@Suite struct KeySamplesTests {
    /// Returns the cuts after 600 requests. `keys` gets the request's number and two random numbers
    /// of three digits.
    private func cuts(_ keys: (Int, UInt64, UInt64) -> (String, String)) -> [LoadReport.Cut] {
        var (samples, random) = (KeySamples(), SeededGenerator(seed: 1))
        for number in 0..<600 {
            let (one, other) = keys(number, 100 + random.below(900), 100 + random.below(900))
            samples.add(RequestSample(Bytes(min(one, other))...Bytes(max(one, other))))
        }
        return samples.cuts()
    }

    @Test func `each cut states its share, and keeps the keys of an account together`() {
        let cuts = cuts { _, account, _ in ("\(account)/balance", "\(account)/limit") }
        #expect((20...LoadReport.cutsMax).contains(cuts.count))
        for cut in cuts {
            let below = (100..<1_000).count { Bytes("\($0)/") < cut.key } / 9
            #expect(abs(cut.percentBelow - below) <= 6 && cut.key.count <= 3, "\(cut)")
        }
    }

    @Test func `a journal has no cut, but two journals have one between them`() {
        #expect(cuts { number, _, _ in ("\(1_000 + number)", "\(1_000 + number)") }.isEmpty)
        let two = cuts { number, _, _ in
            ("\(number % 2)/\(1_000 + number)", "\(number % 2)/\(1_000 + number)")
        }
        #expect(two.map(\.key) == ["1"])
    }

    @Test func `transfers allow a cut only between banks that do not trade`() {
        #expect(cuts { _, from, to in ("\(from)", "\(to)") }.isEmpty)
        let two = cuts { number, from, to in ("\(number % 2)/\(from)", "\(number % 2)/\(to)") }
        #expect(two.map(\.key) == ["1"])
    }

    /// Returns 500 gets of random keys, of which `change` alters each in turn.
    private func gets(_ change: (Int, inout RequestSample) -> Void) -> KeySamples {
        var (samples, random) = (KeySamples(), SeededGenerator(seed: 1))
        for number in 0..<500 {
            let key = Bytes("\(100 + random.below(900))")
            var sample = RequestSample(key...key)
            change(number, &sample)
            samples.add(sample)
        }
        return samples
    }

    @Test func `a cut states the work that crossing ranges and divided batches would add`() {
        func extras(_ change: (Int, inout RequestSample) -> Void) -> Set<Int> {
            Set(gets(change).cuts().map(\.extraPercent))
        }
        #expect(extras { _, _ in } == [0])
        #expect(extras { _, sample in sample.batchCount = 9 } == [10])
        // One request in twenty has a fifth of the work, and would cost four times as much.
        let wide = extras { number, sample in
            if number % 20 == 0 { (sample.kind, sample.reach) = (.transaction, "0"..."z") }
        }
        #expect(wide == [62])
    }

    @Test func `the partners of a tablet are listed by their share of its work`() {
        let samples = gets { number, sample in
            guard number % 10 < 3 else { return }
            (sample.kind, sample.partner) = (.transaction, TabletID(number % 10 == 0 ? 4 : 5))
        }
        let expected = [(5, 45), (4, 22)].map {
            LoadReport.Partner(tablet: TabletID(UInt64($0)), percent: $1)
        }
        #expect(samples.partners() == expected)
        #expect(KeySamples().partners().isEmpty)
    }
}
