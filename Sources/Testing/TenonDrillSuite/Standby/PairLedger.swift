import TenonClient
import TenonCore
import TenonDispatch
import TenonLocalCluster
import TenonWire

/// The load of the drills with a standby, and its check.
///
/// One client knows both clusters, and never restarts. Each of its transfers also counts its runs,
/// appends to a journal, inserts a record, and queues a message, which a worker counts. Meanwhile,
/// further clients add up the balances on whichever cluster is the standby.
final class PairLedger: Sendable {
    /// The figures for the JSON of `--report`.
    struct Figures: Encodable, Sendable {
        var acknowledged = 0
        /// The transfers that ended as `unknown`, and those that ended as not applied.
        var unknown = 0
        var refused = 0
        /// The acknowledged transfers that the primary lacks.
        var lost: [Int] = []
        /// The writes that ran twice, or ran although they were refused.
        var surplus = 0
        var sumsChecked = 0
        var sumsWrong = 0
        /// The longest time between two acknowledged transfers.
        var gapSeconds = 0.0
        var problems: [String] = []
    }

    private struct Payment: Codable, Sendable {
        var id: Int
        var bank: Int
    }

    private struct State {
        var figures = Figures()
        var outcomes: [Int: TenonError.Outcome?] = [:]
        var lastID = 0
        var lastSuccess: ContinuousClock.Instant?
    }

    /// The prefixes lie in different tablets.
    private static let banks = ["1/account/", "s/account/"]
    private static let (accounts, balance) = (200, 1_000)
    static let runs = "run/"
    private static let (journal, worked, brief, lasting) = ("journal/", "V/", "ttl/", "lasting")
    private static let repeated = "repeated/"
    private static let payments = TenonTable("payment", id: \Payment.id).index("bank", \.bank)
    private static let outbox = TenonQueue<Int>("outbox", attemptsMax: 100)
    /// A call outlasts each change of the primary.
    private static let timeout = Duration.seconds(60)

    private let client: TenonClient
    private let keyspace: Keyspace
    private let state = Locked(State())

    var figures: Figures { state.withLock { $0.figures } }

    /// Opens the accounts.
    init(of client: TenonClient) async throws {
        self.client = client
        keyspace = client.keyspace("default")
        try await keyspace.transaction(
            then: Self.accountKeys.map { .put($0, "\(Self.balance)") }, timeout: Self.timeout)
        try await keyspace.put(Self.lasting, "1", expiresIn: .seconds(86_400))
    }

    private static var accountKeys: [String] {
        banks.flatMap { bank in (0..<accounts).map { bank + "\($0)" } }
    }

    func note(problem: String) { state.withLock { $0.figures.problems.append(problem) } }

    // MARK: The load

    /// Runs `body` under the load, and then waits for the worker.
    func run(on pair: LocalPair, seed: UInt64, _ body: () async throws -> Void) async throws {
        let worker = Task { await work() }
        defer { worker.cancel() }
        try await pair.first.withClient { first in
            try await pair.second.withClient { second in
                let audits = DrillLoad.closed(clients: 2, pace: .pausing(.milliseconds(5))) {
                    turn in
                    await self.audit([first, second][turn.client], turn.serial)
                }
                try await (transfers(seed) + audits).run(around: body)
            }
        }
        try await Polling.require(
            withinSeconds: 60, every: .milliseconds(200), else: "the worker leaves messages"
        ) {
            let (worked, runs) = (try await counts(Self.worked), try await counts(Self.runs))
            return worked.count >= runs.count || !figures.problems.isEmpty
        }
    }

    private func transfers(_ seed: UInt64) -> DrillLoad {
        .closed(clients: 4, seed: seed, pace: .pausing(.milliseconds(25))) { [self] turn in
            let id = state.withLock { state in
                state.lastID += 1
                return state.lastID
            }
            let amount = 1 + Int64(turn.random.below(9))
            let keys = Self.banks.map { $0 + "\(turn.random.below(UInt64(Self.accounts)))" }
            var outcome: TenonError.Outcome?
            do {
                try await keyspace.transaction(timeout: Self.timeout) { transaction in
                    transaction.add(amount, to: keys[0])
                    transaction.add(-amount, to: keys[1])
                    transaction.add(1, to: Self.runs + "\(id)")
                    transaction.append(to: Self.journal, "\(id)")
                    try await transaction.put(Payment(id: id, bank: id % 2), into: Self.payments)
                    try transaction.enqueue(id, in: Self.outbox)
                }
            } catch {
                outcome = (error as? TenonError)?.outcome ?? .unknown
            }
            note(outcome, of: id)
            guard id % 10 == 0 else { return }
            _ = try? await keyspace.put(Self.brief + "\(id)", "1", expiresIn: .seconds(2))
        }
    }

    /// - Parameter outcome: nil for a success.
    private func note(_ outcome: TenonError.Outcome?, of id: Int) {
        state.withLock { state in
            state.outcomes[id] = .some(outcome)
            if outcome == .unknown { state.figures.unknown += 1 }
            if outcome == .notApplied { state.figures.refused += 1 }
            guard outcome == nil else { return }
            state.figures.acknowledged += 1
            let gap = exchange(&state.lastSuccess, with: .now)?.duration(to: .now) ?? .zero
            state.figures.gapSeconds = max(
                state.figures.gapSeconds, DrillReport.rounded(gap / .seconds(1)))
        }
    }

    private func work() async {
        do {
            try await keyspace.consume(Self.outbox, workers: 4, lease: .seconds(2)) { job in
                try await self.keyspace.transaction { transaction in
                    try await transaction.finish(job)
                    transaction.add(1, to: Self.worked + "\(job.message)")
                }
            }
        } catch {
            if !Task.isCancelled { note(problem: "the worker has stopped: \(error)") }
        }
    }

    /// Adds up the balances of a standby, by turns with a read of many keys and with a scan.
    private func audit(_ reader: TenonClient, _ turn: Int) async {
        let standby = reader.keyspace("default")
        guard (try? await reader.describe())?.pairing?.role == .standby else {
            try? await Task.sleep(for: .milliseconds(100))
            return
        }
        var values: [StoredValue] = []
        do {
            if turn % 8 > 0 {
                values = try await standby.getMany(Self.accountKeys, staleness: .any).compactMap(
                    \.self)
            } else {
                for try await item in standby.scan(from: "1", to: "t", staleness: .any)
                where Self.banks.contains(where: { item.key.starts(with: Bytes($0)) }) {
                    values.append(item.value)
                }
            }
        } catch {
            return
        }
        // The standby may show the time before the accounts were opened.
        if !values.isEmpty { check(sumOf: values) }
    }

    private func check(sumOf values: [StoredValue]) {
        let sum = values.reduce(0) { $0 + ($1.text.flatMap { Int($0) } ?? 0) }
        state.withLock {
            $0.figures.sumsChecked += 1
            if sum != Self.accountKeys.count * Self.balance { $0.figures.sumsWrong += 1 }
        }
    }

    /// Runs an addition, and returns a call that repeats it with the same session, as a client does
    /// after a lost answer.
    func addRepeatably() async throws -> () async -> Void {
        var random = SystemRandomNumberGenerator()
        let session = Session(
            client: ClientID(using: &random), sequence: SequenceNumber(1),
            firstIssue: Timestamp(try await client.wallTime()),
            lowWaterMark: SequenceNumber(1))
        let same = keyspace.with(.replacingSession(of: nil, by: session))
        let key = Self.repeated + "\(random.next() >> 2)"
        try await same.add(1, to: key, timeout: Self.timeout)
        return { _ = try? await same.add(1, to: key, timeout: Self.timeout) }
    }

    // MARK: The check

    /// Returns the numbers under a prefix, by the number in their keys.
    private func counts(_ prefix: String) async throws -> [Int: Int] {
        var counts: [Int: Int] = [:]
        for try await item in keyspace.scan(prefix: prefix) {
            let id = item.key.text.flatMap { Int($0.dropFirst(prefix.count)) }
            counts[id ?? -1] = item.value.text.flatMap { Int($0) }
        }
        return counts
    }

    /// Compares the primary with the answers that the load has got.
    func check() async throws {
        let (runs, worked) = (try await counts(Self.runs), try await counts(Self.worked))
        var journal: [Int] = []
        for try await entry in keyspace.scan(prefix: Self.journal) {
            journal.append(entry.value.text.flatMap { Int($0) } ?? -1)
        }
        var recorded: [Int] = []
        for bank in 0..<2 { recorded += try await payments(of: bank) }
        let parts = ["journal": journal, "table": recorded, "queue": Array(worked.keys)]
        for (name, ids) in parts where ids.sorted() != runs.keys.sorted() {
            note(problem: "the \(name) has \(ids.count) transfers, not the same \(runs.count)")
        }
        check(sumOf: try await keyspace.getMany(Self.accountKeys).compactMap(\.self))
        let repeats = try await counts(Self.repeated)
        state.withLock { state in
            let outcomes = state.outcomes
            state.figures.lost = outcomes.filter { $1 == nil && runs[$0] == nil }.keys.sorted()
            state.figures.surplus =
                outcomes.count { $1 == .notApplied && runs[$0] != nil }
                + [runs, worked, repeats].flatMap(\.values).count { $0 != 1 }
        }
        try await checkLifetimes()
    }

    private func payments(of bank: Int) async throws -> [Int] {
        var ids: [Int] = []
        while true {
            let page = try await keyspace.transaction { [last = ids.last] in
                try await $0.find(
                    in: Self.payments, where: \.bank, is: bank, after: last, limit: 500)
            }
            guard !page.isEmpty else { return ids }
            ids += page.map(\.id)
        }
    }

    private func checkLifetimes() async throws {
        if try await keyspace.readWithLifetime(Bytes(Self.lasting), staleness: .none).value?
            .expiresIn == nil
        {
            note(problem: "a value has lost its TTL")
        }
        try await Polling.require(
            withinSeconds: 30, every: .milliseconds(200), else: "values outlive their TTL"
        ) { try await counts(Self.brief).isEmpty }
    }
}

extension DrillReport {
    /// Adds the checks that all drills with a standby share.
    mutating func check(_ ledger: PairLedger.Figures) {
        check("Transfers run", ledger.acknowledged > 0, else: "no transfer was acknowledged")
        check(
            "No write runs twice", ledger.surplus == 0,
            else: "\(ledger.surplus) writes ran too often")
        check(
            "Each read of the standby has the right sum",
            ledger.sumsWrong == 0 && ledger.sumsChecked > 1,
            else: "\(ledger.sumsWrong) of \(ledger.sumsChecked) sums are wrong")
        check("Both sides keep whole transactions", ledger.problems)
        state(
            "Transfers",
            "\(ledger.acknowledged) acknowledged, \(ledger.unknown) unknown, \(ledger.refused) refused"
        )
        state("Sums", "\(ledger.sumsChecked)")
    }
}
