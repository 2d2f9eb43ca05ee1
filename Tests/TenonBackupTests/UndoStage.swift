import TenonClient
import TenonCore
import Testing

@testable import TenonBackup

/// A model cluster with a backup, on which tests make mistakes and undo them.
struct UndoStage {
    /// The events of an undo, in a form for comparisons.
    struct Account: Equatable {
        var outcomes: [Timestamp: UndoOutcome] = [:]
        var conflicts: Set<Bytes> = []
        var changes: Set<Bytes> = []

        /// The results, the oldest commit first.
        var results: [UndoOutcome.Result] {
            outcomes.sorted { $0.key < $1.key }.map(\.value.result)
        }
        var obstacles: [UndoOutcome.Obstacle] {
            outcomes.sorted { $0.key < $1.key }.compactMap(\.value.obstacle)
        }
    }

    let cluster: ModelCluster
    let target = MemoryTarget()
    private var agent: BackupAgent
    var usesBackup = true
    var bytesMax = 1 << 20

    init(seed: UInt64 = 1, _ values: [Bytes: Bytes] = [:]) async throws {
        cluster = ModelCluster(seed: seed, oldWrites: 0)
        try await cluster.create("a")
        await cluster.stopClients()
        let first = (["start": ""].merging(values) { $1 }).sorted { $0.key < $1.key }
        try await cluster.write(first.map { .put($0.key, $0.value) }, to: .default)
        var settings = BackupAgent.Settings()
        (settings.fileBytes, settings.bytesPerSecond) = (1, 0)
        settings.every = .days(1)
        agent = try await BackupAgent(from: cluster, to: target, settings)
        try await backUp()
    }

    mutating func backUp() async throws { _ = try await agent.runRound() }

    /// Commits the steps, and returns their version.
    @discardableResult
    func write(_ steps: Operation...) async throws -> Timestamp { try await write(steps) }

    @discardableResult
    func write(_ steps: [Operation]) async throws -> Timestamp {
        try await cluster.write(steps, to: .default)
        return await cluster.now
    }

    func records(at version: Timestamp = .newest) async -> [Bytes: StateReader.Record] {
        let all = await cluster.content(of: .default, at: version).filter { $0.key != "start" }
        return Dictionary(uniqueKeysWithValues: all.map { ($0.key, $0) })
    }

    func values(at version: Timestamp = .newest) async -> [Bytes: Bytes] {
        await records(at: version).mapValues(\.value)
    }

    @discardableResult
    func undo(
        _ first: Timestamp, through last: Timestamp? = nil, isDry: Bool = false,
        _ adjust: (inout UndoChoice) -> Void = { _ in }
    ) async throws -> Account {
        var choice = UndoChoice(in: "a", keys: .everything, since: first, until: last ?? first)
        adjust(&choice)
        var undo = try await Undo(
            choice, in: cluster, backup: usesBackup ? target : nil, isDry: isDry)
        undo.bytesMax = bytesMax
        var account = Account()
        try await undo.run { events in
            for event in events {
                switch event {
                case .start: break
                case .change(_, let key, _): account.changes.insert(key)
                case .conflict(_, let key, _): account.conflicts.insert(key)
                case .outcome(let outcome):
                    #expect(account.outcomes.updateValue(outcome, forKey: outcome.version) == nil)
                }
            }
        }
        return account
    }
}

extension Operation {
    static func put(_ key: Bytes, _ value: Bytes) -> Operation {
        .put(key: key, value: value, condition: .none)
    }

    static func delete(_ key: Bytes) -> Operation { .delete(key: key, condition: .none) }
}
