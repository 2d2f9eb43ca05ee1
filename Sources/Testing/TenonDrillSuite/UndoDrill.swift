import TenonBackup
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonText
import TenonWire

/// The drill `undo`: a wrong delete and a wrong batch of puts, undone beside live transfers.
///
/// The nodes keep little history, so the undo needs the backup. The first undo of the batch chooses
/// all keys, and so also the good transfers of that time.
struct UndoDrill: OwnLoadDrill {
    /// The figures for the JSON of `--report`.
    struct Figures: Encodable, Sendable {
        var commitsUndone = 0
        var keysUndone = 0
        var conflicts = 0
        /// The keys that good writes have changed after the mistakes.
        var laterWrites = 0
        var laterWritesLost = 0
        var laterWritesUnlisted = 0
        /// The other keys that lack their value from before the mistakes.
        var keysLeftWrong = 0
        var transfers = 0
        var sumsChecked = 0
        var sumsWrong = 0
        /// The time for all undos.
        var undoSeconds = 0.0
    }

    /// The prefixes lie in different tablets.
    private static let (banks, prices, customers) = (
        ["1/account/", "s/account/"], "A/price/", "V/user/"
    )
    private static let (accounts, balance) = (1_000, 1_000)
    private static let records = 3_000
    private static let batch = 1_000

    private let runner: DrillRunner
    private let figures = Locked(Figures())
    /// The keys that the undos have listed as conflicts.
    private var listed: Set<Bytes> = []

    init(runner: DrillRunner) { self.runner = runner }

    mutating func run() async throws -> DrillReport {
        NegativeControl.plantInThisProcess()
        let runner = runner
        try await runner.withNewCluster { cluster in
            try await cluster.withClient { client in
                let keyspace = client.keyspace("default")
                try await keyspace.putMany(Self.firstValues, timeout: .seconds(120))
                let load = transfers(in: keyspace) + audits(of: keyspace)
                try await cluster.withBackupAgent(in: runner.folder, ["--every", "1s"]) { _ in
                    try await client.awaitBackup(of: Timestamp(.now), loggingIn: runner.folder)
                    try await load.run { try await errAndUndo(in: keyspace, client) }
                }
                try await checkSum(in: keyspace)
            }
        }
        return figures.withLock { $0 }.report
    }

    // MARK: Data and load

    private static func key(_ prefix: String, _ number: Int) -> Bytes {
        Bytes("\(prefix)\(10_000 + number)")
    }

    private static var firstValues: [(key: Bytes, value: Bytes)] {
        let money = banks.flatMap { bank in
            (0..<accounts).map { (key: key(bank, $0), value: Bytes("\(balance)")) }
        }
        return money
            + [prices, customers].flatMap { prefix in
                (0..<records).map { (key: key(prefix, $0), value: Bytes("old \($0)")) }
            }
    }

    private func transfers(in keyspace: Keyspace) -> DrillLoad {
        .closed(clients: 8, seed: runner.seed, pace: .pausing(.milliseconds(10))) {
            [figures] turn in
            let amount = 1 + Int64(turn.random.below(9))
            let steps = zip(Self.banks, [amount, -amount]).map { bank, amount in
                let account = Self.key(bank, Int(turn.random.below(UInt64(Self.accounts))))
                return Operation.add(Addition(key: account, amount: amount, bounds: .min ... .max))
            }
            guard (try? await keyspace.transaction(if: [], then: steps)) != nil else { return }
            figures.withLock { $0.transfers += 1 }
        }
    }

    private func audits(of keyspace: Keyspace) -> DrillLoad {
        .closed(clients: 1, pace: .pausing(.milliseconds(100))) { [self] _ in
            try? await checkSum(in: keyspace)
        }
    }

    private func checkSum(in keyspace: Keyspace) async throws {
        let keys = Self.banks.flatMap { bank in (0..<Self.accounts).map { Self.key(bank, $0) } }
        let sum = try await keyspace.getMany(keys).reduce(0) {
            $0 + ($1?.text.flatMap { Int($0) } ?? 0)
        }
        figures.withLock {
            $0.sumsChecked += 1
            if sum != keys.count * Self.balance { $0.sumsWrong += 1 }
        }
    }

    // MARK: Mistakes

    private mutating func errAndUndo(in keyspace: Keyspace, _ client: TenonClient) async throws {
        runner.progress("deleting \(Self.records) keys, and overwriting as many")
        let deletion = try await keyspace.deleteRange(prefix: Self.customers).version
        var versions: [Version] = []
        // The last batch adds new keys.
        for first in stride(from: 0, through: Self.records, by: Self.batch) {
            let wrong = (first..<first + Self.batch).map {
                (key: Self.key(Self.prices, $0), value: Bytes("wrong"))
            }
            versions += try await keyspace.putMany(wrong, timeout: .seconds(120))
            try await Task.sleep(for: .milliseconds(100))
        }
        let later = try await writeGoodValues(to: keyspace)
        try await client.awaitBackup(of: Timestamp(.now), loggingIn: runner.folder)

        runner.progress("undoing both mistakes")
        let begin = DrillClock.now
        var batch = UndoChoice(
            in: keyspace.name, keys: .everything, since: versions.min() ?? .zero,
            until: versions.max())
        let kept = try await undo(batch, client)
        // A wrong put stays if it shares its version with a transfer that has a conflict.
        batch.keys = ScanRange(prefix: Self.prices).keys
        batch.partly = kept.intersection(versions)
        _ = try await undo(batch, client)
        var delete = UndoChoice(
            in: keyspace.name, keys: ScanRange(prefix: Self.customers).keys, since: deletion,
            until: deletion)
        delete.partly = [deletion]
        _ = try await undo(delete, client)
        let seconds = DrillReport.rounded(DrillClock.now.since(begin).seconds)
        figures.withLock { $0.undoSeconds = seconds }
        try await compare(keyspace, withLater: later)
    }

    /// Writes some keys of both mistakes again, and deletes one of them. Returns their values.
    private func writeGoodValues(to keyspace: Keyspace) async throws -> [Bytes: Bytes?] {
        var later: [Bytes: Bytes?] = [:]
        for prefix in [Self.prices, Self.customers] {
            for number in stride(from: 0, to: Self.records, by: 250) {
                let key = Self.key(prefix, number)
                try await keyspace.put(key, "good")
                if number == 0 { try await keyspace.delete(key) }
                later[key] = .some(number == 0 ? nil : "good")
            }
        }
        return later
    }

    /// Returns the commits that stay.
    private mutating func undo(_ choice: UndoChoice, _ client: TenonClient) async throws
        -> Set<Timestamp>
    {
        let target = try backupTarget(at: runner.folder + "/backup", environment: [:])
        var undo = try await Undo(choice, in: client, backup: target, isDry: false)
        var events: [UndoEvent] = []
        try await undo.run { events += $0 }
        var (kept, undone, changes) = (Set<Timestamp>(), 0, 0)
        for event in events {
            switch event {
            case .start: break
            case .change: changes += 1
            case .conflict(_, let key, _): listed.insert(key)
            case .outcome(let outcome):
                if !outcome.isDone { kept.insert(outcome.version) }
                if [.undone, .undoneInPart].contains(outcome.result) { undone += 1 }
            }
        }
        figures.withLock { [undone, changes] in
            $0.commitsUndone += undone
            $0.keysUndone += changes
        }
        return kept
    }

    private func compare(_ keyspace: Keyspace, withLater later: [Bytes: Bytes?]) async throws {
        var found: [Bytes: Bytes] = [:]
        var expected: [Bytes: Bytes] = [:]
        for prefix in [Self.prices, Self.customers] {
            for try await item in keyspace.scan(prefix: prefix) {
                found[item.key] = item.value.bytes
            }
            for (key, value) in Self.firstValues where key.starts(with: Bytes(prefix)) {
                expected[key] = value
            }
        }
        let others = Set(found.keys).union(expected.keys).subtracting(later.keys)
        let wrong = others.count { found[$0] != expected[$0] }
        let lost = later.count { found[$0.key] != $0.value }
        figures.withLock { [listed] in
            ($0.laterWrites, $0.laterWritesLost, $0.keysLeftWrong) = (later.count, lost, wrong)
            $0.laterWritesUnlisted = later.keys.count { !listed.contains($0) }
            $0.conflicts = listed.count
        }
    }
}

extension UndoDrill.Figures {
    /// The judged figures. They are never inconclusive, because this drill has no bound for a time.
    var report: DrillReport {
        var report = DrillReport(self)
        report.check(lost: laterWritesLost, of: laterWrites)
        report.check(
            "Each conflict is listed", laterWritesUnlisted == 0,
            else: "\(laterWritesUnlisted) later writes are not listed")
        report.check(
            "The mistakes are undone", keysLeftWrong == 0, else: "\(keysLeftWrong) keys are wrong")
        report.check("Transfers run", transfers > 0, else: "no transfer was acknowledged")
        report.check(
            "The sum holds", sumsWrong == 0, else: "\(sumsWrong) of \(sumsChecked) sums are wrong")
        report.rtoSeconds = undoSeconds
        report.state(
            "Undone", "\(keysUndone) keys of \(commitsUndone) commits, in \(undoSeconds) s")
        report.state("Keys with conflicts", "\(conflicts)")
        report.state("Transfers", "\(transfers), with \(sumsChecked) checks of the sum")
        report.notes = ["note: the RTO is the time of the undos, while the keyspace has served"]
        return report
    }
}
