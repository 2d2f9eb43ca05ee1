import TenonLocalCluster
import ArgumentParser
import TenonAuthority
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
                """,
            example: "tenon cert ca --ca ./tenon-ca")

        @OptionGroup var authority: AuthorityOptions

        func run() async throws {
            try await reportingErrors(isOrder: true) {
                let new = authority.new
                try new.create()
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
                """,
            example: "tenon cert ca rotate")

        @OptionGroup var options: OfficeOptions

        func run() async throws {
            try await options.withOffice { office, _ in try await office.rotate() }
            print("next: run `tenon cert client NAME` for each client, then `tenon cert ca finish`")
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
            try await options.withOffice { office, _ in try await office.finish(isUrgent: now) }
            print("next: copy the new ca.pem to all clients")
        }
    }
}
