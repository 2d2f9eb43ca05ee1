import TenonCore
import Testing

@Suite struct TokenBucketTests {
    private let start = Instant.zero + .seconds(10)
    private let burst = TimeSpan.milliseconds(100)

    @Test func `a bucket owes what exceeds its burst, and saves no more than its burst`() {
        var bucket = TokenBucket(burst: burst)
        for now in [start, start + .seconds(60)] {
            #expect(bucket.isFull(now: now) && bucket.wait(behind: burst, now: now) == .zero)
            bucket.take(.milliseconds(130), now: now)
            #expect(bucket.wait(now: now) == .milliseconds(30))
            #expect(bucket.wait(behind: .milliseconds(5), now: now) == .milliseconds(35))
            #expect(bucket.nextStart == now + .milliseconds(30))
            #expect(!bucket.isFull(now: now + .milliseconds(129)))
            #expect(bucket.isFull(now: now + .milliseconds(130)))
        }
    }

    @Test func `a greedy caller gets the rate and one burst, however often it asks`() {
        var (bucket, draws) = (TokenBucket(burst: burst), SeededGenerator(seed: 1))
        let cost = TokenBucket.cost(of: 1, perSecond: 1_000)
        var (now, last, taken) = (start, start, 0)
        while now < start + .seconds(2) {
            while bucket.wait(behind: cost, now: now) == .zero {
                bucket.take(cost, now: now)
                taken += 1
            }
            (last, now) = (now, now + TimeSpan(nanoseconds: draws.below(3_000_000)))
        }
        #expect(taken == (last.since(start) + burst).wholeMilliseconds)
    }

    @Test func `forgiving shortens only a longer debt`() {
        var bucket = TokenBucket(burst: burst)
        bucket.take(.seconds(5), now: start)
        for debtMax in [1, 2] {
            bucket.forgive(beyond: .seconds(debtMax), now: start)
            #expect(bucket.wait(now: start) == .seconds(1))
        }
    }

    @Test func `large costs do not overflow`() {
        #expect(TokenBucket.cost(of: 1 << 60, perSecond: 1 << 58) == .seconds(4))
        var bucket = TokenBucket(burst: .zero)
        bucket.take(TokenBucket.cost(of: .max, perSecond: 1), now: start)
        #expect(bucket.nextStart == .distantFuture)
    }
}
