import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

/// The commands for the safeguards of a keyspace. They need the role `security`.
extension KeyspaceCommand {
    struct Lifetime: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "lifetime",
            abstract: "Set the TTL of new values whose writes name none.",
            discussion: """
                Existing values keep their TTLs. The command needs the role security.

                EXAMPLES
                  tenon keyspace ttl sessions 30d
                  tenon keyspace ttl sessions none
                """,
            aliases: ["ttl"])

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The name of the keyspace.") var name: String
        @Argument(help: "A time with its unit, such as 12h or 3650d, or none.") var lifetime: String

        func validate() throws {
            try require(
                lifetime == "none" || TimeSpan(text: lifetime, atMost: Limits.lifetimeMax) != nil,
                "Give a time with its unit from 1ms to 11574d, or none.")
        }

        func run() async throws {
            let span = TimeSpan(text: lifetime, atMost: Limits.lifetimeMax)
            try await change.connection.withClient { client in
                if span != nil {
                    try await client.requireNoGateway(in: name, "use the leases of etcd")
                }
                try await change.carryOut(
                    .safeguard(.setDefaultLifetime(keyspace: name, span)), client,
                    to: "set the default lifetime of \(name) to \(lifetime)",
                    saying: span.map { "new values of \(name) expire after \($0.text)" }
                        ?? "\(name) has no default lifetime")
            }
        }
    }

    struct Hold: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "hold",
            abstract: "Place a legal hold: keep all values of a keyspace, and its backups.",
            discussion: """
                Expiry, deletes, drop, destroy and the pruning of backups stop. Puts continue, and \
                the replaced values stay on disk for `tenon history` and `tenon export --at`. A \
                keyspace can have several holds. The command needs the role security.
                """,
            example: "tenon keyspace hold accounts case-17")

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The name of the keyspace.") var name: String
        @Argument(help: "The name of the hold: letters, digits, - and _.") var hold: NameArgument

        func run(with client: TenonClient) async throws {
            try await client.requireNoGateway(in: name, "keep a backup without --keep instead")
            try await change.carryOut(
                .safeguard(.hold(keyspace: name, name: "\(hold)")), client,
                to: "place \(name) under the legal hold \(hold)",
                saying: "\(name) is under the legal hold \(hold)")
            guard let since = try? await client.safeguards(of: name).heldSince, since != .zero
            else { return }
            change.mode.output.say("all values since version \(since) stay: see `tenon history`")
        }
    }

    struct Release: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "release",
            abstract: "End a legal hold.",
            discussion: """
                After the last hold, replaced and overdue values are deleted at once. The \
                command needs the role security.
                """,
            example: "tenon keyspace release accounts case-17 --dry-run")

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The name of the keyspace.") var name: String
        @Argument(help: "The name of the hold.") var hold: NameArgument

        func run(with client: TenonClient) async throws {
            let holds = try await client.safeguards(of: name).holds
            guard holds.contains("\(hold)") else {
                throw InputError("\(name) has no hold \(hold): see `tenon keyspace safeguards`")
            }
            let others = holds.filter { $0 != "\(hold)" }.joined(separator: ", ")
            let effect =
                others.isEmpty
                ? "values of \(name) expire again" : "\(name) stays under \(others)"
            let order = AccessOrder.safeguard(.release(keyspace: name, name: "\(hold)"))
            let release = "release \(hold); without it, \(effect)"
            if change.mode.dryRun {
                try await change.mode.stop(
                    before: release, by: .access(order),
                    as: GuardedAction(.release, name, "\(hold)"),
                    connection, client)
            }
            try await change.carryOut(
                order, client, to: release, saying: "\(hold) is released; \(effect)")
        }
    }

    struct Signatures: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "signatures",
            abstract: "Require the client's signature on each write.",
            discussion: """
                Clients sign by themselves, with the keys of their certificates. Tokens and HTTP \
                can no longer write. Each write waits until the audit log has its signature, for \
                `tenon proof`. The command needs the role security.
                """,
            example: "tenon keyspace signatures orders on")

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The name of the keyspace.") var name: String
        @Argument(help: "Whether writes need signatures.") var setting: SwitchOption

        func run() async throws {
            let writes = setting == .on ? "only signed writes" : "unsigned writes"
            try await change.carryOut(
                .safeguard(.requireSignatures(keyspace: name, setting == .on)),
                to: "let \(name) take \(writes)", saying: "\(name) takes \(writes)")
        }
    }

    struct ListSafeguards: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "safeguards",
            abstract: "Show default TTLs, legal holds and signatures.",
            example: "tenon keyspace safeguards --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let (safeguards, keyspaces) = try await client.safeguards()
            let table = TextTable(
                header: ["keyspace"] + KeyspaceSafeguards.header,
                rows: keyspaces.map { [$0.name] + safeguards[$0.id].cells })
            try output.show(
                keyspaces.map { safeguards[$0.id].fields.adding(["name": $0.name]) },
                text: table.description)
        }
    }
}

extension KeyspaceSafeguards {
    fileprivate static let header = ["default lifetime", "signatures", "legal holds"]

    fileprivate var cells: [String] {
        [
            defaultLifetime?.text ?? "none", requiresSignatures ? "on" : "off",
            holds.isEmpty ? "none" : holds.joined(separator: ","),
        ]
    }

    /// The safeguards on one line; nil if the keyspace has none.
    var text: String? {
        guard self != KeyspaceSafeguards(of: keyspace) else { return nil }
        return zip(Self.header, cells).map { "\($0) \($1)" }.joined(separator: ", ")
    }

    fileprivate var fields: JSONFields {
        [
            "defaultLifetimeMs": defaultLifetime?.wholeMilliseconds,
            "signatures": requiresSignatures,
            "holds": holds, "heldSince": heldSince == .zero ? nil : "\(heldSince)",
        ]
    }
}
