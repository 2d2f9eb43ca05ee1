import TenonCore
import TenonDirectory
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
import TenonRaft
import TenonSimulator
import TenonStore
import TenonWire

@testable import TenonNode
@testable import TenonReplica

/// A broken promise in a scenario. The search for a planted fault compares the promise.
struct BrokenPromise: Error, Equatable {
    let promise: String

    #if PLANTED_FAULTS
        /// Plants a fault, and ends the process unless `run` then breaks `promise`.
        static func find(_ fault: PlantedFault, breaking promise: String, by run: () throws -> Void)
        {
            unsafe plantedFault = fault
            guard case .failure(let error) = Result(catching: run) else {
                preconditionFailure("\(fault) is not found")
            }
            precondition(
                error as? BrokenPromise == BrokenPromise(promise: promise), "\(fault): \(error)")
        }
    #endif
}

/// A cluster for scenarios of merges, under the simulator's checks. Tablet 3 begins at `m`.
struct MergeStage {
    static let (receiver, source) = (TabletID(2), TabletID(3))

    let cluster: SimulatedCluster
    private let checker: StepChecker

    init(
        seed: UInt64 = 1, retention: TimeSpan = .seconds(60), hasWitness: Bool = false,
        balanceAbove rate: Int = 0, memtableBytes: Int = 16 << 10
    ) throws {
        var options = ClusterOptions(seed: seed)
        (options.store.memtableBytesMax, options.store.blockBytes) = (memtableBytes, 512)
        options.retention = retention
        if hasWitness { (options.nodeCount, options.spareCount) = (2, 1) }
        cluster = SimulatedCluster(options)
        checker = StepChecker(cluster)
        cluster.observer = checker
        for host in cluster.hosts {
            host.adjust = { [name = host.name] in
                $0.balanceAboveRate = rate
                if hasWitness { $0.locality = "city=\(name),dc=\(name)" }
                // A replica without space for entries ignores its leader in quarantine.
                if name == "n3" { $0.retainedLogBytes = 0 }
            }
        }
        cluster.host(3).isWitness = hasWitness
        try check(cluster.form(), "the cluster forms")
    }

    func check(_ holds: Bool, _ promise: String) throws {
        if let failure = checker.failure { throw BrokenPromise(promise: "\(failure)") }
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    func wait(_ promise: String, every pace: TimeSpan? = nil, until holds: () -> Bool) throws {
        try check(
            cluster.run(within: .seconds(30), every: pace ?? .milliseconds(20), until: holds),
            promise)
    }

    // MARK: Tablets

    /// The tablets of the default keyspace, by the newest directory.
    var tablets: [TabletDescriptor] {
        let copies = cluster.hosts.compactMap { $0.node?.cluster.directory }
        return copies.max { $0.version < $1.version }?.tablets.filter { $0.keyspace == .default }
            ?? []
    }

    var records: [MergeRecord] { cluster.hosts.flatMap { $0.node?.probeMerges ?? [] } }

    func replicas(of id: TabletID) -> [Tablet] {
        cluster.hosts.compactMap { $0.node?.tablets.peek(id) }
    }

    /// The stage of the page that the leader of the receiver wants.
    var wanted: MergePosition.Stage? {
        cluster.hosts.lazy.compactMap { $0.node?.probeMergeStage(of: MergeStage.receiver) }.first
    }

    func alter(_ settings: KeyspaceSettings) throws {
        let refusal = cluster.direct(.alterKeyspace(name: "default", settings))
        try check(refusal == nil, refusal ?? "")
    }

    func split(at key: Bytes = "m") throws {
        let id = tablets.last { $0.lower <= key }?.id ?? MergeStage.receiver
        try check(cluster.direct(.splitTablet(id, at: key)) == nil, "the split is ordered")
        try wait("the split ends") {
            tablets.contains { $0.lower == key }
                && cluster.hosts.allSatisfy { $0.node?.probeSplits.isEmpty ?? true }
        }
    }

    func orderMerge(_ id: TabletID = source) throws {
        let refusal = cluster.direct(.mergeTablet(id))
        try check(refusal == nil, refusal ?? "")
    }

    /// Repeats the order until the tablet has left the directory, as `tenon tablet merge` does.
    func merge(_ id: TabletID = source) throws {
        for _ in 0..<300 where tablets.contains(where: { $0.id == id }) {
            try orderMerge(id)
            cluster.run(for: .milliseconds(100))
        }
        try check(!tablets.contains { $0.id == id }, "the merge ends")
    }

    func awaitRemoval() throws {
        try wait("the source is removed") { records.isEmpty && replicas(of: Self.source).isEmpty }
    }

    /// Kills all nodes after a flush, and starts them again.
    func restartAfterFlush() {
        for node in cluster.hosts.compactMap(\.node) {
            for tablet in node.tablets.all {
                node.tablets.prepare(tablet.id)?.storeWork.wantFlush()
            }
        }
        cluster.run(for: .milliseconds(500))
        for node in 1...3 { cluster.crash(node) }
        for node in 1...3 { cluster.start(node) }
    }

    // MARK: Requests

    func answer(to body: RequestBody) -> Answer? {
        if case .answer(let answer) = cluster.call(body, within: .seconds(15)) {
            answer
        } else {
            nil
        }
    }

    func outcome(of body: RequestBody) -> Outcome? {
        if case .outcome(let outcome, _) = answer(to: body) { outcome } else { nil }
    }

    @discardableResult
    func write(_ steps: Operation...) throws -> Timestamp { try write(all: steps) }

    @discardableResult
    func write(all steps: [Operation]) throws -> Timestamp {
        let body = cluster.client.write(.transaction(Transaction(conditions: [], then: steps)))
        guard case .transaction(let version, true, _) = outcome(of: body) else {
            throw BrokenPromise(promise: "a write succeeds")
        }
        return version
    }

    @discardableResult
    func put(_ key: Bytes, _ value: Bytes) throws -> Timestamp {
        try write(.put(key: key, value: value, condition: .none))
    }

    func value(of key: Bytes, at version: Timestamp? = nil) -> Bytes? {
        guard case .value(let value, _) = answer(to: .get(key: key, at: version)) else {
            return "no answer"
        }
        return value?.bytes
    }

    /// Returns the changes of the source's keys; nil if the watch is refused.
    func changes(after version: Timestamp) -> [VersionedChange]? {
        var request = WatchRequest(from: "m", to: nil, after: version)
        (request.mayWait, request.staleness) = (false, .none)
        guard case .changes(let batch) = answer(to: .watch(request)) else { return nil }
        return batch.changes
    }

    /// Returns a page of a backup from the tablet of the request's first key.
    func page(_ request: BackupRequest) throws -> BackupPage {
        guard case .document(let bytes) = answer(to: .backup(request)) else {
            throw BrokenPromise(promise: "a backup gets its page")
        }
        var reader = ByteReader(bytes)
        return try BackupPage(from: &reader)
    }

    /// Returns the items of all remaining pages of a walk that does not follow the keys.
    func items(_ first: BackupRequest) throws -> [BackupItem] {
        var (request, items) = (first, [BackupItem]())
        repeat {
            let page = try page(request)
            items += page.items
            request.position = page.position
        } while request.position != nil
        return items
    }

    /// Returns the lifetimes of the source's keys, as a backup gets them.
    func lifetimes() throws -> Set<BackupItem> {
        let keys = KeyInterval(lower: "m")
        let now = try page(BackupRequest(.present, of: keys, after: nil, through: .zero)).present
        return Set(try items(BackupRequest(.expiries, of: keys, after: nil, through: now)))
    }

    /// Sends a request to the leader of `tablet`, as a client does whose directory lists it.
    func ask(_ tablet: TabletDescriptor, _ body: RequestBody) -> Answer? {
        let header = RequestHeader(
            epoch: cluster.epoch, timeoutMilliseconds: 1_000, tablet: tablet.id,
            generation: tablet.generation)
        return cluster.leader(of: tablet.id).flatMap {
            cluster.ask($0, Request(header: header, body: body))
        }
    }

    /// Returns a write of a client that makes no other write.
    func lone(_ operation: Operation, issuedAt time: Timestamp) -> RequestBody {
        let session = Session(
            client: ClientID(high: 7, low: time.rawValue), sequence: SequenceNumber(1),
            firstIssue: time, lowWaterMark: SequenceNumber(1))
        return .write(command: Bytes(Command(operation: operation, session: session).encoded()))
    }

    /// Returns the prepares of a transaction, in the order of the tablets' numbers.
    func prepares(of transaction: Transaction, issuedAt time: Timestamp) throws -> [RequestBody] {
        try TransactionRun(transaction, age: time) { key in
            tablets.last { $0.lower <= key }.map {
                Participant(tablet: $0.id, generation: $0.generation)
            }
        }.prepares.map { lone(.step(.prepare($0.prepare)), issuedAt: time) }
    }
}
