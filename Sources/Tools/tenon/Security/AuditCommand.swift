import ArgumentParser
import TenonAudit
import TenonClient
import TenonTerminal
import TenonText
import TenonWire

/// `tenon audit`: reads, verifies and trims the audit log.
struct AuditCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "audit",
        abstract: "Read, verify and trim the audit log.",
        discussion: """
            The audit log always records logins, denials, range deletions and changes of the \
            cluster. `tenon audit mode` adds the requests for the data of a keyspace.

            EXAMPLES
              tenon audit mode accounts writes
              tenon audit list --principal payments
              tenon audit verify
            """,
        subcommands: [List.self, Export.self, Head.self, Verify.self, Mode.self, Trim.self])
}

extension AuditCommand {
    struct Head: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "head",
            abstract: "Print the number and the digest of the last record.",
            discussion: """
                Store the line outside the cluster. `tenon audit verify --head` then finds any \
                change up to this record, even by somebody who controls all nodes.
                """,
            example: "tenon audit head")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            let head = try await AuditLog(client).head()
            let answer: JSONFields = ["number": head.number, "head": head.text]
            try output.show(answer, text: head.text)
        }
    }

    struct Mode: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "mode",
            abstract: "Choose the requests that a keyspace records.",
            discussion: """
                With writes and all, a killed node can lose the events of its last second. With \
                strict, each answer waits until its event is recorded.
                """,
            example: "tenon audit mode accounts strict")

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The keyspace.") var keyspace: String
        @Argument(help: "The requests to record.") var mode: AuditMode

        func run() async throws {
            try await change.carryOut(
                .setAudit(keyspace: keyspace, mode),
                to: "give \(keyspace) the audit mode \(mode)",
                saying: "\(keyspace) has the audit mode \(mode)")
        }
    }

    struct Trim: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "trim",
            abstract: "Delete old records. The audit log records this.",
            discussion: """
                The command needs the role security. An auditor should export the records first.
                """,
            example: "tenon audit trim --before 100000 --dry-run")

        @OptionGroup var change: AccessChangeOptions
        @Option(help: "The number of the first record that stays.") var before: UInt64

        func validate() throws {
            try require(before > 1, "--before must be at least 2.")
        }

        func run() async throws {
            let effect = "delete all records up to \(before - 1) for good"
            if change.mode.dryRun, !change.connection.hasEndpoints {
                try change.mode.stop(before: effect)
            }
            try await change.connection.withClient { client in
                let order = AccessOrder.trimAudit(before: before)
                // The event of the trim must come after the first record that stays.
                guard try await client.auditHeads().contains(where: { $0.number >= before }) else {
                    throw missingRecord
                }
                if change.mode.dryRun {
                    try await change.mode.stop(
                        before: effect, by: .access(order), as: GuardedAction(.trim, "\(before)"),
                        change.connection, client)
                }
                try await change.carryOut(order, client, to: effect, saying: nil)
                try await awaitEvent(client)
                guard try await AuditLog(client).trim(before: before) else { throw missingRecord }
                try change.mode.conclude("the audit log begins at record \(before)")
            }
        }

        private var missingRecord: InputError {
            InputError(
                "there is no record \(before), so nothing was deleted: see `tenon audit head`")
        }

        /// Waits until the chain has the event of the trim. Without it, the log would look damaged.
        /// On full disks only the trim can make space for the event, so the wait has an end.
        private func awaitEvent(_ client: TenonClient) async throws {
            try await Polling.holds(within: .seconds(10)) {
                try await client.accessReport().areEventsRecorded
            }
        }
    }
}

extension AuditMode: ExpressibleByArgument {
    package init?(argument: String) {
        guard let mode = AuditMode.allCases.first(where: { "\($0)" == argument }) else {
            return nil
        }
        self = mode
    }

    package static var allValueStrings: [String] { allCases.map { "\($0)" } }
    package static var allValueDescriptions: [String: String] { [:] }
}
