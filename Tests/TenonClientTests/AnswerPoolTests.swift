import TenonClient
import TenonCore
import TenonDispatch
import Testing

@Suite struct AnswerPoolTests {
    @Test func `one request at a time exceeds the pool, and its end frees its answers`() {
        let pool = AnswerPool(bytesMax: 100)
        let (first, third) = (AnswerPool.Claim(on: pool), AnswerPool.Claim(on: pool))
        var second: AnswerPool.Claim? = AnswerPool.Claim(on: pool)
        #expect(first.take(60, of: TabletID(2)))
        #expect(second?.take(60, of: nil) == true && second?.take(60, of: nil) == true)
        #expect(!first.take(1, of: nil) && !third.take(1, of: nil))
        second = nil
        #expect(third.take(90, of: nil) && !first.take(1, of: nil))
        first.release(TabletID(2))
        #expect(first.take(10, of: nil))
    }
}
