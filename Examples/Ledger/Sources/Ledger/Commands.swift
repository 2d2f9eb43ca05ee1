import Foundation
import TenonClient

/// The ledger on the command line.
@main
struct Commands {
    static let usage = """
        usage: Ledger open ACCOUNT CUSTOMER IBAN [OVERDRAFT]
               Ledger transfer ID PAYER PAYEE CENTS
               Ledger hold ID PAYER PAYEE CENTS SECONDS
               Ledger capture ID
               Ledger holds SECONDS
               Ledger expire
               Ledger statement ACCOUNT [CURSOR]
               Ledger balances CUSTOMER
               Ledger audit
               Ledger publish
        """

    struct WrongArguments: Error {}

    static func main() async {
        let nodes = ProcessInfo.processInfo.environment["TENON_ENDPOINTS"] ?? "127.0.0.1:7501"
        do {
            try await withTenonClient(endpoints: nodes.components(separatedBy: ",")) { tenon in
                let words = Array(CommandLine.arguments.dropFirst())
                try await run(words, on: Ledger(keys: tenon.keyspace("default")))
            }
        } catch {
            let isUsage = error is WrongArguments
            FileHandle.standardError.write(Data("\(isUsage ? usage : "\(error)")\n".utf8))
            exit(isUsage ? 2 : 1)
        }
    }

    static func run(_ words: [String], on ledger: Ledger) async throws {
        switch (words.first, words.count) {
        case ("open", 4...5):
            let overdraft = try words.dropFirst(4).map(number).first ?? 0
            try await ledger.open(
                .init(id: words[1], customer: words[2], iban: words[3], overdraft: overdraft))
        case ("transfer", 5): try await ledger.transfer(transfer(words))
        case ("hold", 6): try await ledger.hold(transfer(words), seconds: number(words[5]))
        case ("capture", 2): try await ledger.capture(words[1])
        case ("holds", 2):
            for hold in try await ledger.holds(expiringWithin: number(words[1])) {
                print(hold.transfer.id, hold.transfer.payer, hold.transfer.cents)
            }
        case ("expire", 1): try await ledger.expireHolds()
        case ("statement", 2...3):
            let cursor = words.dropFirst(2).first.map(PageCursor.init)
            guard cursor != .some(nil) else { throw WrongArguments() }
            let page = try await ledger.statement(of: words[1], after: cursor ?? nil)
            for entry in page.entries { print(entry.transfer, entry.counterparty, entry.cents) }
            if let next = page.next { print("more:", next) }
        case ("balances", 2):
            for (id, cents) in try await ledger.balances(of: words[1]).sorted(by: <) {
                print(id, cents)
            }
        case ("audit", 1): print(try await ledger.audit())
        case ("publish", 1):
            try await ledger.publish {
                let line = "\($0.id): \($0.cents) from \($0.payer) to \($0.payee)\n"
                try FileHandle.standardOutput.write(contentsOf: Data(line.utf8))
            }
        default: throw WrongArguments()
        }
    }

    static func transfer(_ words: [String]) throws -> Ledger.Transfer {
        .init(id: words[1], payer: words[2], payee: words[3], cents: try number(words[4]))
    }

    static func number(_ word: String) throws -> Int64 {
        guard let number = Int64(word), number >= 0 else { throw WrongArguments() }
        return number
    }
}
