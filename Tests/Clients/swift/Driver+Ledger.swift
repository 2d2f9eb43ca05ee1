import Synchronization
import TenonClient
import TenonText

/// The commands of `Tests/Clients/test_ledgers.py`, for the type of `Examples/Ledger`.
extension Driver {
    private static let published = Mutex<[Ledger.Transfer]>([])

    func keepBooks(_ command: Command) async throws -> JSON {
        do {
            return try await call(command, on: Ledger(keys: keys))
        } catch let refusal as Ledger.Refusal {
            return ["refusal": .string("\(refusal)")]
        }
    }

    private func call(_ command: Command, on ledger: Ledger) async throws -> JSON {
        let name = command.text("name") ?? ""
        let seconds = command.number("seconds") ?? 0
        switch command.text("call") {
        case "open": try await ledger.open(command.decoded("account", as: Ledger.Account.self))
        case "transfer":
            try await ledger.transfer(command.decoded("transfer", as: Ledger.Transfer.self))
        case "hold":
            let transfer = try command.decoded("transfer", as: Ledger.Transfer.self)
            try await ledger.hold(transfer, seconds: seconds)
        case "capture": try await ledger.capture(name)
        case "holds":
            return try .encoded(await ledger.holds(expiringWithin: seconds).map(\.transfer))
        case "balances": return try .encoded(await ledger.balances(of: name))
        case "audit": return .integer(try await ledger.audit())
        case "statement":
            let cursor = command.text("after").flatMap { PageCursor($0) }
            let page = try await ledger.statement(of: name, after: cursor)
            let next: JSON = page.next.map { .string($0.description) } ?? .null
            return ["entries": try .encoded(page.entries), "next": next]
        case "work": Self.startConsumers(of: ledger)
        case "published": return try .encoded(Self.published.withLock { $0 })
        default: throw Command.Wrong(json: command.json)
        }
        return "done"
    }

    /// Starts both consumers, which run until the process ends.
    private static func startConsumers(of ledger: Ledger) {
        _ = Task { try await ledger.expireHolds() }
        _ = Task {
            try await ledger.publish { transfer in published.withLock { $0.append(transfer) } }
        }
    }
}
