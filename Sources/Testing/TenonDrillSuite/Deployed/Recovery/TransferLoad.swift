import TenonChecker
import TenonClient
import TenonCore
import TenonDrills

/// The load of a ``RecoveryDrill``: transfers over three tablets of the temporary keyspace.
///
/// Each transfer also counts its own runs. So the check needs no versions and no numbers of
/// tablets, which differ between the clusters of a pair.
struct TransferLoad: Sendable {
    /// The comparison of the keyspace with the answers that the load has got.
    struct Tally {
        var acknowledged: Int
        var lost: Int
        /// The transfers that ran twice, or ran although they were refused.
        var surplus: Int
        var isSumRight: Bool
    }

    private struct Answer: Sendable {
        let id: Int
        let result: Result<Version, TenonError>
        let at = DrillClock.now

        var version: Version? { try? result.get() }
    }

    private static let (clients, accounts) = (8, 200)
    /// A call outlasts each change of the primary.
    private static let timeout = Duration.seconds(60)

    private let keyspace: Keyspace
    private let settings: DeployedDrill
    private let banks: [String]
    private let runs: String
    private let start = DrillClock.now
    private let answers = Locked([Answer]())

    /// Throws unless the keyspace takes writes.
    init(_ settings: DeployedDrill, in shape: TemporaryKeyspace, _ client: TenonClient) async throws
    {
        self.settings = settings
        keyspace = client.keyspace(TemporaryKeyspace.name)
        banks = [shape.starts[0] + "account/", shape.starts[2] + "account/"]
        runs = shape.starts[1] + "run/"
        try await keyspace.transaction(then: banks.map { .put($0 + "0", "0") })
    }

    /// Runs `body` under the load.
    func run<Result>(around body: () async throws -> Result) async throws -> Result {
        let pace = DrillLoad.Pace.every(.seconds(Self.clients) / settings.rate)
        return try await DrillLoad.closed(clients: Self.clients, seed: settings.seed, pace: pace) {
            await transfer(&$0)
        }.run(around: body)
    }

    private func transfer(_ turn: inout DrillLoad.Turn) async {
        let amount = 1 + Int64(turn.random.below(9))
        let keys = banks.map { $0 + "\(turn.random.below(UInt64(Self.accounts)))" }
        let steps = zip(keys + [runs + "\(turn.serial)"], [amount, -amount, 1]).map {
            Operation.add(Addition(key: Bytes($0), amount: $1, bounds: .min ... .max))
        }
        let answer: Answer
        do throws(TenonError) {
            let result = try await keyspace.transaction(if: [], then: steps, timeout: Self.timeout)
            answer = Answer(id: turn.serial, result: .success(result.version))
        } catch {
            answer = Answer(id: turn.serial, result: .failure(error))
        }
        answers.withLock { $0.append(answer) }
    }

    private var successes: [Answer] { answers.withLock { $0.filter { $0.version != nil } } }

    /// Returns the longest time without an acknowledged transfer that overlaps `period`.
    func gapSeconds(in period: Range<Instant>) -> Double {
        let end = answers.withLock { $0.map(\.at).max() } ?? period.upperBound
        let gap = DrillMeasures.longestGap(
            successes: successes.map(\.at), overlapping: period, from: start, to: end)
        return DrillReport.rounded(gap.seconds)
    }

    func hasSuccess(after moment: Instant) -> Bool { successes.contains { $0.at > moment } }

    /// Returns the number of transfers that were acknowledged with these versions.
    func acknowledged(at versions: Range<Timestamp>) -> Int {
        successes.compactMap(\.version).count(where: versions.contains)
    }

    /// Reads all keys, after the end of the load.
    func readBack() async throws -> Tally {
        let counts = try await numbers(under: runs)
        var sum = 0
        for bank in banks { sum += try await numbers(under: bank).values.reduce(0, +) }
        let refused = answers.withLock { $0 }.filter {
            if case .failure(let error) = $0.result { error.outcome == .notApplied } else { false }
        }
        return Tally(
            acknowledged: successes.count, lost: successes.count { counts[$0.id] == nil },
            surplus: refused.count { counts[$0.id] != nil } + counts.values.count { $0 != 1 },
            isSumRight: sum == 0)
    }

    /// Returns the numbers under a prefix, by the number in their keys.
    private func numbers(under prefix: String) async throws -> [Int: Int] {
        var numbers: [Int: Int] = [:]
        for try await item in keyspace.scan(prefix: prefix) {
            let id = item.key.text.flatMap { Int($0.dropFirst(prefix.count)) }
            numbers[id ?? -1] = item.value.text.flatMap { Int($0) }
        }
        return numbers
    }
}

extension DrillReport {
    /// Adds the checks of the transfers.
    mutating func check(_ tally: TransferLoad.Tally) {
        check(lost: tally.lost, of: tally.acknowledged)
        check("No write runs twice", tally.surplus == 0, else: "\(tally.surplus) ran too often")
        check("The sum holds", tally.isSumRight, else: "the sum of the balances is wrong")
    }
}
