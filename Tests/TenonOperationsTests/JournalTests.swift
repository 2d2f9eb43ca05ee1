import TenonCore
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct JournalTests {
    @Test func `a ring keeps the newest elements in their order`() {
        var ring = Ring<Int>(capacity: 3)
        for number in 1...7 { ring.append(number) }
        #expect(ring.elements == [5, 6, 7] && ring[age: 0] == 7 && ring[age: 2] == 5)
    }

    @Test func `thousands of new leaders do not displace the event that explains them`() {
        var journal = Journal()
        journal.add(Notice(.warning, .modeChanged, "node lost"), at: Sample.time)
        for _ in 0..<10_000 { journal.add(Notice(.info, .leaderElected, "leads"), at: Sample.time) }
        let events = journal.events.elements
        #expect(events.first?.notice.event == .modeChanged)
        #expect(events.count + events.reduce(0) { $0 + Int($1.repeats) } == 10_001)
        #expect(journal.counts[.leaderElected] == 10_000)
    }

    @Test func `a mode is reported once, after it has lasted`() {
        var watch = ModeWatch()
        let modes: [ClusterMode] =
            [.majorityLost, .normal] + Array(repeating: .nodeLost, count: 5)
            + Array(repeating: .normal, count: 5)
        #expect(
            modes.compactMap { watch.note($0, silent: ["n2"])?.text } == [
                "the mode has changed from normal to node-lost: no answer from n2",
                "the mode has changed from node-lost to normal",
            ])
    }

    @Test func `a founder that has not started yet is not lost`() {
        let directory = Sample.directory()
        var reading = NodeReading(
            summary: Sample.status(of: directory.nodes[0], in: directory), replicas: [],
            metrics: NodeMetrics(), directory: directory)
        reading.summary.peers = [
            NodeStatus.Peer(
                node: NodeID(2), isConnected: false, roundTripMicroseconds: 0, problem: "refused")
        ]
        #expect(reading.lostNodes == [NodeID(2)])
        reading.summary.state = "forming"
        #expect(reading.lostNodes == [])
    }

    @Test func `a node that reads its folder is live, and not ready`() async {
        let observer = NodeObserver(name: "n1", at: Sample.time)
        #expect(observer.isLive && observer.unreadyReasons.count == 1)
        #expect(await observer.metrics() == nil)
        observer.pulse(unreadyReasons: [], at: ClusterMoment(time: Sample.time)) { .zero }
        #expect(observer.isLive && observer.unreadyReasons.isEmpty)
    }

    @Test func `the time of the cluster includes a stall within the last turn`() {
        let (observer, stall) = (NodeObserver(name: "n1", at: Sample.time), TimeSpan.seconds(9_000))
        #expect(!observer.moment.isAgreed)
        observer.pulse(unreadyReasons: [], at: ClusterMoment(time: Sample.time)) { stall }
        #expect(observer.time >= Sample.time.later(by: stall) && observer.moment.isAgreed)
    }
}
