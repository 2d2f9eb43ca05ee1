import ArgumentParser
import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon access`: roles, grants and service tokens.
struct AccessCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "access",
        abstract: "Decide which clients may use which keys.",
        discussion: """
            Access is denied unless a role of the principal allows it. The built-in roles are \
            operator, security, auditor, custodian, monitor and all-data. At first, admin has all \
            of them.

            EXAMPLE
              tenon access role create clearing --allow 'accounts:sh/ read,write'
              tenon access grant payments clearing
              tenon access test payments write accounts sh/4711
            """,
        subcommands: [
            RoleCommand.self, GrantRole.self, RevokeRole.self, List.self, Show.self, Test.self,
            Token.self,
        ])
}

extension AccessCommand {
    struct GrantRole: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "grant",
            abstract: "Give a principal a role.",
            discussion: "Without --until, a role that the principal already has keeps its end.",
            example: "tenon access grant payments clearing --until 2037-06-30")

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The name in the client's certificate.") var principal: NameArgument
        @Argument(help: "The role.") var role: NameArgument
        @Option(help: EndDateOption.help) var until: EndDateOption?

        func run(with client: TenonClient) async throws {
            let present = try await client.accessReport().rules.grants.first {
                $0.principal == "\(principal)" && $0.role == "\(role)"
            }
            let end = until?.time ?? present?.until ?? .never
            try await change.carryOut(
                .grant(Grant(principal: "\(principal)", role: "\(role)", until: end)), client,
                to: "give \(principal) the role \(role)",
                saying: "\(principal) has the role \(role)"
                    + (end == .never ? "" : " until \(end.secondsText)"))
        }
    }

    struct RevokeRole: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "Take a role from a principal.",
            discussion: """
                After exit code 0, no write that needed the role commits, and no linearizable read \
                succeeds. Exit code 1 lists the tablets that have not confirmed this yet.
                """,
            example: "tenon access revoke payments clearing")

        @OptionGroup var change: AccessChangeOptions
        @OptionGroup var absence: AbsenceOption
        @Argument(help: "The name in the client's certificate.") var principal: NameArgument
        @Argument(help: "The role (default: all roles).") var role: NameArgument?

        func run() async throws {
            let (name, role) = ("\(principal)", role?.description)
            let state = "\(name) has no role\(role.map { " " + $0 } ?? "")"
            try await change.connection.withClient { client in
                let grants = try await client.accessReport().rules.grants
                try absence.require(
                    exists: grants.contains { $0.principal == name && $0.role == role ?? $0.role },
                    or: state)
                try await change.carryOut(
                    .revoke(principal: name, role: role), client,
                    to: "take \(role.map { "the role " + $0 } ?? "all roles") from \(name)",
                    saying: state, hasIfExists: true)
            }
        }
    }

    struct Token: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "token",
            abstract: "Create and revoke service tokens.",
            discussion: """
                A token lets a program act as a principal. Over HTTP, the program sends the header \
                `Authorization: Bearer TOKEN`. The command `tenon` takes a token from TENON_TOKEN, \
                beside its own certificate.
                """,
            example: "tenon access token create payments --for 30d",
            subcommands: [Create.self, Revoke.self])
    }
}

extension AccessCommand.Token {
    struct Create: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Print a new token. The cluster keeps only its digest.",
            example: "tenon access token create payments --for 30d > payments.token")

        @OptionGroup var change: AccessChangeOptions
        @Argument(help: "The principal as which the token acts.") var principal: NameArgument
        @Option(name: .customLong("for"), help: .time("The lifetime (default: 30d)."))
        var lifetime: TimeOption?

        func run(with client: TenonClient) async throws {
            if !change.mode.dryRun { try PrivateFile.protectStandardOutput() }
            let until = try await client.accessReport().time.later(by: lifetime?.span ?? .days(30))
            let (text, token) = ServiceToken.new(for: "\(principal)", until: until)
            try await change.carryOut(
                .addToken(token), client,
                to: "create a token for \(principal) until \(until.secondsText)", saying: nil)
            try change.mode.conclude(text, adding: ["token": text, "until": until.secondsText])
        }
    }

    struct Revoke: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke",
            abstract: "Revoke all tokens of a principal.",
            example: "tenon access token revoke payments")

        @OptionGroup var change: AccessChangeOptions
        @OptionGroup var absence: AbsenceOption
        @Argument(help: "The principal.") var principal: NameArgument

        func run(with client: TenonClient) async throws {
            let tokens = try await client.accessReport().rules.tokens
            let state = "\(principal) has no tokens"
            try absence.require(
                exists: tokens.contains { $0.principal == "\(principal)" }, or: state)
            try await change.carryOut(
                .revokeTokens(principal: "\(principal)"), client,
                to: "revoke all tokens of \(principal)", saying: state, hasIfExists: true)
        }
    }
}

extension ServiceToken {
    /// Returns the text of a new token, and the record that the cluster keeps.
    static func new(for principal: String, until: WallTime) -> (text: String, token: ServiceToken) {
        let text = "tenon-token-" + Bytes.random(count: AccessRules.digestBytes).hexadecimalText
        return (text, ServiceToken(digest: Bytes(text).sha256, principal: principal, until: until))
    }
}
