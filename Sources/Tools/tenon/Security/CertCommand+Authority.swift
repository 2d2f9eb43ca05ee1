import TenonLocalCluster
import ArgumentParser
import TenonAuthority
import TenonSecurity
import TenonTerminal
import TenonWire

extension CertCommand {
    struct CA: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ca",
            abstract: "Create the certificate authority, or replace it.",
            discussion: """
                EXAMPLES
                  tenon cert ca
                  tenon cert ca rotate
                  tenon cert ca finish
                """,
            subcommands: [Create.self, Rotate.self, Finish.self], defaultSubcommand: Create.self)
    }
}

extension CertCommand.CA {
    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a CA and the client admin.",
            discussion: """
                The owner of ca.key can act as any client. Keep the folder safe, and keep a copy.

                If the CA of a running cluster is lost, give --succeed. Then replace ca.pem of each \
                node by the new one, give all clients new folders, and run `tenon cert ca rotate`.

                EXAMPLES
                  tenon cert ca --ca ./tenon-ca
                  tenon cert ca --ca ./new-ca --succeed /var/lib/tenon/certs/ca.pem
                """)

        @OptionGroup var authority: AuthorityOptions
        @Option(help: .file("The ca.pem of a cluster whose CA is lost.")) var succeed: String?

        func run() async throws {
            try await reportingErrors(isOrder: true) {
                let new = authority.new
                try new.create(
                    succeeding: succeed.map { try PrivateFile(path: $0).certificates() } ?? [])
                print("\(Console.field(new.path)): a new CA; keep ca.key off the nodes")
                let admin = LocalFile.absolute(try new.folder(named: AccessRules.firstPrincipal))
                print("export TENON_CERTS=\(Console.field(admin.quotedForShell))")
            }
        }
    }

    struct Rotate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate",
            abstract: "Create a new CA, and renew all nodes with it.",
            discussion: """
                All nodes must run. Clients of the old CA keep working until `tenon cert ca \
                finish`. If the command is interrupted, repeat it.

                After the loss of the old CA, its clients cannot check the renewed nodes. So the \
                command then refuses until all clients have their new folders.
                """,
            example: "tenon cert ca rotate")

        @OptionGroup var options: OfficeOptions
        @Flag(help: "After the loss of the old CA: lock out the clients that still use it.")
        var now = false

        func run() async throws {
            try await options.withOffice { office, _ in
                if options.change.dryRun {
                    let nodes = try await office.checkRotation(isUrgent: now)
                    try await office.checkRenewal(of: nodes)
                    try options.change.stop(before: "renew \(nodes.count) nodes with a new CA")
                }
                try await office.rotate(isUrgent: now)
            }
            try options.change.conclude(
                "next: run `tenon cert client NAME` for each client, then `tenon cert ca finish`")
        }
    }

    struct Finish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "finish",
            abstract: "Stop trusting the old CA.",
            discussion: "The command refuses while a node or a client still needs the old CA.",
            example: "tenon cert ca finish")

        @OptionGroup var options: OfficeOptions
        @Flag(help: "Lock out the clients of the old CA, because its key was stolen.") var now =
            false

        func run() async throws {
            try await options.withOffice { office, _ in
                if options.change.dryRun {
                    try await office.checkFinish(isUrgent: now)
                    try options.change.stop(before: "let all nodes trust only the new CA")
                }
                try await office.finish(isUrgent: now)
            }
            try options.change.conclude("next: copy the new ca.pem to all clients")
        }
    }
}
