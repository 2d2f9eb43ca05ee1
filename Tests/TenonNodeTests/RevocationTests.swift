import TenonCore
import TenonDataDirectory
import TenonDirectory
import TenonSimulator
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNode
@testable import TenonReplica

/// Rule P1. The scenario `revocations` adds splits and uninformed leaders.
@Suite struct RevocationTests {
    @Test func `a write at a leader that is cut off never commits after the revocation`() throws {
        let cluster = try SimulatedCluster.secured()
        let client = try cluster.principal("p", may: .write)
        let leader = try #require(cluster.leader())
        cluster.isolate(leader)
        var result: CallResult?
        let write = client.write(.put(key: "late", value: "1", condition: .none))
        client.start(write, tablet: TabletID(2), within: .milliseconds(300), at: leader - 1) {
            result = $0
        }
        cluster.run(for: .seconds(3))
        try cluster.change(.revoke(principal: "p", role: nil))
        var report = try cluster.accessReport()
        // A tablet that changes its leader just now reports its floor a moment later.
        for _ in 0..<20 where !report.tabletsBehind.isEmpty {
            cluster.run(for: .milliseconds(100))
            report = try cluster.accessReport()
        }
        #expect(report.tabletsBehind.isEmpty)
        #expect(report.nodesBehind + report.nodesSilent == ["n\(leader)"])
        cluster.heal()
        #expect(cluster.call(write, as: client, at: leader).isDenied)
        #expect(
            cluster.awaitEqualReplicas() && result?.isAnswered == false
                && cluster.text(of: "late") == nil)
    }

    @Test func `the floor waits until a majority has saved the rules, and survives a restart`()
        throws
    {
        let cluster = try SimulatedCluster.secured()
        let client = try cluster.principal("p", may: .write)
        for node in [1, 2] { cluster.holdWritingJobs(of: node) }
        try cluster.change(.revoke(principal: "p", role: nil))
        #expect(try cluster.accessReport().tabletsBehind == [TabletID(2), TabletID(3)])
        for node in [1, 2] { cluster.releaseWritingJobs(of: node) }
        cluster.run(for: .seconds(1))
        let report = try cluster.accessReport()
        #expect(report.isInForce)
        cluster.host(1).node?.tablets.prepare(TabletID(2))?.storeWork.wantFlush()
        cluster.run(for: .seconds(1))
        for node in 1...3 { cluster.crash(node) }
        cluster.start(1)
        #expect(cluster.host(1).node?.tablets.peek(TabletID(2))?.rulesFloor == report.rules.floor)
        #expect(cluster.host(1).node?.accessRules.version == report.rules.version)
        #expect(cluster.put("a", as: client, at: 1).isDenied)
    }

    @Test func `a tablet that was split before its floor waits for the new tablet`() throws {
        let cluster = try SimulatedCluster.secured(nodes: 1)
        try cluster.change(.revoke(principal: "admin", role: "custodian"))
        let state = try #require(cluster.host(1).node?.control.replica.controller.state)
        var controller = AccessController()
        controller.take(
            FloorReport(tablet: TabletID(2), generation: Generation(2), floor: state.rules.floor))
        controller.take(
            FloorReport(tablet: TabletID(3), generation: .first, floor: state.rules.floor))
        #expect(controller.tabletsBehind(in: state) == [TabletID(2)])
    }

    @Test func `a right ends at its date, also on an open connection`() throws {
        let cluster = try SimulatedCluster.secured()
        let client = try cluster.principal("p", may: .write) {
            $0.until = cluster.wallTime.later(by: .seconds(3))
        }
        #expect(cluster.put("a", as: client).isAnswered)
        cluster.run(for: .seconds(3))
        #expect(cluster.put("a", as: client).isDenied)
    }

    @Test func `a revocation covers earlier certificates, and no later one`() throws {
        let cluster = try SimulatedCluster.secured()
        let early = try cluster.principal("p", may: .write)
        try cluster.change(
            .revokeCertificates(Revocation(.client("p"), issuedThrough: cluster.wallTime)))
        #expect(cluster.put("a", as: early).isDenied)
        #expect(cluster.put("a", as: cluster.client(.client("p"))).isAnswered)
    }

    @Test func `a token acts as its principal until it is revoked`() throws {
        let cluster = try SimulatedCluster.secured()
        _ = try cluster.principal("p", may: .write)
        try cluster.change(.addToken(ServiceToken(digest: "right", principal: "p", until: .never)))
        let gateway = cluster.client(.client("gateway"), token: "right")
        #expect(cluster.put("a", as: gateway).isAnswered)
        #expect(cluster.put("a", as: cluster.client(.client("admin"), token: "wrong")).isDenied)
        try cluster.change(.revokeTokens(principal: "p"))
        #expect(cluster.put("a", as: gateway).isDenied)
    }

    @Test func `a node with damaged rules serves nobody until it has another copy`() throws {
        let cluster = try SimulatedCluster.secured()
        try cluster.change(.revoke(principal: "admin", role: "operator"))
        for node in 1...3 { cluster.crash(node) }
        try cluster.host(1).disk.replace("rules", in: SimulatedHost.directory, with: [1, 2, 3])
        cluster.start(1)
        let admin = cluster.client(.client("admin"))
        #expect(!cluster.call(.acceptClock, as: admin, at: 1).isAnswered)
        cluster.start(2)
        cluster.run(for: .seconds(2))
        #expect(cluster.call(.acceptClock, as: admin, at: 1).isDenied)
    }

    @Test func `rules that tablet 1 has lost in a recovery return from any node`() throws {
        let cluster = try SimulatedCluster.secured()
        let client = try cluster.principal("p", may: .write)
        var newer = try #require(cluster.host(3).node?.accessRules)
        newer.grants.removeAll { $0.principal == "p" }
        (newer.version, newer.floor) = (newer.version.next, newer.version.next)
        cluster.host(3).node?.control.rules.adopt(newer)
        cluster.run(for: .seconds(1))
        try cluster.change(.grant(Grant(principal: "other", role: "auditor", until: .never)))
        #expect(cluster.put("a", as: client).isDenied)
    }
}
