import TenonClient
import TenonCore
import Testing

@testable import TenonDataCommands
@testable import tenon

@Suite struct BenchWorkerTests {
    @Test func `a benchmark's client pauses after a call that is refused at once`() async throws {
        let client = try TenonClient(endpoints: [Endpoint("127.0.0.1:1")])
        await client.shutdown()
        let plan = BenchPlan(
            workload: .put, keyspace: "default", clients: 1, executor: .client,
            keys: BenchKeys(count: 1, valueSize: 1), seconds: 0.2, rate: nil, isSkewed: false)
        let worker = BenchWorker(plan, client.keyspace("default"), number: 0, seed: 1)

        let result = await worker.run(from: .now)

        #expect(result.errors <= 21, "0.2 s have time for 20 pauses")
    }
}
