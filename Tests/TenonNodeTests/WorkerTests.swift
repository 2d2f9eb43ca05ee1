import TenonCore
import TenonLog
import TenonNodeSettings
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode

/// Reads of two tablets that arrive in one turn.
@Suite struct WorkerTests {
    private let keys: [(key: Bytes, tablet: TabletID)] = [("0", TabletID(2)), ("z", TabletID(3))]

    /// Reads `value` `count` times from each tablet. The client takes the answers only later.
    ///
    /// - Returns: the turns in which workers shared the tablets, and the bytes that the node held.
    private func read(_ value: Bytes, count: Int, threshold: Int) -> (turns: Int, heldBytes: Int) {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount, options.threads) = (1, 2, 2)
        options.networkDelay = .microseconds(100)...(.microseconds(100))
        options.log = LogConfiguration()
        let cluster = SimulatedCluster(options)
        cluster.host(1).adjust = {
            $0.workerThreshold = threshold
            $0.answerBytesPerConnectionMax = 128 << 10
        }
        #expect(cluster.form())
        for (key, _) in keys { #expect(cluster.put(key, value) != nil) }
        Coverage.clear()
        let pipeline = RequestPipeline(cluster, to: 1)
        for (key, tablet) in keys {
            pipeline.send(Array(repeating: .get(key: key, at: nil), count: count), tablet: tablet)
        }
        cluster.run(for: .milliseconds(20))
        let result = (Coverage.count(of: .tabletsRanSideBySide), pipeline.unreadBytes)
        pipeline.read()
        cluster.run(for: .milliseconds(500))
        let correct = pipeline.answers.values.count {
            if case .value(let found, _) = $0 { found?.bytes == value } else { false }
        }
        #expect(correct == 2 * count)
        return result
    }

    @Test func `a small turn stays on the loop`() {
        #expect(read("v", count: 31, threshold: 32).turns == 0)
        #expect(read("v", count: 32, threshold: 32).turns == 1)
    }

    @Test func `a worker and the loop share the bound of a turn`() {
        #expect(read("v", count: 3 * 128, threshold: 32).turns == 3)
    }

    @Test(arguments: [(16 << 10, 40), (3 << 20, 2)])
    func `workers keep the bound of a client that does not read`(bytes: Int, count: Int) {
        let result = read(Bytes([UInt8](repeating: 7, count: bytes)), count: count, threshold: 0)
        #expect(result.turns > 0)
        #expect(result.heldBytes < (129 << 10) + bytes)
    }
}
