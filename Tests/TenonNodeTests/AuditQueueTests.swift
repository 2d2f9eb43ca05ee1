import TenonCore
import TenonDirectory
import TenonNodeLoop
import TenonSimulator
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonRequestGate

/// The events that nodes pass on for the audit log. Until a test calls `recordEvents`, the log is
/// not writable.
@Suite struct AuditQueueTests {
    @Test(arguments: [(AuditMode.off, []), (.writes, ["put"]), (.all, ["put", "get"])])
    func `the mode decides which requests are recorded`(_ mode: AuditMode, _ verbs: [String]) throws
    {
        let cluster = try SimulatedCluster.secured()
        try cluster.change(.setAudit(keyspace: "default", mode))
        let version = try #require(cluster.put("a", "1"))
        #expect(cluster.text(of: "a") == "1")
        let events = cluster.recordEvents().filter { $0.keys == ["a"] }
        #expect(events.map(\.verb) == verbs)
        #expect(events.map(\.number) == Array([version.rawValue, 1].prefix(verbs.count)))
    }

    @Test(arguments: [AuditMode.off, .writes])
    func `each deletion of a range is recorded once`(_ mode: AuditMode) throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        try cluster.change(.setAudit(keyspace: "default", mode))
        let deletion = Operation.deleteRange(from: "a", to: "b")
        for write in [deletion, .transaction(Transaction(conditions: [], then: [deletion]))] {
            #expect(cluster.write(write, tablet: TabletID(2)).isAnswered)
        }
        let events = cluster.recordEvents().filter { $0.keys == ["a"] }
        #expect(events.map(\.verb) == ["delete range", "transaction"])
        #expect(events.map(\.detail) == ["", "with delete range"])
        #expect(events.allSatisfy { $0.principal == "admin" && $0.number > 0 })
    }

    @Test func `a read of a lifetime counts its value`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        #expect(cluster.put("a", "1") != nil)
        try cluster.change(.setAudit(keyspace: "default", .all))
        for (key, count) in [("a", 1), ("b", 0)] as [(Bytes, UInt64)] {
            #expect(cluster.call(.lifetime(key: key), tablet: TabletID(2)).isAnswered)
            #expect(cluster.recordEvents().filter { $0.keys == [key] }.map(\.number) == [count])
        }
    }

    @Test func `a strict keyspace answers only after the record`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        try cluster.change(.setAudit(keyspace: "default", .strict))
        #expect(
            cluster.ask(1, .get(key: "a", at: nil), within: .seconds(3))
                == .refusal(AuditQueue.notRecorded))
        var result: CallResult?
        cluster.client.start(.get(key: "a", at: nil), tablet: TabletID(2), within: .seconds(2)) {
            result = $0
        }
        cluster.run(for: .milliseconds(300))
        #expect(result == nil)
        cluster.recordEvents()
        #expect(result?.isAnswered == true)
    }

    @Test func `a node passes on no events until the audit log has replicas`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let node = try #require(cluster.host(1).node)
        cluster.recordEvents()
        func passedVerbs(withVoters voters: [Member]) -> [String]? {
            var directory = node.cluster.directory
            directory.version = directory.version.next
            directory.tablets[directory.tablets.count - 1].voters = voters
            _ = node.cluster.update(IndexedDirectory(directory))
            node.gate.access.continueAudit(now: cluster.now + .seconds(10))
            return node.loop.effects.auditEvents?.map(\.verb)
        }
        let voters = try #require(node.cluster.directory.tablets.last?.voters)
        node.record(AuditEvent("test", by: "admin", from: "here", at: cluster.wallTime))
        #expect(passedVerbs(withVoters: []) == nil)
        #expect(passedVerbs(withVoters: voters) == ["test"])
    }

    @Test func `a full queue serves on, and records the gap`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1, auditBytesMax: 4_096)
        try cluster.change(.setAudit(keyspace: "default", .writes))
        cluster.recordEvents()
        for _ in 0..<100 { #expect(cluster.put("a", "1") != nil) }
        let events = cluster.recordEvents()
        let lost = events.filter { $0.verb == AuditEvent.gapVerb }.map(\.number).reduce(0, +)
        #expect(lost > 50 && Int(lost) + events.count { $0.keys == ["a"] } == 100)
        let summaries = events.filter {
            $0.verb == "put" && $0.principal == "admin" && $0.keys == []
        }
        #expect(summaries.map { UInt64($0.repeats) }.reduce(0, +) == lost)
    }

    @Test func `a strict write does not run if its event has no space`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1, auditBytesMax: 4_096)
        try cluster.change(.setAudit(keyspace: "default", .strict))
        let key = Bytes(String(repeating: "k", count: 5_000))
        #expect(cluster.put(key, as: cluster.client).lastRefusal == AuditQueue.full)
    }

    @Test func `denials with long keys hide no other denial`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        let (loud, quiet) = (cluster.client(.client("loud")), cluster.client(.client("quiet")))
        let key = String(repeating: "k", count: 30_000)
        for number in 0..<50 { #expect(cluster.put(Bytes("\(key)\(number)"), as: loud).isDenied) }
        #expect(cluster.put(Bytes(key), as: quiet).isDenied)
        #expect(cluster.recordEvents().contains { $0.principal == "quiet" && $0.verb == "put" })
    }

    @Test func `equal denials become one event, and displace no other event`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1, auditBytesMax: 4_096)
        try cluster.change(.setAudit(keyspace: "default", .writes))
        let stranger = cluster.client(.client("stranger"))
        for number in 0..<200 {
            #expect(cluster.put(number < 100 ? "same" : Bytes("k\(number)"), as: stranger).isDenied)
        }
        #expect(cluster.put("a", "1") != nil)
        let events = cluster.recordEvents()
        #expect(events.filter { $0.keys == ["same"] }.map(\.repeats) == [100])
        #expect(events.contains { $0.keys == ["a"] && $0.outcome == .done })
    }

    @Test func `the event of a cluster change survives a crash of all nodes`() throws {
        let cluster = try SimulatedCluster.secured()
        #expect(cluster.call(.direct(.drain(node: "n2")), tablet: .directory).isAnswered)
        for node in 1...3 {
            cluster.crash(node)
            cluster.host(node).auditBatches = []
        }
        cluster.startAll()
        #expect(
            cluster.recordEvents(for: .seconds(6)).contains {
                $0.verb == "node drain" && $0.principal == "admin"
            })
        #expect(
            cluster.hosts.allSatisfy {
                $0.node?.control.replica.controller.state.events.isEmpty == true
            })
    }

    @Test func `an idle node writes a record each minute`() {
        var configuration = NodeConfiguration(name: "n1", members: [])
        configuration.auditSecret = Secret("secret")
        let queue = AuditQueue(of: NodeID(1), configuration)
        #expect(
            [59, 60].map {
                queue.takeBatch(now: .zero + .seconds($0), time: .never, isUrgent: false)
            } == [nil, []])
    }
}
