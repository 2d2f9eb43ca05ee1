import TenonCore
import TenonNodeSettings
import TenonPeerWire
import TenonPeers
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// The history that scans read stays while they go on (Rule S4).
@Suite struct `The history under a scan` {
    private let start = Instant(nanoseconds: 1_000_000_000)
    private let version = Timestamp(7)
    private func token(_ key: String) -> Bytes {
        PageToken(key: Bytes(key), version: Timestamp(7), isReversed: false).encoded()
    }

    /// Returns a cluster with 30 keys, which keeps old versions for one second.
    private func filledCluster(seed: UInt64) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.retention = .seconds(1)
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        for number in 10..<40 { #expect(cluster.put(Bytes("k\(number)"), "old") != nil) }
        return cluster
    }

    private func page(
        _ cluster: SimulatedCluster, after token: Bytes?
    ) -> (keys: Int, next: Bytes?, version: Timestamp)? {
        let scan = ScanRequest(from: Bytes(), to: nil, limit: 5, page: token)
        guard case .answer(.page(let items, let next, let point)) = cluster.call(.scan(scan)) else {
            return nil
        }
        return (items.count, next, point.version)
    }

    @Test func `a scan reads at one version, however slowly its client takes the pages`() throws {
        let cluster = filledCluster(seed: 1)
        let first = try #require(page(cluster, after: nil))
        var (keys, next) = (first.keys, first.next)
        var changes = 0
        while let token = next {
            for _ in 0..<5 {
                cluster.run(for: .seconds(2))
                changes += 1
                #expect(cluster.put("k39", Bytes("\(changes)")) != nil)
            }
            let found = try #require(page(cluster, after: token), "after \(keys) keys")
            #expect(found.version == first.version)
            (keys, next) = (keys + found.keys, found.next)
        }
        #expect(keys == 30)
        for _ in 0..<5 {
            cluster.run(for: .seconds(2))
            #expect(cluster.put("k39", "last") != nil)
        }
        let leader = try #require(cluster.leader())
        let status = try #require(cluster.status(leader))
        #expect(status.historyFloor > first.version, "the last page ends the hold")
        #expect(status.oldestScan == .zero)
    }

    @Test func `a replica that starts again and then leads knows of the scans under way`() throws {
        let cluster = filledCluster(seed: 3)
        let first = try #require(page(cluster, after: nil))
        let server = try #require(cluster.leader())
        for node in 1...3 where node != server {
            cluster.crash(node)
            cluster.start(node)
            cluster.run(for: .seconds(1))
        }
        cluster.crash(server)
        for change in 0..<5 {
            cluster.run(for: .seconds(2))
            #expect(cluster.put("k39", Bytes("\(change)")) != nil)
        }
        let next = try #require(page(cluster, after: first.next))
        #expect(next.version == first.version)
    }

    @Test func `a replica that served a page, started again and leads still holds the version`()
        throws
    {
        let cluster = filledCluster(seed: 4)
        let first = try #require(page(cluster, after: nil))
        let server = try #require(cluster.leader())
        // The hold needs a moment to reach the other replicas.
        cluster.run(for: .milliseconds(10))
        cluster.crash(server)
        cluster.start(server)
        cluster.run(for: .seconds(2))
        let status = try #require(cluster.status(server))
        #expect(status.oldestScan == first.version)
    }

    /// Seed 64000451 of the simulator.
    @Test func `a new leader that has missed a hold learns the hold from its voters`() throws {
        let cluster = filledCluster(seed: 7)
        let server = try #require(cluster.leader())
        let successor = server % 3 + 1
        var loss = Disturbance()
        loss.lostPerMille = 1_000
        loss.receiver = cluster.host(successor).nodeID
        let disturbance = cluster.begin(loss)
        let first = try #require(page(cluster, after: nil))
        cluster.endDisturbance(disturbance)
        cluster.run(for: .milliseconds(200))
        #expect(cluster.status(successor)?.oldestScan == .zero)

        cluster.host(server).node?.peers.tell(
            .setLeader(TabletID(2), cluster.host(successor).nodeID),
            to: cluster.host(server).nodeID)
        #expect(cluster.run(within: .seconds(5)) { cluster.leader() == successor })
        #expect(cluster.status(successor)?.oldestScan == first.version)
        for change in 0..<5 {
            #expect(cluster.put("k39", Bytes("\(change)")) != nil)
            cluster.run(for: .seconds(2))
        }
        #expect(page(cluster, after: first.next)?.version == first.version)
    }

    @Test func `a scan goes on in the half of a tablet that was split under it`() throws {
        let cluster = filledCluster(seed: 5)
        let first = try #require(page(cluster, after: nil))
        #expect(cluster.direct(.splitTablet(TabletID(2), at: "k12")) == nil)
        for change in 0..<5 {
            cluster.run(for: .seconds(2))
            #expect(cluster.put("k39", Bytes("\(change)")) != nil)
        }
        let half = try #require(cluster.leader(of: TabletID(3)))
        let status = try #require(cluster.status(half, TabletID(3)))
        #expect(status.historyFloor <= first.version)
    }

    @Test func `a replica that is new to the tablet hears of the scans under way`() throws {
        var options = ClusterOptions(seed: 6)
        options.spareCount = 1
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        for number in 10..<40 { #expect(cluster.put(Bytes("k\(number)"), "old") != nil) }
        let first = try #require(page(cluster, after: nil))
        #expect(cluster.join(4) == nil)
        #expect(cluster.direct(.remove(node: "n1", replacement: "n4")) == nil)
        #expect(
            cluster.run(within: .seconds(60), every: .milliseconds(50)) {
                cluster.directory?.node(named: "n1") == nil
            })
        let newcomer = try #require(cluster.host(4).node?.tablets.prepare(TabletID(2)))
        #expect(newcomer.history.holds.oldest(now: cluster.now) == first.version)
    }

    @Test func `nodes that tell each other of a scan do not make it last longer`() {
        var (one, other) = (HistoryHolds(), HistoryHolds())
        one.heard(Timestamp(5), from: NodeID(3), now: start)
        var now = start
        for _ in 0..<30 {
            now = now + .seconds(30)
            // A later scan has a later end, which is not that of the first one.
            one.heard(Timestamp(9), from: NodeID(4), now: now)
            tell(one, to: &other, now: now)
            tell(other, to: &one, now: now)
        }
        #expect(one.oldest(now: now) == Timestamp(9))
        #expect(other.oldest(now: now) == Timestamp(9))
    }

    private func tell(_ holds: HistoryHolds, to other: inout HistoryHolds, now: Instant) {
        for word in holds.words(of: TabletID(2), now: now) {
            guard case .historyRemembered(_, let version, let span) = word else { continue }
            other.heard(remembered: version, for: span, now: now)
        }
    }

    @Test func `of two scans at one version, the end of one leaves the hold of the other`() {
        var holds = HistoryHolds()
        for _ in 0..<2 { holds.served(version, after: nil, next: token("b"), now: start) }
        holds.served(version, after: token("b"), next: nil, now: start)
        #expect(holds.oldest(now: start) == Timestamp(7))
        holds.served(version, after: token("b"), next: nil, now: start)
        #expect(holds.oldest(now: start) == nil)
    }

    /// Seed 430000093 of the simulator.
    @Test func `a scan that moves to another replica ends no hold for the others that stay behind`()
    {
        var holds = HistoryHolds()
        // The word of a replica that served two scans, of versions 7 and 9.
        holds.heard(Timestamp(7), from: NodeID(2), now: start)
        holds.served(version, after: token("b"), next: nil, now: start)
        #expect(holds.oldest(now: start) == Timestamp(7))
    }

    @Test func `the first hold of a restarted replica does not replace its earlier hold`() {
        var holds = HistoryHolds()
        holds.heard(Timestamp(5), from: NodeID(2), now: start)
        holds.keepHold(of: NodeID(2), now: start + .seconds(1))
        holds.heard(Timestamp(9), from: NodeID(2), now: start + .seconds(1))
        #expect(holds.oldest(now: start + .seconds(1)) == Timestamp(5))
        // The earlier hold keeps its end.
        #expect(holds.oldest(now: start + HistoryHolds.patience) == Timestamp(9))
    }

    @Test func `a version that is read later is held when a client asks for it`() throws {
        var options = ClusterOptions(seed: 2)
        options.retention = .seconds(1)
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let version = try #require(cluster.put("a", "old"))
        let hold = ScanRequest(from: Bytes(), to: nil, limit: 0, at: version)
        #expect(cluster.call(.scan(hold)).isPage)
        for _ in 0..<10 {
            cluster.run(for: .seconds(2))
            #expect(cluster.put("a", "new") != nil)
        }
        #expect(cluster.call(.scan(ScanRequest(from: "a", to: nil, limit: 9, at: version))).isPage)
    }

    @Test func `a hold ends when all its owners have released it`() {
        var holds = HistoryHolds()
        let (first, second) = (ConnectionID(1), ConnectionID(2))
        for owner in [first, second, first] { holds.renew(version, for: owner, now: start) }
        holds.served(version, after: nil, next: token("b"), to: first, now: start)
        for _ in 0..<2 { holds.release(version, for: first) }
        holds.release(version.next, for: second)
        #expect(holds.oldest(now: start) == version)
        holds.release(version, for: second)
        #expect(holds.isEmpty)
        for owner in [nil, first] { holds.renew(version, for: owner, now: start) }
        holds.release(version, for: first)
        #expect(holds.oldest(now: start) == version)
    }

    @Test(arguments: ["page", "export", "word"])
    func `a hold beyond the bound is kept until its end`(kind: String) {
        var holds = HistoryHolds()
        func hold(_ version: Timestamp, now: Instant) {
            switch kind {
            case "page": holds.served(version, after: nil, next: token("\(version)"), now: now)
            case "export": holds.renew(version, now: now)
            default: holds.heard(remembered: version, for: HistoryHolds.patience, now: now)
            }
        }
        for number in 0..<1_024 { hold(Timestamp(UInt64(10_000 + number)), now: start) }
        let later = start + .seconds(5)
        for number in 0..<100 { hold(Timestamp(UInt64(20_000 + number)), now: later) }
        let oldest = holds.oldest(now: start + HistoryHolds.patience) ?? .newest
        #expect(oldest <= Timestamp(20_000) && oldest > Timestamp(10_000))
        #expect(holds.oldest(now: later + HistoryHolds.patience) == nil)
    }

    @Test func `a scan of a large cluster may take longer, unless an operator has set its time`()
        throws
    {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        var configuration = try #require(cluster.form() ? cluster.host(1).node : nil).configuration
        #expect(configuration.scanRetention(tabletCount: 3) == .seconds(3_600))
        #expect(configuration.scanRetention(tabletCount: 1_000) == .seconds(100_000))
        configuration.scanRetention = .seconds(5)
        #expect(configuration.scanRetention(tabletCount: 1_000) == .seconds(5))
    }

    @Test func `a scan that is given up holds nothing for ever`() {
        var holds = HistoryHolds()
        holds.served(version, after: nil, next: token("b"), now: start)
        holds.heard(Timestamp(5), from: NodeID(2), now: start)
        #expect(holds.oldest(now: start) == Timestamp(5))
        #expect(holds.oldest(now: start + HistoryHolds.patience) == nil)
    }

    @Test func `the other replicas hear of a hold once, and of its end`() {
        var holds = HistoryHolds()
        holds.served(version, after: nil, next: token("b"), now: start)
        let words = (0..<2).map { _ in holds.takeWord(now: start) }
        #expect(words == [Timestamp(7), nil])
        holds.served(version, after: token("b"), next: nil, now: start)
        let last = holds.takeWord(now: start)
        #expect(last == .zero)
    }
}

extension CallResult {
    fileprivate var isPage: Bool {
        if case .answer(.page) = self { return true }
        return false
    }
}
