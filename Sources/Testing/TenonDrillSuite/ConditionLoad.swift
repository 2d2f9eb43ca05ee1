import TenonClient
import TenonCore

/// Transfers whose conditions and bounds fail in turn, within one tablet and over two.
///
/// The load is the only writer of its keys, so it knows the right outcome of each transaction. It
/// also adds to a number that expires, whose rule depends on the logic version (Rule S12).
struct ConditionLoad {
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
    /// The number of transfers that have committed. Each moves 1.
    private var paid = 0
    private(set) var failedCount = 0
    private(set) var problem: String?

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

    /// Runs until the task is cancelled, or until the first ``problem``.
    mutating func run() async {
        do {
            try await keyspace.put(payer, "0", timeout: Self.timeout)
            try await keyspace.put(counter, "0", expiresIn: .seconds(86_400), timeout: Self.timeout)
            while problem == nil {
                for payee in payees {
                    for flaw in Flaw.allCases where problem == nil {
                        try await transfer(to: payee, with: flaw)
                        try await Task.sleep(for: Self.pause)
                    }
                }
            }
        } catch {
            if !Task.isCancelled { problem = "a transfer with conditions has failed: \(error)" }
        }
    }

    private mutating func transfer(to payee: Bytes, with flaw: Flaw) async throws {
        let balance = flaw == .stepCondition ? "another balance" : "\(-paid)"
        let result = try await keyspace.transaction(
            then: [
                .add(1, to: counter),
                .put(payer, "\(-paid - 1)", if: .value(balance)),
                .adjust(payee, by: 1, within: 0...(flaw == .bound ? 0 : .max)),
            ], timeout: Self.timeout)
        if flaw == .nothing { paid += 1 } else { failedCount += 1 }
        let values = try await keyspace.getMany([payer, counter] + payees, timeout: Self.timeout)
        let numbers = values.map { $0?.text.flatMap { Int($0) } ?? 0 }
        if result.succeeded != (flaw == .nothing)
            || [-numbers[0], numbers[1], numbers[2] + numbers[3]] != [paid, paid, paid]
        {
            problem = "a transfer with the flaw \(flaw) has left \(numbers) after \(paid) payments"
        }
        if try await keyspace.getWithLifetime(counter, timeout: Self.timeout)?.expiresIn == nil {
            problem = "an addition has removed a TTL"
        }
    }
}
