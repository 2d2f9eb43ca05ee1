import FoundationEssentials
import SwiftProtobuf
import TenonCore
import TenonEtcdMessages
import TenonWire
import Testing

@testable import TenonEtcd

/// A keyspace in memory, with all its versions.
final class MemoryRows: RowStore {
    struct Outage: Error {}

    struct State {
        var versions: [[Bytes: StoredValue]] = [[:]]
        var origin: Bytes = "first"
        /// The transactions that succeed before an outage.
        var writesLeft = Int.max
        /// Whether the outage is a lack of space.
        var lacksSpace = false
        /// The kinds of space that are used up.
        var exhausted: Set<QuotaReserve.Need> = []
        var pageRowsMax = 7
        var rowsRead = 0

        subscript(version: Timestamp?) -> [Bytes: StoredValue] {
            versions[version.map { Int($0.rawValue) } ?? versions.count - 1]
        }
    }

    let state = Locked(State())

    func count(of kind: RowKey) -> Int {
        state.withLock { $0[nil].keys.count(where: kind.matches) }
    }

    func origin() -> Bytes { state.withLock { $0.origin } }

    func read(_ keys: [Bytes], at version: Timestamp?) -> (
        values: [StoredValue?], version: Timestamp
    ) {
        state.withLock { state in
            state.rowsRead += keys.count
            return (keys.map { state[version][$0] }, Timestamp(UInt64(state.versions.count - 1)))
        }
    }

    func scan(from: Bytes, to: Bytes, limit: Int, at version: Timestamp?) -> RowPage {
        state.withLock { state in
            let all = state[version].filter { $0.key >= from && $0.key < to }
            let rows = all.sorted { $0.key < $1.key }.prefix(min(limit, state.pageRowsMax))
            state.rowsRead += rows.count
            return RowPage(
                rows: rows.map { ($0.key, $0.value.bytes) },
                next: rows.count < all.count ? rows.last?.key.successor : nil)
        }
    }

    func write(_ steps: [TenonCore.Operation], if conditions: [KeyCondition]) throws -> Timestamp? {
        let transaction = Transaction(conditions: conditions, then: steps)
        #expect(transaction.operationCount <= Limits.transactionOperationsMax)
        return try state.withLock { state in
            if state.writesLeft == 0, state.lacksSpace { throw SpaceRefusal(description: "full") }
            if state.exhausted.contains(QuotaReserve.need(of: .transaction(transaction))) {
                throw SpaceRefusal(description: "over the quota")
            }
            guard state.writesLeft > 0 else { throw Outage() }
            state.writesLeft -= 1
            var rows = state[nil]
            for check in conditions
            where check.condition != rows[check.key].map({ .version($0.version) }) ?? .absent {
                return nil
            }
            let version = Timestamp(UInt64(state.versions.count))
            for step in steps {
                switch step {
                case .put(let key, let value, _):
                    #expect(value.count <= Limits.valueBytesMax)
                    rows[key] = StoredValue(bytes: value, version: version)
                case .delete(let key, _): rows[key] = nil
                case .deleteRange(let from, let to?):
                    rows = rows.filter { $0.key < from || $0.key >= to }
                default: Issue.record("unexpected \(step)")
                }
            }
            state.versions.append(rows)
            return version
        }
    }
}

/// A client that keeps its answers.
final class RecordingCaller: EtcdCaller {
    let answers = Locked<[Result<any Message, EtcdError>]>([])
    let lags = Locked(false)
    let hasLeft = Locked(false)

    var isGone: Bool { hasLeft.withLock { $0 } }
    var isCongested: Bool { isGone || lags.withLock { $0 } }
    var count: Int { answers.withLock { $0.count } }

    var watched: [EtcdWatchResponse] {
        answers.withLock { $0 }.compactMap { (try? $0.get()) as? EtcdWatchResponse }
    }

    func send(_ message: any Message) { answers.withLock { $0.append(.success(message)) } }
    func fail(_ error: EtcdError) { answers.withLock { $0.append(.failure(error)) } }

    func answer<Response: Message>(_: Response.Type = Response.self) throws -> Response {
        let last = try answers.withLock { $0.last }?.get()
        return try #require(last as? Response)
    }
}

/// An executor whose turns and time the test controls.
struct MemoryGateway {
    let rows: MemoryRows
    let service = EtcdService()
    let executor: BatchExecutor

    init(_ rows: MemoryRows = MemoryRows(), history: Duration? = nil) async throws {
        var settings = ExecutorSettings()
        (settings.cacheBytesMax, settings.history) = (8 << 10, history)
        self.rows = rows
        let tenure = try await Tenure(claiming: rows, as: .gateway(url: "", process: 1), if: .none)
        executor = try await BatchExecutor(tenure, service, url: "", settings)
    }

    @discardableResult
    func submit(
        _ request: EtcdRequest, from caller: RecordingCaller = RecordingCaller(),
        _ permit: Permit = .everything
    ) throws -> RecordingCaller {
        try service.submit(request, byteCount: 0, from: caller, permit)
        return caller
    }

    /// Runs turns without any passing time, each when the executor has work.
    func run(until isDone: () -> Bool) async throws {
        var signals = service.signals.makeAsyncIterator()
        while !isDone() {
            try #require(await signals.next() != nil)
            try await executor.turn(after: .zero)
        }
    }

    func pass(seconds: Int) async throws {
        for _ in 0..<4 * seconds { try await executor.turn(after: .milliseconds(250)) }
    }

    @discardableResult
    func call(_ request: EtcdRequest, _ permit: Permit = .everything) async throws
        -> RecordingCaller
    {
        let caller = try submit(request, permit)
        await executor.renewals.answerWaiting()
        try await run { caller.count > 0 }
        _ = try caller.answers.withLock { $0[0] }.get()
        return caller
    }

    /// Puts the keys `prefix` 10000, 10001 and so on, each in its own revision.
    func fill(_ prefix: String, count: Int, lease: Int64 = 0) async throws {
        for number in 0..<count { try submit(.set("\(prefix)\(10_000 + number)", lease: lease)) }
        try await call(.status)
    }

    /// Returns the number of rows that the gateway reads until it answers.
    func rowsRead(by request: EtcdRequest) async throws -> Int {
        rows.state.withLock { $0.rowsRead = 0 }
        try await call(request)
        return rows.state.withLock { $0.rowsRead }
    }

    /// Returns all keys and values at a revision.
    func contents(at revision: Int64 = 0) async throws -> [String: String] {
        let found: EtcdRangeResponse = try await call(.get("\0", to: "\0", at: revision)).answer()
        return Dictionary(uniqueKeysWithValues: found.kvs.map { ($0.key.text, $0.value.text) })
    }

    /// Asks a stream for its progress, and returns all its events up to the answer.
    func events(of stream: RecordingCaller) async throws -> [EtcdEvent] {
        try submit(.watch(.with { $0.progressRequest = .init() }), from: stream)
        try await run { stream.watched.contains { $0.watchID == -1 } }
        return stream.watched.prefix { $0.watchID != -1 }.flatMap(\.events)
    }
}

extension EtcdRequest {
    static func set(_ key: String, _ value: String = "", lease: Int64 = 0) -> EtcdRequest {
        .put(.with { ($0.key, $0.value, $0.lease) = (key.data, value.data, lease) })
    }

    static func get(_ key: String, to end: String = "", at revision: Int64 = 0, limit: Int64 = 0)
        -> EtcdRequest
    {
        .range(
            .with {
                ($0.key, $0.rangeEnd, $0.revision, $0.limit) = (key.data, end.data, revision, limit)
            })
    }

    static func remove(_ key: String, to end: String = "") -> EtcdRequest {
        .delete(.with { ($0.key, $0.rangeEnd) = (key.data, end.data) })
    }

    static func watchAll(from revision: Int64 = 0) -> EtcdRequest {
        let create = EtcdWatchCreateRequest.with {
            ($0.rangeEnd, $0.startRevision, $0.prevKv) = ("\0".data, revision, true)
        }
        return .watch(.with { $0.createRequest = create })
    }

    static func lease(_ id: Int64, seconds: Int64) -> EtcdRequest {
        .grant(.with { ($0.id, $0.ttl) = (id, seconds) })
    }
}

extension String {
    var data: Data { Data(utf8) }
}

extension Data {
    var text: String { String(decoding: self, as: UTF8.self) }
}
