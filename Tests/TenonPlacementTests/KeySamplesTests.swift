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
            samples.add(Bytes(min(one, other))...Bytes(max(one, other)))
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
}
