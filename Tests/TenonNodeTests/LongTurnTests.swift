import TenonCore
import TenonDirectory
import TenonLog
import TenonNodeSettings
import TenonPeerWire
import TenonStore
import TenonTestTraits
import TenonWaiting
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNode
@testable import TenonNodeLoop
@testable import TenonReplica
@testable import TenonRequestGate
@testable import TenonSimulator

/// Work that grows with the directory or with a backlog is divided, or left to jobs (Rule S9).
@Suite(.needs(.optimisedEngine)) struct LongTurnTests {
    private func formed(tablets count: Int) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = count
        options.log = LogConfiguration()
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts { host.adjust = { $0.turnBounds = .tiny } }
        try #require(cluster.form() && cluster.awaitLeaders())
        cluster.run(for: .seconds(2))
        return cluster
    }

    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    /// Gives a node the next version of its directory, with a change of the default keyspace.
    private func alter(on node: Node, _ change: (inout Directory.Keyspace) -> Void) throws {
        var copy = node.cluster.directory
        change(&copy.keyspaces[try #require(copy.keyspaces.firstIndex { $0.id == .default })])
        copy.version = copy.version.next
        node.control.directory.adopt(IndexedDirectory(copy))
    }

    // MARK: The directory

    @Test func `after a start, a job indexes the records of tablet 1`() throws {
        let cluster = try formed(tablets: 6)
        let own = try #require((1...3).last { $0 != cluster.leader(of: .directory) })
        cluster.host(own).node?.tablets.prepare(.directory)?.wantFlush()
        cluster.run(for: .seconds(1))
        cluster.crash(own)
        cluster.start(own)
        let node = try #require(cluster.host(own).node)
        func isRead() -> Bool { !node.control.replica.state.directory.tablets.isEmpty }
        var isReadInTurn = false
        cluster.afterTurn = { _ in isReadInTurn = isRead() }
        #expect(cluster.run(within: .seconds(1), until: isRead) && !isReadInTurn)

        let retention = KeyspaceSettings(retention: .seconds(3_600))
        #expect(cluster.direct(.alterKeyspace(name: "default", retention)) == nil)
        cluster.run(for: .seconds(1))
        #expect(node.control.replica.state.directory == node.cluster.directory)
        #expect(node.cluster.directory.keyspace(.default)?.retention == .seconds(3_600))
    }

    @Test func `a change reaches the replicas in slices, although further changes follow`() throws {
        let node = try #require(try formed(tablets: 8).host(1).node)
        let replicas = node.tablets.all.filter { $0.keyspace == .default }
        for step in 1...node.tablets.count {
            try alter(on: node) { $0.splitAboveBytes = UInt64(step) }
            #expect(replicas.count { $0.settings.splitAboveBytes == step } <= 1)
        }
        #expect(replicas.allSatisfy { (1...9).contains($0.settings.splitAboveBytes) })
        var turns = 1
        while node.tablets.continueRenewal() { turns += 1 }
        #expect(turns == 8 && replicas.allSatisfy { $0.settings.splitAboveBytes == 9 })
    }

    @Test func `orders reach all replicas, also the idle ones`() throws {
        let cluster = try formed(tablets: 8)
        let retention = KeyspaceSettings(retention: .seconds(3_600))
        #expect(cluster.direct(.alterKeyspace(name: "default", retention)) == nil)
        cluster.run(for: .milliseconds(100))
        let replicas = cluster.hosts.flatMap { $0.node?.tablets.all ?? [] }
        #expect(replicas.count { $0.history.retention == .seconds(3_600) } == 3 * 8)
    }

    @Test func `a request or a visit never meets the settings from before a drop`() throws {
        let cluster = try formed(tablets: 8)
        let node = try #require(cluster.host(1).node)
        try alter(on: node) { $0.isDropped = true }
        let late = node.tablets.all.filter {
            $0.keyspace == .default && $0.keyspaceGate.refusal == nil
        }
        try check(late.count >= 7, "the change is divided")
        node.tablets.prepareForGet(late[0])
        try check(late[0].keyspaceGate.refusal != nil, "a request is refused")
        node.tablets.touch(late[1])
        let visited = node.tablets.takeTouched(now: .zero).filter { $0.keyspace == .default }
        try check(visited.allSatisfy { $0.keyspaceGate.refusal != nil }, "a watch is refused")
    }

    @Test func `quotas that follow changes equal those of a whole copy`() {
        var random = SeededGenerator(seed: 1)
        let keyspaces = (1...2).map { Directory.Keyspace(id: KeyspaceID($0), name: "k\($0)") }
        var directory = Directory(nodes: [], keyspaces: keyspaces, tablets: [])
        var (whole, following, index) = (QuotaLedger(), QuotaLedger(), DirectoryIndex(directory))
        for _ in 0..<300 {
            var delta = DirectoryDelta(besides: directory)
            let number = 2 + random.below(8)
            var keyspace = directory.keyspaces[Int(number % 2)]
            let tablet = TabletDescriptor(
                id: TabletID(number), keyspace: keyspace.id,
                generation: Generation(1 + random.below(2)), lower: Bytes("\(number)"), upper: nil)
            switch random.below(10) {
            case 0:
                keyspace.options[number: .bytesMax] = random.below(5)
                delta.changed.keyspaces = [keyspace]
            case 1, 2: delta.removedTablets = [tablet.id]
            default: delta.changed.tablets = [tablet]
            }
            index.apply(delta, to: &directory)
            whole.adopt(directory)
            following.follow(
                changed: delta.changed.tablets, removed: delta.removedTablets, in: directory)
            let size = QuotaUse.Size(
                tablet: TabletID(2 + random.below(8)), generation: .first, bytes: random.below(50))
            whole.note(QuotaUse(demands: [], sizes: [size]), of: NodeID(2), now: .zero)
            following.note(QuotaUse(demands: [], sizes: [size]), of: NodeID(2), now: .zero)
            #expect(keyspaces.allSatisfy { following.bytes(of: $0.id) == whole.bytes(of: $0.id) })
            #expect(following.limitsBytes == whole.limitsBytes)
        }
    }

    // MARK: Writes

    /// Each tablet alone exceeds the bound of a turn, by the number or by the size of its puts.
    @Test(arguments: [(10, 1), (1, 8 << 10)])
    func `all tablets share the bound of a turn`(puts: Int, valueBytes: Int) throws {
        var options = ClusterOptions(seed: 1)
        options.nodeCount = 1
        options.tabletCount = 8
        options.log = LogConfiguration()
        let cluster = SimulatedCluster(options)
        cluster.host(1).adjust = { $0.turnBounds = .tiny }
        try #require(cluster.form() && cluster.awaitLeaders())
        cluster.run(for: .seconds(1))
        let node = try #require(cluster.host(1).node)
        let replicas = node.tablets.all.filter { $0.keyspace == .default }
        let clients = (0..<8 * puts).map { _ in cluster.makePatientClient() }
        var answered = 0
        // The log is busy, so that one write of it commits the entries of all tablets.
        cluster.host(1).diskStallsUntil = cluster.now + .milliseconds(50)
        let value = Bytes([UInt8](repeating: 7, count: valueBytes))
        for (place, client) in clients.enumerated() {
            let tablet = replicas[place % 8]
            let key = Bytes(tablet.bounds.lower.array + [1])
            let put = client.write(.put(key: key, value: value, condition: .none))
            client.start(put, tablet: tablet.id, within: .seconds(1)) {
                if $0.isAnswered { answered += 1 }
            }
        }
        func taken() -> Int { replicas.reduce(0) { $0 + $1.store.status.counters.bytesTaken } }
        var sums = [taken()]
        cluster.afterTurn = { _ in sums.append(taken()) }
        cluster.run(for: .seconds(1))
        let most = zip(sums.dropFirst(), sums).map(-).max() ?? 0
        let total = taken() - sums[0]
        #expect(answered == clients.count && total >= 8 * puts * (1 + valueBytes))
        #expect(most * 4 <= total)
    }

    // MARK: Watches

    @Test func `a watch gets its scattered backlog for two walks through the store`() throws {
        let cluster = try formed(tablets: 1)
        let written = (0..<150).compactMap { cluster.put(Bytes("k\(100 + $0 * 61 % 151)"), "v") }
        let leader = try #require(cluster.leader())
        let tablet = try #require(cluster.host(leader).node?.tablets.all.last)
        let firstStep = tablet.store.scanSteps
        var request = WatchRequest(from: "k", to: "l", after: written[0].previous)
        request.mayWait = false
        request.staleness = .none
        var versions: [Timestamp] = []
        while request.after ?? .zero < written[149] {
            let result = cluster.call(.watch(request), tablet: tablet.id)
            guard case .answer(.changes(let batch)) = result else {
                throw BrokenPromise(promise: "the watch is served")
            }
            versions += batch.changes.map(\.version)
            request.after = batch.through
        }
        try check(versions == written, "the watch has all changes")
        try check(tablet.store.scanSteps - firstStep <= 3 * 150, "the store is read twice")
        try check(tablet.reads.watches.aids.bytes == 0, "nothing is left")
    }

    #if PLANTED_FAULTS
        private func findAll() {
            BrokenPromise.find(.renewalAwaited, breaking: "a request is refused") {
                try `a request or a visit never meets the settings from before a drop`()
            }
            BrokenPromise.find(.spoolSkipsChunk, breaking: "the watch has all changes") {
                try `a watch gets its scattered backlog for two walks through the store`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            await #expect(processExitsWith: .success) { LongTurnTests().findAll() }
        }
    #endif
}
