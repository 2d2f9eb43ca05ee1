import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

/// `tenon approval`: the two-person rule (Rule H2).
struct ApprovalCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "approval",
        abstract: "Require two persons for actions that cannot be undone.",
        discussion: """
            One person approves, and another person acts. The rule covers `keyspace drop`, \
            `keyspace destroy`, `keyspace release`, `audit trim`, `key export`, `approval off`, \
            `undo`, `recover`, and the start, the promotion and the end of a standby. Each of them \
            has --dry-run. It also covers `keyspace alter --ack majority --force`. The agent of an \
            encrypted backup needs two approvals.

            EXAMPLES
              tenon approval on alice bob carol
              tenon approval give drop accounts --certs ./bob
              tenon keyspace drop accounts --yes --certs ./alice
            """,
        subcommands: [
            On.self, Off.self, CoverCommand.self, Give.self, Withdraw.self, List.self,
            BreakGlassCommand.self,
        ])
}

extension ApprovalCommand {
    struct On: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "on",
            abstract: "Switch the two-person rule on.",
            discussion: """
                Each person needs a certificate and a duty. Name three or more: a recovery needs \
                two of them. The command needs the role security.
                """,
            example: "tenon approval on alice bob carol")

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The principals who may approve and act.") var persons: [NameArgument]

        func validate() throws {
            try require(
                (2...Safeguards.personsMax).contains(persons.count),
                "Name 2 to \(Safeguards.personsMax) persons.")
        }

        func run(with client: TenonClient) async throws {
            try await change.carryOut(
                .safeguard(.setPersons(persons.map(\.description))), client,
                to: "switch the two-person rule on", saying: "the two-person rule is on")
            let agents = try await client.describeAtLeader().encryption?.agents ?? []
            for case .client(let name)? in agents.map({ Holder($0.name) }) {
                Console.note(
                    "note: backups by \(name) need `tenon approval give backup \(name)` from two persons"
                )
            }
        }
    }

    struct Off: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "off",
            abstract: "Switch the two-person rule off. This needs an approval.",
            example: "tenon approval off --dry-run")

        @OptionGroup var change: AccessChangeOptions

        func run(with client: TenonClient) async throws {
            let (all, keyspaces) = try await client.safeguards()
            for cover in all.covers(of: keyspaces) {
                Console.note("note: a new rule needs `tenon approval cover \(cover)` again")
            }
            let order = AccessOrder.safeguard(.setPersons([]))
            let effect = "let one person act alone, and delete all approvals"
            if change.mode.dryRun {
                try await change.mode.stop(
                    before: effect, by: .access(order), as: GuardedAction(.switchOff), connection,
                    client)
            }
            try await change.carryOut(
                order, client, to: effect, saying: "the two-person rule is off")
        }
    }

    struct Give: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "give",
            abstract: "Let another person take an action once.",
            discussion: """
                If two persons approve `backup PRINCIPAL`, that agent gets the keys of backups until \
                a person withdraws the approval. The same holds for exempt and prune. An approval of \
                delete-range or export counts until its time ends. For a recovery, see `tenon recover approve`.

                EXAMPLES
                  tenon approval give drop accounts
                  tenon approval give trim 100000 --for 8h
                  tenon approval give backup agent
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var words: ActionArguments
        @OptionGroup var change: ChangeOptions
        @Option(
            name: .customLong("for"),
            help: .time("How long the approval counts, at most 7d (default: 1h)."))
        var lifetime: TimeOption?

        func run() async throws {
            let (action, span) = (try words.parsed(), lifetime?.span ?? .seconds(3_600))
            try await connection.withClient { client in
                try await requireTrueName(in: action, client)
                let version = try await change.commit(
                    .access(.safeguard(.approve(action, span))), client,
                    to: "approve for \(span.text): \(action)")
                guard action.kind.isStanding else {
                    return try change.conclude("approved for \(span.text): \(action)")
                }
                let known = try await client.describe(notBefore: version).safeguards.approvals
                try change.conclude(
                    known.contains { action.covers($0.action) && $0.isStanding }
                        ? "approved until withdrawn: \(action)"
                        : "a second person must approve within \(span.text): \(action)")
            }
        }

        /// The directory forgets the name of a dropped keyspace, but the keys of its backups have it.
        private func requireTrueName(in action: GuardedAction, _ client: TenonClient) async throws {
            guard let id = action.number, try await client.describeAtLeader().encryption != nil,
                let key = try await client.keys(.list).first(where: { $0.keyspace == id }),
                key.name != action.keyspace
            else { return }
            throw InputError("--number: keyspace \(id) has the name \(key.name)")
        }
    }

    struct Withdraw: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "withdraw",
            abstract: "Delete all approvals of an action.",
            example: "tenon approval withdraw drop accounts")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var words: ActionArguments
        @OptionGroup var change: ChangeOptions

        func run() async throws {
            let action = try words.parsed()
            try await connection.withClient { client in
                let known = try await client.safeguards().all.approvals
                let order = AccessOrder.safeguard(.withdraw(action))
                let absence = InputError("\"\(action)\" had no approval: see `tenon approval list`")
                let wasApproved = known.contains { action.covers($0.action) }
                if change.dryRun, !wasApproved { throw absence }
                try await change.stopIfDry(
                    .access(order), client, before: "withdraw all approvals of: \(action)")
                if !action.kind.concernsData {
                    try await client.direct(.access(order))
                } else if try await client.changeAccess(order)?.tabletsBehind.isEmpty == false {
                    throw Exit.negative.reporting(
                        "some tablets may still allow it: see `tenon status`")
                }
                guard wasApproved else { throw absence }
            }
            try change.conclude(Console.field("no longer approved: \(action)"))
        }
    }

    struct List: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Show the persons of the rule, and the approvals that count.",
            example: "tenon approval list --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let (all, keyspaces) = try await client.safeguards()
            let now = try await client.wallTime()
            try present(all, covering: all.covers(of: keyspaces), at: now)
        }

        private func present(_ safeguards: Safeguards, covering covers: [String], at now: WallTime)
            throws
        {
            let rows: [[String]] = safeguards.approvals.filter { $0.until > now }.map {
                ["\($0.action)", $0.person, $0.isStanding ? "withdrawn" : $0.until.secondsText]
            }
            let table = TextTable(header: ["action", "person", "until"], rows: rows)
            let persons = safeguards.persons
            let answer: JSONFields = [
                "persons": persons, "approvals": table.records, "covers": covers,
            ]
            let state = persons.isEmpty ? "off" : "on: \(persons.joined(separator: ", "))"
            try output.show(answer, text: "the two-person rule is \(state)")
            guard !persons.isEmpty else { return }
            if !covers.isEmpty { output.say("it also covers: \(covers.joined(separator: ", "))") }
            if !rows.isEmpty { output.say(table.description) }
        }
    }
}

/// A guarded action on the command line.
struct ActionArguments: ParsableArguments {
    private static let forms: String = GuardedAction.Kind.allCases
        .map { ([$0.name] + $0.parameters).joined(separator: " ") }.joined(separator: ", ")

    @Argument(help: "One of: \(ActionArguments.forms).") var action: [String]
    @Option(help: "For drop and destroy: the number of the keyspace. A dropped keyspace needs it.")
    var number: UInt32?

    func validate() throws { _ = try parsed() }

    func parsed() throws -> GuardedAction {
        guard let kind = GuardedAction.Kind.allCases.first(where: { $0.name == action.first }),
            action.count == 1 + kind.parameters.count
        else { throw ValidationError("Name one of these actions: \(Self.forms).") }
        guard number == nil || kind.isNumbered else {
            throw ValidationError("--number does not fit \(kind.name).")
        }
        if kind == .prune {
            guard let keep = TimeSpan(text: action[1]) else {
                throw ValidationError("Give the time of --keep with its unit, such as 30d.")
            }
            return GuardedAction(pruningAfter: keep)
        }
        guard kind == .trim else {
            return GuardedAction(kind, arguments: Array(action.dropFirst())).bound(
                to: number.map { KeyspaceID($0) })
        }
        guard let record = UInt64(action[1]) else {
            throw ValidationError("Give the number of `tenon audit trim --before`.")
        }
        return GuardedAction(.trim, "\(record)")
    }
}
