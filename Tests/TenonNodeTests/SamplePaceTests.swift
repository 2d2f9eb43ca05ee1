import TenonCore
import Testing

@testable import TenonRequestGate

struct SamplePaceTests {
    /// A lone client sends one request between the batches of another one.
    @Test(arguments: [1, 40, 3_000])
    func `the weights estimate each sender, with few samples at any rate`(batchesOfRound: Int) {
        var pace = SamplePace()
        var (estimates, samples) = ([UInt64(0), 0], 0)
        let (sizes, rounds) = ([1, 9], 300)
        for _ in 0..<rounds {
            for sender in repeatElement([0, 1], count: batchesOfRound).joined()
            where pace.count(sizes[sender]) {
                while let (later, weight) = pace.take() {
                    precondition(later < sizes[sender], "the sample lies before the batch")
                    estimates[sender] += weight
                    samples += 1
                }
            }
            pace.endRound()
        }
        for (estimate, size) in zip(estimates, sizes) {
            let truth = size * batchesOfRound * rounds
            #expect(abs(Int(estimate) - truth) < truth / 3)
        }
        #expect(samples < 2 * SamplePace.perRound * rounds)
    }

    @Test func `a flood after silence costs few samples`() {
        var pace = SamplePace()
        var samples = 0
        #expect(pace.count(1_000_000) == true)
        while pace.take() != nil { samples += 1 }
        #expect(samples < 100)
    }
}
