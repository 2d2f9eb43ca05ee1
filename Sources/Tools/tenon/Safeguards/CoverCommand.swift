import ArgumentParser
import TenonCore
import TenonTerminal
import TenonWire

/// `tenon approval cover`: the optional parts of the two-person rule (Rule H4).
struct CoverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cover",
        abstract: "Extend the two-person rule to range deletions, exports or pruning.",
        discussion: """
            An export is any read of a range: also a scan, a watch and a backup. So first let two \
            persons approve `exempt KEYSPACE PRINCIPAL` for each program that uses ranges. Only \
            the end of the rule ends a cover. The command needs a person with the role security.

            EXAMPLES
              tenon approval cover delete-range accounts
              tenon approval cover export accounts
              tenon approval cover prune
            """)

    @OptionGroup var change: AccessChangeOptions
    @Argument(help: "One of: delete-range KEYSPACE, export KEYSPACE, prune.") var action: [String]

    func validate() throws { _ = try parsed() }

    private func parsed() throws -> (kind: GuardedAction.Kind, keyspace: String) {
        if action == [GuardedAction.Kind.prune.name] { return (.prune, "") }
        guard action.count == 2, Limits.isName(action[1]),
            let kind = [GuardedAction.Kind.deleteRange, .export].first(where: {
                $0.name == action[0]
            })
        else {
            throw ValidationError("Name one of: delete-range KEYSPACE, export KEYSPACE, prune.")
        }
        return (kind, action[1])
    }

    func run() async throws {
        let (kind, name) = try parsed()
        try await change.connection.withClient { client in
            if kind == .deleteRange {
                try await client.requireNoGateway(in: name, "restrict its clients' right to write")
            } else if kind == .export,
                try await !client.safeguards().all.approvals.contains(where: {
                    $0.isStanding && $0.action.keyspace == name
                })
            {
                try await client.requireNoGateway(
                    in: name, "first let two persons approve `exempt \(name) PRINCIPAL` for it")
            }
            try await change.carryOut(
                .safeguard(.cover(kind, keyspace: name)), client,
                to: "let the two-person rule cover \(action.joined(separator: " "))",
                saying: "the two-person rule covers \(action.joined(separator: " "))")
        }
    }
}
