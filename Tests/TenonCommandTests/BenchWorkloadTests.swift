import ArgumentParser
import TenonClient
import TenonCore
import TenonMemory
import TenonTestTraits
import Testing

@testable import TenonDataCommands

/// The checks of the workloads find the faults that they are meant to find.
@Suite(.waits) struct BenchWorkloadTests {
    private let ledger = BenchLedger(keys: BenchKeys(count: 3, valueSize: 20, prefix: "sh/"))

    /// Stores books with a past, and books a payment from each account.
    private func bookPayments(in bank: Keyspace) async throws -> [BenchLedger.Payment] {
        try await BenchLedgerPast(ledger: ledger, rounds: 4).store(in: bank)
        var random = SeededGenerator(seed: 1)
        let payments = [(0, 1), (1, 2), (2, 0)].map { ledger.payment(from: $0, to: $1, &random) }
        for payment in payments { try await ledger.book(payment, in: bank) }
        return payments
    }

    private func count(_ table: String, in bank: Keyspace) async throws -> Int {
        try await bank.page(ScanRange(prefix: ledger.key(TupleKey(table))), limit: 100).items.count
    }

    @Test func `books stay for a run of the same size, and are replaced for another`() async throws
    {
        try await withMemoryTenon { tenon in
            let bank = tenon.keyspace("default")
            let payments = try await bookPayments(in: bank)
            try await BenchLedgerPast(ledger: ledger, rounds: 4).store(in: bank)
            #expect(try await ledger.audit(payments, in: bank).mismatches == 0)
            #expect(try await count("entry", in: bank) == 30)
            #expect(try await count("transfer", in: bank) == 15)

            try await BenchLedgerPast(ledger: ledger, rounds: 0).store(in: bank)
            #expect(try await count("balance", in: bank) == 3)
            #expect(try await count("entry", in: bank) == 0)
        }
    }

    enum Fault: CaseIterable { case lostBusinessKey, bookedTwice, wrongBalance, neverBooked }

    @Test(arguments: Fault.allCases)
    func `the audit finds a fault in the books`(fault: Fault) async throws {
        try await withMemoryTenon { tenon in
            let bank = tenon.keyspace("default")
            let payments = try await bookPayments(in: bank)
            let businessKey = ledger.key(TupleKey("transfer", payments[0].id))
            switch fault {
            case .lostBusinessKey:
                try await bank.delete(businessKey)
            case .bookedTwice:
                try await bank.delete(businessKey)
                try await ledger.book(payments[0], in: bank)
            case .wrongBalance:
                try await bank.transaction(then: [.add(1, to: ledger.balanceKey(0))])
            case .neverBooked:
                try await BenchLedgerPast(ledger: ledger, rounds: 1).store(in: bank)
                for payment in payments.dropFirst() { try await ledger.book(payment, in: bank) }
                try await bank.put(businessKey, "")
            }
            #expect(try await ledger.audit(payments, in: bank).mismatches > 0)
        }
    }

    @Test func `a job that no worker gets counts as lost and as unfinished`() async throws {
        try await withMemoryTenon { tenon in
            let keyspace = tenon.keyspace("default")
            let prefix = Bytes(BenchQueue.roomPrefix.array + "room/".utf8)
            let queue = BenchQueue(prefix: prefix, clients: 1, patience: .zero)
            // The consumer ends before the job is enqueued.
            try await queue.whileConsuming(in: keyspace, on: nil, seconds: 0) {}
            #expect(try await queue.unfinishedLists(in: keyspace) == 0)

            let message = BenchQueue.Message(client: 0, number: 1, text: "")
            #expect(try await !queue.deliver(message, in: keyspace))
            #expect(try await queue.unfinishedLists(in: keyspace) == 1)
            #expect(try await keyspace.page(ScanRange(prefix: prefix), limit: 9).items.count == 1)
        }
    }

    @Test(arguments: [
        "payment --keys 1", "closure --keys 1", "payment --history=-1", "job --value-size 65537",
        "conditional-put --keys 255", "job --keep-keys", "job --clients 1025",
    ])
    func `a workload refuses settings that it cannot run`(words: String) throws {
        let arguments = ["--workload"] + words.split(separator: " ").map(String.init)
        _ = try Bench.parse(Array(arguments.prefix(2)))
        #expect(throws: (any Error).self) { try Bench.parse(arguments) }
    }
}
