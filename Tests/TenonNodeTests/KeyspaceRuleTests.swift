import TenonCore
import TenonDirectory
import TenonSimulator
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonDataDirectory
@testable import TenonNode

/// The scenarios for Rules D1 to D3, which also find their planted faults.
@Suite(.needs(.optimisedEngine)) struct KeyspaceRuleTests {
    @Test func `load splits no keyspace whose owner has turned this off`() throws {
        let stage = try MergeStage(balanceAbove: 20)
        stage.cluster.observer = nil
        try stage.alter(KeyspaceSettings(loadSplits: .off))
        BusyClients(2, on: stage.cluster, capacity: 40).run(seconds: 15)
        try stage.check(stage.tablets.count == 1, "the keyspace stays whole")
    }

    @Test func `a default keyspace spreads for gets`() throws {
        let stage = try MergeStage(balanceAbove: 20)
        stage.cluster.observer = nil
        try withExtendedLifetime(BusyClients(2, on: stage.cluster, capacity: 40)) {
            try stage.wait("load splits") { stage.tablets.count > 1 }
        }
    }

    @Test(arguments: [KeyspaceSettings(loadSplits: .off), KeyspaceSettings(splitAboveBytes: 0)])
    func `splits by load are undone under load`(by settings: KeyspaceSettings) throws {
        let stage = try MergeStage(balanceAbove: 20)
        stage.cluster.observer = nil
        try stage.split(at: "x")
        try stage.alter(KeyspaceSettings(loadSplits: .on))
        let clients = BusyClients(2, on: stage.cluster, capacity: 40)
        try stage.wait("load splits") { stage.tablets.count > 2 }
        try stage.alter(settings)
        try stage.wait("only the owner's border stays") { stage.tablets.map(\.lower) == ["", "x"] }
        try stage.check(clients.failures == 0, "no call fails")
    }

    @Test func `a dropped keyspace serves only its backup`() throws {
        let stage = try MergeStage()
        var record = BackupRecord(name: "main", agent: "first", run: 1, interval: .seconds(2))
        record.heldFrom = try stage.put("a", "1")
        try stage.check(stage.cluster.direct(.backup(.begin(record))) == nil, "the backup begins")
        let changes = BackupRequest(
            .values, of: .everything, after: record.heldFrom, through: try stage.put("a", "2"))
        try stage.drop()
        try stage.requireRefusals(.invalid)
        guard case .document(let bytes) = stage.answer(to: .backup(changes)) else {
            throw BrokenPromise(promise: "the backup is served")
        }
        try stage.check(BackupPage(decoding: bytes).items.count == 1, "the last change is copied")
    }

    @Test func `a half-restored keyspace serves only its restore, also after a restart`() throws {
        let stage = try MergeStage()
        try stage.setRestoring(true)
        try stage.restore("a", "1")
        try stage.requireRefusals(.unavailable)
        stage.restartAfterFlush()
        try stage.requireRefusals(.unavailable)
        try stage.setRestoring(false)
        try stage.check(stage.value(of: "a") == "1", "the restored value is served")
    }

    @Test func `a waiting watch gets no change of a restore`() throws {
        let stage = try MergeStage()
        let watch = WatchRequest(from: "a", to: "b", after: try stage.put("z", "1"))
        let client = stage.cluster.makePatientClient()
        var isServed: Bool?
        client.start(.watch(watch), tablet: MergeStage.receiver, within: .seconds(5)) {
            isServed = $0.isAnswered
        }
        stage.cluster.run(for: .milliseconds(50))
        try stage.setRestoring(true)
        try stage.restore("a", "1")
        try stage.wait("the watch ends") { isServed != nil }
        try stage.check(isServed == false, "the watch is refused")
    }

    @Test func `a majority frees the name, and the returning node deletes its replicas`() throws {
        let stage = try MergeStage()
        let cluster = stage.cluster
        try stage.split()
        cluster.crash(3)
        try stage.drop()
        try stage.wait("the name is free") { cluster.directory?.keyspaces.isEmpty == true }
        #expect(cluster.direct(.createKeyspace(name: "default", KeyspaceSettings())) == nil)
        #expect(
            cluster.host(1).node?.control.replica.controller.state.leftovers.map(\.lower) == [
                "", "",
            ])
        cluster.start(3)
        try stage.wait("nothing is left") {
            let folders = try? cluster.host(3).disk.list(
                DataDirectory.tablets(in: SimulatedHost.directory))
            return folders?.map { $0.prefix(2) }.sorted() == ["1-", "4-"]
                && cluster.host(1).node?.control.replica.controller.state.leftovers.isEmpty == true
        }
    }

    @Test func `a drop waits for absent replicas that could still serve`() throws {
        let stage = try MergeStage()
        let cluster = stage.cluster
        try stage.alter(KeyspaceSettings(replicas: 1))
        try stage.wait("one voter is left") { stage.tablets[0].everyone.count == 1 }
        let holder = Int(stage.tablets[0].voters[0].node.rawValue)
        cluster.crash(holder)
        try stage.drop()
        cluster.run(for: .seconds(3))
        try stage.check(stage.tablets.count == 1, "the name stays taken")
        cluster.start(holder)
        try stage.wait("the name is free") { cluster.directory?.keyspaces.isEmpty == true }
    }

    #if PLANTED_FAULTS
        private func findAll() {
            BrokenPromise.find(.loadSplitsUnasked, breaking: "the keyspace stays whole") {
                try `load splits no keyspace whose owner has turned this off`()
            }
            BrokenPromise.find(.loadSplitsStay, breaking: "only the owner's border stays") {
                try `splits by load are undone under load`(by: .init(loadSplits: .off))
            }
            BrokenPromise.find(.closedKeyspaceServes, breaking: "clients are refused") {
                try `a dropped keyspace serves only its backup`()
            }
            BrokenPromise.find(.closedKeyspaceServes, breaking: "clients are refused") {
                try `a half-restored keyspace serves only its restore, also after a restart`()
            }
            BrokenPromise.find(.closedKeyspaceServes, breaking: "the watch is refused") {
                try `a waiting watch gets no change of a restore`()
            }
            BrokenPromise.find(.dropLeavesMajority, breaking: "the name stays taken") {
                try `a drop waits for absent replicas that could still serve`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            await #expect(processExitsWith: .success) { KeyspaceRuleTests().findAll() }
        }
    #endif
}

extension MergeStage {
    fileprivate func drop() throws {
        try check(cluster.direct(.dropKeyspace(name: "default")) == nil, "the drop is ordered")
    }

    fileprivate func setRestoring(_ isRestoring: Bool) throws {
        var settings = KeyspaceSettings()
        settings.options.setRestoring(isRestoring)
        try alter(settings)
        cluster.run(for: .milliseconds(100))
    }

    /// Writes a value as a restore does.
    fileprivate func restore(_ key: Bytes, _ value: Bytes) throws {
        var header = RequestHeader(
            epoch: cluster.epoch, timeoutMilliseconds: 1_000, tablet: Self.receiver,
            generation: .first)
        header.trace = .restore
        let body = lone(
            .put(key: key, value: value, condition: .none), issuedAt: Timestamp(cluster.wallTime))
        guard let leader = cluster.leader(),
            case .outcome = cluster.ask(leader, Request(header: header, body: body))
        else { throw BrokenPromise(promise: "the restore is served") }
    }

    /// Checks that each node refuses each kind of request because of the keyspace's state.
    fileprivate func requireRefusals(_ reason: Refusal.Reason) throws {
        cluster.run(for: .seconds(1))
        let bodies: [RequestBody] = [
            lone(.delete(key: "a", condition: .none), issuedAt: Timestamp(cluster.wallTime)),
            .get(key: "a", at: nil), .get(key: "a", at: nil, staleness: .any), .lifetime(key: "a"),
            .getMany(keys: ["a"], at: nil), .scan(ScanRequest(from: "", to: nil, limit: 1)),
            .watch(WatchRequest(from: "", to: nil, after: .zero)),
        ]
        for node in 1...3 {
            for body in bodies {
                guard case .refusal(let refusal) = cluster.ask(node, body),
                    refusal.reason == reason, refusal.message.hasPrefix("the keyspace is")
                else { throw BrokenPromise(promise: "clients are refused") }
            }
        }
    }
}
