import TenonCore
import TenonKV
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonSimulator

/// Gates, borders and locks hold for each request of a batch, at each place (Rule Q8).
struct BatchGateTests {
    private let cluster: SimulatedCluster
    /// Keys of tablet 2 that nothing locks.
    private let free: [Bytes] = ["!x", "!y"]
    /// The key of a put that lacks its last byte.
    private let damaged: Bytes = "!damaged"

    init() throws {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.tabletCount) = (1, 2)
        cluster = SimulatedCluster(options)
        try check(cluster.form() && cluster.put("!k", "5") != nil, "the cluster forms")
    }

    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    private enum Fate { case served, refused, waiting }

    /// Sends a batch to tablet 2, and returns the state of each request after 20 ms.
    private func fates(_ kind: RequestBatch.Kind, of keys: [Bytes]) throws -> [Fate] {
        let bodies: [RequestBody] = keys.map { key in
            guard kind.isWrite else { return .get(key: key, at: nil) }
            let step = Operation.put(key: key, value: "1", condition: .none)
            let put = cluster.client.write(
                kind == .puts ? step : .transaction(Transaction(conditions: [], then: [step])))
            guard key == damaged, case .write(let command) = put else { return put }
            return .write(command: command[0..<command.count - 1])
        }
        var fates = keys.map { _ in Fate.waiting }
        let header = cluster.header(TabletID(2), within: .seconds(1))
        cluster.send(batch: bodies, header, to: try #require(cluster.host(1).process)) {
            if case .refusal = $1 { fates[$0] = .refused } else { fates[$0] = .served }
        }
        cluster.run(for: .milliseconds(20))
        return fates
    }

    /// Checks that `key` meets `fate` at each place of a batch, and that its neighbours are served.
    private func check(_ kind: RequestBatch.Kind, _ key: Bytes, is fate: Fate) throws {
        for place in 0...free.count {
            var (keys, expected) = (free, free.map { _ in Fate.served })
            keys.insert(key, at: place)
            expected.insert(fate, at: place)
            try check(fates(kind, of: keys) == expected, "one of the \(kind) is \(fate)")
        }
    }

    @Test(arguments: [true, false])
    func `a closed keyspace refuses each request`(isDropped: Bool) throws {
        var settings = KeyspaceSettings()
        settings.options.setRestoring(true)
        try check(.puts, "!k", is: .served)
        let order: DirectoryOrder =
            isDropped ? .dropKeyspace(name: "default") : .alterKeyspace(name: "default", settings)
        if isDropped {
            // A backup keeps the tablets, so that only their gates can refuse.
            var record = BackupRecord(name: "main", agent: "first", run: 1, interval: .seconds(2))
            record.heldFrom = try #require(cluster.put("!k", "6"))
            try check(cluster.direct(.backup(.begin(record))) == nil, "the backup begins")
            try check(cluster.put("!k", "7") != nil, "the backup lacks a write")
        }
        try check(cluster.direct(order) == nil, "the keyspace closes")
        cluster.run(for: .milliseconds(100))
        for kind in [RequestBatch.Kind.gets, .puts, .transactions] {
            for keys in [["!k"], free + ["!k"]] {
                try check(fates(kind, of: keys).allSatisfy { $0 == .refused }, "all are refused")
            }
        }
    }

    @Test func `a key of another tablet is refused alone`() throws {
        for kind in [RequestBatch.Kind.gets, .puts, .transactions] {
            try check(kind, "~", is: .refused)
        }
    }

    /// No replica could apply an entry with such a put.
    @Test func `a damaged put is refused alone`() throws {
        try check(.puts, damaged, is: .refused)
        try check(.transactions, damaged, is: .refused)
    }

    /// The ways in which an open transaction can lock a key.
    enum Lock: CaseIterable {
        case put, delete, deletedRange, adjustment, append, read, scannedRange

        fileprivate static let appended = AppendedKey(prefix: "!k", tieBreaker: 1)

        fileprivate var part: Transaction {
            let step: Operation =
                switch self {
                case .put: .put(key: "!k", value: "6", condition: .none)
                case .delete: .delete(key: "!k", condition: .none)
                case .deletedRange: .deleteRange(from: "!j", to: "!l")
                case .adjustment: .add(Addition(key: "!k", amount: 1).shared)
                case .append: .append(Self.appended, value: "6")
                case .read: .get(key: "!k")
                case .scannedRange: .get(key: "!other")
                }
            let scanned = self == .scannedRange ? [KeyInterval(lower: "!l", upper: "!n")] : []
            return Transaction(conditions: [], scanned: scanned, then: [step])
        }
    }

    @Test(arguments: Lock.allCases)
    func `a locked key waits alone`(lock: Lock) throws {
        let prepare = Prepare(
            age: Timestamp(1),
            participants: [2, 3].map { Participant(tablet: TabletID($0), generation: .first) },
            part: lock.part, places: [0])
        guard
            case .answer(.outcome(.voted(let vote), _)) = cluster.write(
                .step(.prepare(prepare)), tablet: TabletID(2))
        else { throw BrokenPromise(promise: "the tablet votes") }
        let later = vote.decision.version.advanced(by: 9)
        let key: Bytes =
            switch lock {
            case .append: Lock.appended.completed(at: later)
            case .scannedRange: "!m"
            default: "!k"
            }
        try check(.gets, key, is: lock == .read || lock == .scannedRange ? .served : .waiting)
        try check(.puts, key, is: .waiting)
        try check(.transactions, key, is: .waiting)
    }

    #if PLANTED_FAULTS
        private static func findAll() {
            for isDropped in [true, false] {
                BrokenPromise.find(.batchSkipsGate, breaking: "all are refused") {
                    try Self().`a closed keyspace refuses each request`(isDropped: isDropped)
                }
            }
            BrokenPromise.find(.batchChecksFirstPut, breaking: "one of the puts is refused") {
                try Self().`a damaged put is refused alone`()
            }
            for lock in [Lock.put, .delete, .deletedRange, .adjustment, .append] {
                BrokenPromise.find(.batchChecksFirstLock, breaking: "one of the gets is waiting") {
                    try Self().`a locked key waits alone`(lock: lock)
                }
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                BatchGateTests.findAll()
            }
            #expect(
                String(decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self) == "")
        }
    #endif
}
