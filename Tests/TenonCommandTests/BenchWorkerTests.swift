import ArgumentParser
import TenonClient
import TenonCore
import TenonTestTraits
import TenonText
import Testing

@testable import TenonDataCommands
@testable import tenon

@Suite(.waits) struct BenchWorkerTests {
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

    private func plan(_ workload: BenchWorkload) -> BenchPlan {
        BenchPlan(
            workload: workload, keyspace: "default", clients: 3, executor: .client,
            keys: BenchKeys(count: 2, valueSize: 1), seconds: 2, rate: 5, isSkewed: false)
    }

    private func balance(_ values: Bytes...) -> BenchData.Balance {
        values.reduce(into: BenchData.Balance()) { $0.add($1, version: .zero) }
    }

    @Test(arguments: ["--rate", "--seconds"], ["inf", "nan", "1e300", "0"])
    func `a benchmark refuses a number that gives no schedule`(option: String, value: String) throws
    {
        _ = try Bench.parse(["--workload", "put", option, "0.5"])
        #expect(throws: (any Error).self) { try Bench.parse(["--workload", "put", option, value]) }
    }

    @Test func `after the end of a run, due requests are counted and not sent`() async throws {
        let client = try TenonClient(endpoints: [Endpoint("127.0.0.1:1")])
        await client.shutdown()
        var results: [BenchWorker.Result] = []
        for number in 0..<3 {
            let worker = BenchWorker(
                plan(.put), client.keyspace("default"), number: number, seed: 1)
            results.append(await worker.run(from: .now - .seconds(3)))
        }
        let report = BenchReport(
            plan: plan(.put), seconds: 2, results: results, comparison: .init(), nodes: [],
            clientCPUSeconds: 0)
        #expect(report.errors == 0)
        #expect(try JSONText.encode(report, pretty: false).contains(#""unsent":10"#))
        #expect(report.text.contains("not sent: 10 due requests"))
    }

    @Test func `half of a transfer fails the benchmark`() {
        func report(_ closing: BenchData.Balance) -> BenchReport {
            BenchReport(
                plan: plan(.transfer), seconds: 2, results: [],
                comparison: .init(from: balance("5"), to: closing), nodes: [], clientCPUSeconds: 0)
        }
        #expect(report(balance("6", "-1")).isVerified)
        #expect(report(balance("6")).violation == "the sum of the accounts has changed by 1")
    }

    @Test func `only two equal passes over the accounts give a sum`() async {
        var passes = [balance("1"), balance("1", "-1"), balance("1", "-1")]
        #expect(await BenchData.Balance.settled { passes.removeFirst() }?.sum == 0)
        passes = [balance("1"), balance("2"), balance("3")]
        #expect(await BenchData.Balance.settled { passes.removeFirst() } == nil)
    }
}
