import TenonClient
import TenonCore

/// Transfers whose conditions and bounds fail in turn, within one tablet and over two.
///
/// The load is the only writer of its keys, so it knows the right outcome of each transaction. It
/// also adds to a number that expires, whose rule depends on the cluster version (Rule S12).
struct ConditionLoad: Sendable {
    /// The part of a transfer that must fail.
    private enum Flaw: CaseIterable {
        case nothing, stepCondition, bound
    }

    private static let timeout = Duration.seconds(30)
    private static let pause = Duration.milliseconds(20)

    private let keyspace: Keyspace
    private let payer: Bytes
    /// A key in the payer's tablet, and a key in another tablet.
    private let payees: [Bytes]
    private let counter: Bytes
    /// The number of transfers that have failed as they must, and the first problem.
    let journal = DrillJournal(0)

    /// Creates the load, with keys behind the first and the last of the tablets' `starts`.
    init(_ keyspace: Keyspace, starts: [Bytes]) {
        func key(_ name: String, _ start: Bytes?) -> Bytes {
            Bytes((start?.array ?? []) + Array("/conditions/\(name)".utf8))
        }
        self.keyspace = keyspace
        payer = key("payer", starts.first)
        payees = [key("near", starts.first), key("far", starts.last)]
        counter = key("counter", starts.first)
    }

    /// Runs `body` under the transfers, which end at their first problem.
    func run<Value>(around body: () async throws -> Value) async throws -> Value {
        try await keyspace.put(payer, "0", timeout: Self.timeout)
        try await keyspace.put(counter, "0", expiresIn: .seconds(86_400), timeout: Self.timeout)
        return try await DrillLoad.closed(clients: 1, pace: .pausing(Self.pause)) { turn in
            guard journal.tally.problems.isEmpty else { return }
            do {
                try await transfer(number: turn.number)
            } catch {
                journal.check(false, "a transfer with conditions has failed: \(error)")
            }
        }.run(around: body)
    }

    private func transfer(number: Int) async throws {
        // Each series has one transfer for each flaw. Only its first transfer commits, and moves 1.
        let (series, index) = number.quotientAndRemainder(dividingBy: Flaw.allCases.count)
        let flaw = Flaw.allCases[index]
        let payee = payees[series % payees.count]
        let paid = series + 1
        let paidBefore = flaw == .nothing ? series : paid
        let balance = flaw == .stepCondition ? "another balance" : "\(-paidBefore)"
        let result = try await keyspace.transaction(
            then: [
                .add(1, to: counter),
                .put(payer, "\(-paidBefore - 1)", if: .value(balance)),
                .adjust(payee, by: 1, within: 0...(flaw == .bound ? 0 : .max)),
            ], timeout: Self.timeout)
        if flaw != .nothing { journal.record { $0 += 1 } }
        let values = try await keyspace.getMany([payer, counter] + payees, timeout: Self.timeout)
        let numbers = values.map { $0?.text.flatMap { Int($0) } ?? 0 }
        journal.check(
            result.succeeded == (flaw == .nothing)
                && [-numbers[0], numbers[1], numbers[2] + numbers[3]] == [paid, paid, paid],
            "a transfer with the flaw \(flaw) has left \(numbers) after \(paid) payments")
        let left = try await keyspace.getWithLifetime(counter, timeout: Self.timeout)?.expiresIn
        journal.check(left != nil, "an addition has removed a TTL")
    }
}
