import TenonClient
import TenonCore
import TenonDrills
import TenonTestTraits
import Testing

@Suite(.waits) struct WaitingTests {
    private struct Failure: Error, Equatable { var number: Int }

    @Test func `polling looks once without time, and otherwise until it finds a value`()
        async throws
    {
        var looks = 0
        func look() -> Int? {
            looks += 1
            return looks == 3 ? looks : nil
        }
        #expect(try await Polling.value(within: .zero, look) == nil && looks == 1)
        #expect(try await Polling.value(within: .seconds(3_600), every: .zero, look) == 3)
    }

    @Test(arguments: [(Duration.zero, 1), (.seconds(3_600), 3)])
    func `only passing errors are retried, and only in time`(limit: Duration, last: Int) async {
        var attempts = 0
        await #expect(throws: Failure(number: last)) {
            try await Polling.retrying(within: limit, every: .zero) {
                $0 as? Failure != Failure(number: 3)
            } _: {
                attempts += 1
                throw Failure(number: attempts)
            }
        }
    }

    @Test(arguments: [false, true])
    func `work ends before the call, and the error of the body comes first`(bodyFails: Bool) async {
        let hasEnded = Locked(false)
        await #expect(throws: Failure(number: bodyFails ? 1 : 2)) {
            try await StopFlag.running { flag in
                while !flag.isSet { await Task.yield() }
                hasEnded.withLock { $0 = true }
                throw Failure(number: 2)
            } around: {
                if bodyFails { throw Failure(number: 1) }
            }
        }
        #expect(hasEnded.withLock { $0 })
    }
}
