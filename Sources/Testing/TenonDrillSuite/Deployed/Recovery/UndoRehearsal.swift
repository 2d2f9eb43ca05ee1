import TenonBackup
import TenonClient
import TenonCore
import TenonDrills
import TenonText
import TenonWire

/// A wrong delete and a wrong batch of puts in the temporary keyspace, and their undo (Rule B7).
///
/// One undo reverts both mistakes, because the two-person rule needs an approval for each undo.
struct UndoRehearsal {
    /// The number of keys of each mistake. Every tenth key is written again before the undo.
    private static let records = 200

    private let drill: RecoveryDrill
    private let client: TenonClient
    private let keyspace: Keyspace
    private let prefix: String

    private var deleted: String { prefix + "user/" }
    private var overwritten: String { prefix + "price/" }

    init(_ drill: RecoveryDrill, under prefix: String, _ client: TenonClient) {
        self.drill = drill
        self.prefix = prefix
        self.client = client
        keyspace = client.keyspace(TemporaryKeyspace.name)
    }

    /// Returns the figures, without those of the transfers.
    func run() async throws -> UndoDrill.Figures {
        NegativeControl.plantInThisProcess()
        let all = keys(deleted) + keys(overwritten)
        let later = Set(stride(from: 0, to: all.count, by: 10).map { all[$0] })
        let first = try await put("old", at: all)
        try await awaitBackups(of: first)
        drill.settings.progress("deleting \(Self.records) keys, and overwriting as many")
        let deletion = try await permitted { try await keyspace.deleteRange(prefix: deleted) }
        let mistakes = try await put("wrong", at: keys(overwritten)) + [deletion.version]
        try await awaitBackups(of: put("good", at: later.sorted()))

        drill.settings.progress("undoing both mistakes")
        var (figures, listed) = try await permitted { try await undo(Set(mistakes)) }
        let found = try await keyspace.contents(of: all).mapValues { $0?.bytes }
        figures.laterWrites = later.count
        figures.laterWritesLost = later.count { found[$0] != .some("good") }
        figures.laterWritesUnlisted = later.subtracting(listed).count
        figures.keysLeftWrong = all.count { !later.contains($0) && found[$0] != .some("old") }
        return figures
    }

    private func keys(_ prefix: String) -> [Bytes] {
        (0..<Self.records).map { Bytes(prefix + "\($0)") }
    }

    private func put(_ value: Bytes, at keys: [Bytes]) async throws -> [Version] {
        try await keyspace.putMany(keys.map { (key: $0, value: value) })
    }

    /// Nobody can give a right or an approval for the keyspace before its creation.
    private func permitted<Result>(_ body: () async throws -> Result) async throws -> Result {
        try await drill.patiently(while: { ($0 as? TenonError)?.kind == .denied }, body)
    }

    /// Makes sure that an undo with a backup finds these writes there.
    private func awaitBackups(of versions: [Version]) async throws {
        guard let last = versions.max(),
            let target = try await drill.openBackup(of: client.describe().cluster)
        else { return }
        try await drill.patiently {
            let windows = try await Catalog.existing(.outline, in: target).windows()
            guard windows.last?.upperBound ?? .zero < last else { return }
            throw InputError("the backup has no round with the last writes yet")
        }
    }

    /// Returns the figures of the undo, and the keys that it has listed as conflicts.
    private func undo(_ commits: Set<Version>) async throws -> (UndoDrill.Figures, Set<Bytes>) {
        let begin = DrillClock.now
        var choice = UndoChoice(
            in: keyspace.name, keys: ScanRange(prefix: prefix).keys, since: commits.min() ?? .zero,
            until: commits.max())
        choice.commits = commits
        choice.partly = commits
        let target = try await drill.openBackup(of: client.describe().cluster)
        var undo = try await Undo(choice, in: client, backup: target, isDry: false)
        var events: [UndoEvent] = []
        try await undo.run { events += $0 }
        var (figures, listed) = (UndoDrill.Figures(), Set<Bytes>())
        figures.undoSeconds = DrillReport.rounded(DrillClock.now.since(begin).seconds)
        for event in events {
            switch event {
            case .start: break
            case .change: figures.keysUndone += 1
            case .conflict(_, let key, _): listed.insert(key)
            case .outcome(let outcome): figures.commitsUndone += outcome.isDone ? 1 : 0
            }
        }
        figures.conflicts = listed.count
        return (figures, listed)
    }
}
