import TenonCore
import TenonDirectory
import TenonNodeLoop
import TenonNodeSettings
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonReplicaHost
@testable import TenonRequestGate

/// Simulated clusters under more load than they, or their quotas, allow (Rules Q1 to Q4).
@Suite(.needs(.optimisedEngine)) struct OverloadTests {
    private let first = InitialDirectory.firstTablet

    /// Returns a cluster in which a tablet serves ``capacity`` scans per second.
    private func slowCluster(nodes: Int = 1) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.turnDelay) = (nodes, .milliseconds(20))
        options.admissionWindowMin = 1_024
        return try formed(options)
    }

    /// Four scans fill a turn of a tablet.
    private let capacity = 200
    private let scan = RequestBody.scan(ScanRequest(from: "", to: "!", limit: 496))

    private func formed(_ options: ClusterOptions) throws -> SimulatedCluster {
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        cluster.run(for: .seconds(3))
        return cluster
    }

    /// Returns a cluster with two tablets that different nodes lead.
    private func spreadCluster() throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        (options.tabletCount, options.retention) = (2, .seconds(1))
        let cluster = try formed(options)
        try #require(
            cluster.run(within: .seconds(30), every: .milliseconds(500)) {
                Set([first, first.next].compactMap { cluster.leader(of: $0) }).count == 2
            })
        return cluster
    }

    private func order(_ tag: KeyspaceOptions.Tag, _ value: UInt64) -> DirectoryOrder {
        var settings = KeyspaceSettings()
        settings.options[number: tag] = value
        return .alterKeyspace(name: "default", settings)
    }

    private func set(_ tag: KeyspaceOptions.Tag, _ value: UInt64, _ cluster: SimulatedCluster)
        throws
    {
        try #require(cluster.direct(order(tag, value)) == nil)
        cluster.run(for: .milliseconds(600))
    }

    private func addKeyspace(to cluster: SimulatedCluster) throws -> TabletID {
        try #require(cluster.direct(.createKeyspace(name: "other", KeyspaceSettings())) == nil)
        cluster.run(for: .seconds(3))
        let tablet = try #require(cluster.host(1).node?.describe().tablets.last)
        cluster.keyspaces[tablet.id] = tablet.keyspace
        return tablet.id
    }

    private func flood(
        _ cluster: SimulatedCluster, _ tablet: TabletID, _ rate: Int, _ body: RequestBody,
        as credential: Credential = .insecure
    ) throws -> RequestFlood {
        RequestFlood(
            cluster, to: try #require(cluster.leader(of: tablet)), tablet: tablet, perSecond: rate,
            as: credential
        ) { body }
    }

    /// Returns the answers of the second after the floods have settled.
    private func settled(_ floods: RequestFlood..., in cluster: SimulatedCluster) -> [RequestFlood
        .Tally]
    {
        cluster.run(for: .seconds(2))
        for flood in floods { flood.takeTally() }
        cluster.run(for: .seconds(1))
        return floods.map { $0.takeTally() }
    }

    // MARK: Capacity

    private func burst() throws -> RequestFlood.Tally {
        let cluster = try slowCluster(nodes: 3)
        return settled(try flood(cluster, first, 10 * capacity, scan), in: cluster)[0]
    }

    @Test func `ten times the load is refused at once, and the rest is served in time`() throws {
        let tally = try burst()
        #expect(tally.served.count >= capacity * 9 / 10)
        #expect(try #require(tally.served.max()) < .milliseconds(500))
        #expect(try #require(tally.refused.map(\.delay).max()) < .milliseconds(25))
        let wrong = tally.refused.map(\.refusal).first {
            $0.reason != .overloaded || $0.isOutcomeUnknown
                || !(200...260).contains($0.retryAfterMilliseconds)
        }
        #expect(wrong == nil)
    }

    /// Returns the served requests of two principals, of which the first sends ten times as many.
    private func principals(rate: UInt64) throws -> [Int] {
        let cluster = try slowCluster()
        try set(.rateMax, rate, cluster)
        let modest = try cluster.principal("modest", may: .read, .scan).credential
        let greedy = try flood(cluster, first, 1_500, scan)
        return settled(greedy, try flood(cluster, first, 150, scan, as: modest), in: cluster)
            .map(\.served.count)
    }

    @Test(arguments: [0, 100] as [UInt64])
    func `principals get equal parts of a node and of a rate`(rate: UInt64) throws {
        let (served, half) = (try principals(rate: rate), (rate == 0 ? capacity : Int(rate)) / 2)
        #expect(served.allSatisfy { abs($0 - half) <= half / 5 }, "\(served)")
    }

    /// Returns the served requests of a keyspace of weight 3, in percent of those with weight 1.
    private func weighted(writes: Bool) throws -> Int {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.admissionWindowMin) = (1, 32)
        let cluster = writes ? try formed(options) : try slowCluster()
        let other = try addKeyspace(to: cluster)
        try set(.weight, 3, cluster)
        if writes { cluster.host(1).logSlowness = .milliseconds(110) }
        let floods = [first, other].map { tablet in
            RequestFlood(cluster, to: 1, tablet: tablet, perSecond: 500) {
                writes ? cluster.client.write(.put(key: "k", value: "v", condition: .none)) : scan
            }
        }
        let served = settled(floods[0], floods[1], in: cluster).map(\.served.count)
        return 100 * served[0] / max(1, served[1])
    }

    @Test(arguments: [false, true])
    func `busy keyspaces are served by their weights`(writes: Bool) throws {
        let percent = try weighted(writes: writes)
        #expect((240...375).contains(percent))
    }

    @Test func `a quiet keyspace does not wait behind a flooded one`() throws {
        let cluster = try slowCluster()
        let quiet = try flood(cluster, try addKeyspace(to: cluster), 40, scan)
        let tally = settled(quiet, try flood(cluster, first, 1_000, scan), in: cluster)[0]
        #expect(tally.refused.isEmpty && tally.served.count >= 39)
        #expect(try #require(tally.served.max()) < .milliseconds(25))
    }

    // MARK: Rates

    /// Returns the served requests of two leaders under a rate of 200.
    private func divided(_ cluster: SimulatedCluster, _ left: Int, _ right: Int) throws -> [Int] {
        try set(.rateMax, 200, cluster)
        let one = try flood(cluster, first, left, .get(key: "!", at: nil))
        let two = try flood(cluster, first.next, right, .get(key: "~", at: nil))
        cluster.run(for: .seconds(1))
        return settled(one, two, in: cluster).map(\.served.count)
    }

    @Test func `nodes divide a rate by demand, also after the loss of a leader`() throws {
        let cluster = try spreadCluster()
        let uneven = try divided(cluster, 400, 40)
        #expect(abs(uneven[0] - 160) <= 8 && abs(uneven[1] - 40) <= 1, "\(uneven)")
        let even = try divided(cluster, 600, 200)
        #expect(even.allSatisfy { abs($0 - 100) <= 5 }, "\(even)")
        cluster.crash(try #require(cluster.leader()))
        try #require(cluster.awaitLeaders() && cluster.put("!", "at once") != nil)
        cluster.run(for: .seconds(3))
        let alone = settled(try flood(cluster, first, 400, .get(key: "!", at: nil)), in: cluster)
        #expect(abs(alone[0].served.count - 200) <= 5)
    }

    @Test func `a refused write has not run, and succeeds after its retryAfter`() throws {
        let cluster = try formed(ClusterOptions(seed: 1))
        try set(.rateMax, 1, cluster)
        try #require(cluster.put("a", "1") != nil)
        let leader = try #require(cluster.leader())
        func create() -> Answer? {
            cluster.ask(
                leader, cluster.client.write(.put(key: "b", value: "1", condition: .absent)))
        }
        guard case .refusal(let refusal) = create() else { throw Refusal(.invalid, "not refused") }
        #expect(
            refusal.reason == .overloaded && (850...901).contains(refusal.retryAfterMilliseconds))
        cluster.run(for: .milliseconds(Int(refusal.retryAfterMilliseconds)))
        let start = cluster.now
        guard case .outcome(.written, _) = create() else { throw Refusal(.invalid, "not written") }
        #expect(cluster.now.since(start) < .milliseconds(20))
    }

    // MARK: Bytes

    private func fill(_ cluster: SimulatedCluster, prefix: String, count: Int) throws {
        var random = SeededGenerator(seed: 1)
        for number in 0..<count {
            let value = Bytes((0..<10_000).map { _ in UInt8(truncatingIfNeeded: random.next()) })
            try #require(cluster.put(Bytes("\(prefix)\(number)"), value) != nil)
        }
        cluster.run(for: .seconds(1))
    }

    private func isFull(_ cluster: SimulatedCluster) -> Bool {
        let result = cluster.write(.put(key: "!", value: "1", condition: .none), tablet: first)
        return result.lastRefusal?.reason == .quotaExceeded
    }

    /// Returns a cluster in which each of two leaders has 60 % of the quota.
    private func filled() throws -> SimulatedCluster {
        let cluster = try spreadCluster()
        for prefix in ["!", "~"] { try fill(cluster, prefix: prefix, count: 12) }
        try set(.bytesMax, 200_000, cluster)
        return cluster
    }

    @Test func `a full keyspace takes only reads and deletes, until data is deleted`() throws {
        let cluster = try filled()
        #expect(isFull(cluster) && cluster.text(of: "!1") != nil)
        func transact(_ step: Operation) -> CallResult {
            cluster.write(.transaction(Transaction(conditions: [], then: [step])), tablet: first)
        }
        #expect(
            transact(.add(Addition(key: "!n", amount: 1))).lastRefusal?.reason == .quotaExceeded)
        #expect(transact(.delete(key: "!1", condition: .none)).isAnswered)
        for node in 1...3 { cluster.crash(node) }
        try #require(cluster.form())
        cluster.run(for: .seconds(3))
        #expect(isFull(cluster))
        #expect(cluster.write(.deleteRange(from: "~", to: nil), tablet: first.next).isAnswered)
        cluster.run(for: .seconds(7))
        #expect(!isFull(cluster))
    }

    @Test func `the reserve of a full keyspace needs a request, and has an end`() throws {
        let cluster = try filled()
        func passes(_ steps: Operation...) -> Bool {
            let transaction = Transaction(conditions: [], then: steps)
            return cluster.write(.transaction(transaction), tablet: first.next).isAnswered
        }
        func put(_ key: Bytes, count: Int) -> Operation {
            .put(key: key, value: Bytes([UInt8](repeating: 1, count: count)), condition: .none)
        }
        #expect(passes(put("~", count: 1), QuotaReserve.request))
        #expect(!passes(put("~", count: 1), .delete(key: "~1", condition: .none)))
        #expect(passes(put([0xFF, 1], count: 1_024)))
        #expect(!passes(put([0xFF, 1], count: 1_025)) && !passes(put([0xFF, 1, 1], count: 1)))

        let node = try #require(cluster.hosts[0].node)
        let record = try #require(node.cluster.directory.tablets.first { $0.id == first })
        var (ledger, use) = (node.gate.admission.quotas, QuotaUse())
        use.sizes = [.init(tablet: first, generation: record.generation, bytes: 65 << 20)]
        ledger.note(use, of: NodeID(2), now: .zero)
        #expect(!ledger.hasReserve(in: .default))
    }

    @Test func `neither a new leader nor a split counts data twice`() throws {
        let cluster = try filled()
        try set(.bytesMax, 300_000, cluster)
        func highestUse() -> UInt64 {
            var highest: UInt64 = 0
            _ = cluster.run(within: .seconds(4), every: .milliseconds(20)) {
                let uses = cluster.hosts.compactMap {
                    $0.node?.gate.admission.quotas.bytes(of: .default)
                }
                highest = uses.reduce(highest, max)
                return false
            }
            return highest
        }
        try #require(cluster.direct(.splitTablet(first, at: "!4")) == nil)
        #expect((240_000..<270_000).contains(highestUse()))
        cluster.crash(try #require(cluster.leader(of: first.next)))
        #expect((240_000..<270_000).contains(highestUse()))
    }

    @Test func `a quota needs valid values`() throws {
        let cluster = try formed(ClusterOptions(seed: 1))
        for wrong in [order(.weight, 101), order(.rateMax, .max), order(.init(9), 1)] {
            #expect(
                cluster.call(.direct(wrong), tablet: .directory).lastRefusal?.reason == .invalid)
        }
    }

    // MARK: Snapshots

    /// Returns the time in which a leader sends a snapshot of 1 MB.
    private func snapshotTime(isBusy: Bool, losesThird: Bool = false) throws -> TimeSpan {
        var options = ClusterOptions(seed: 1)
        (options.retainedLogBytes, options.admissionWindowMin) = (1 << 10, 256)
        (options.store.memtableBytesMax, options.store.tableBytesMax) = (256 << 10, 256 << 10)
        options.turnDelay = .milliseconds(2)
        let cluster = try formed(options)
        let follower = try #require(cluster.leader()) % 3 + 1
        cluster.crash(follower)
        try fill(cluster, prefix: "k", count: 100)
        cluster.run(for: .seconds(3))
        let sender = try #require(cluster.leader().flatMap { cluster.host($0).node })
        let long = RequestBody.scan(ScanRequest(from: "", to: "!", limit: 2_032))
        let scans = isBusy ? try flood(cluster, first, 1_000, long) : nil
        defer { withExtendedLifetime(scans) {} }
        cluster.run(for: .milliseconds(500))
        cluster.start(follower)
        func isSending() -> Bool {
            sender.host.snapshots.outgoing.transfers.contains {
                $0.key.tablet == first && $0.phase == .sending
            }
        }
        try #require(cluster.run(within: .seconds(10), until: isSending))
        if losesThird { cluster.crash(6 - follower - Int(sender.id.rawValue)) }
        let start = cluster.now
        try #require(cluster.run(within: .seconds(10)) { !isSending() })
        try #require(sender.counters.snapshotsSent > 0)
        return cluster.now.since(start)
    }

    /// At 8 MiB/s, the snapshot pauses for about 120 ms in all.
    private func snapshotYields() throws -> Bool {
        let (idle, busy) = (try snapshotTime(isBusy: false), try snapshotTime(isBusy: true))
        return busy.wholeMilliseconds > idle.wholeMilliseconds + 60
    }

    @Test func `a snapshot yields to waiting requests, and still ends`() throws {
        #expect(try snapshotYields())
    }

    @Test func `a snapshot that the quorum needs does not pause`() throws {
        let paced = try snapshotTime(isBusy: true)
        let needed = try snapshotTime(isBusy: true, losesThird: true)
        #expect(needed.wholeMilliseconds + 60 < paced.wholeMilliseconds)
    }

    #if PLANTED_FAULTS
        private func shows(_ fault: PlantedFault) throws -> Bool {
            unsafe plantedFault = fault
            return switch fault {
            case .admissionOff: try burst().served.contains { $0 > .seconds(1) }
            case .principalsShareQueue: try principals(rate: 0)[1] < capacity / 4
            case .weightIgnored: try weighted(writes: true) < 150
            case .rateUndivided: try divided(spreadCluster(), 600, 200).reduce(0, +) > 300
            case .remoteSizesIgnored: try !isFull(filled())
            default: try !snapshotYields()
            }
        }

        @Test func `these scenarios find the planted faults`() async {
            await #expect(processExitsWith: .success) {
                let faults: [PlantedFault] = [
                    .admissionOff, .principalsShareQueue, .weightIgnored, .rateUndivided,
                    .remoteSizesIgnored, .snapshotsUnpaced,
                ]
                let missed = try faults.filter { try !OverloadTests().shows($0) }
                precondition(missed.isEmpty, "not found: \(missed)")
            }
        }
    #endif
}

/// A failed expectation would otherwise describe all disks and logs, which takes minutes.
extension SimulatedCluster: CustomReflectable {
    package var customMirror: Mirror { Mirror(self, children: [:]) }
}
