import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

/// The commands that read the access rules. They need the role `security` or `auditor`.
extension AccessCommand {
    struct List: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Show all grants, roles, tokens and revocations.",
            example: "tenon access list --json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            try await AccessTables(client.accessReport()).show(output)
        }
    }

    struct Show: ClientCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Show the grants, rules, tokens and revocations of a principal.",
            example: "tenon access show payments")

        @OptionGroup var connection: ConnectionOptions
        @Argument(help: "The name in the client's certificate.") var principal: NameArgument
        @OptionGroup var output: Output

        func run(with client: TenonClient) async throws {
            try await AccessTables(client.accessReport(), of: "\(principal)").show(output)
        }
    }

    struct Test: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "test",
            abstract: "Show whether a principal may use a key, and the rule that decides.",
            discussion: """
                For scan and export, the key is a prefix. The exit code is 0 for yes and 1 for no.
                """,
            example: "tenon access test payments write accounts sh/4711")

        @OptionGroup var connection: ConnectionOptions
        @Argument(help: "The name in the client's certificate.") var principal: NameArgument
        @Argument(help: "The kind of access.") var verb: Verb
        @Argument(help: "The keyspace.") var keyspace: String
        @Argument(help: "The key or tuple; %XX stands for any byte.") var key = ""
        @OptionGroup var output: Output

        func run() async throws {
            guard let key = Bytes(escaped: key) else {
                throw ValidationError("Write %25 for a % in the key.")
            }
            try await connection.withClient { client in
                let verdict = try AccessVerdict(
                    await client.accessReport(), "\(principal)", verb, keyspace, key)
                let answer: JSONFields = ["allowed": verdict.isAllowed, "reason": verdict.reason]
                let reason = Console.field(verdict.reason)
                try output.show(answer, text: "\(verdict.isAllowed ? "yes" : "no"): \(reason)")
                if !verdict.isAllowed { throw Exit.negative }
            }
        }
    }
}

/// The decision about one access, with its reason. The decision comes from the code that nodes use.
struct AccessVerdict {
    let isAllowed: Bool
    let reason: String

    init(
        _ report: AccessReport, _ principal: String, _ verb: Verb, _ keyspace: String, _ key: Bytes
    ) throws(InputError) {
        guard let id = report.keyspaces.first(where: { $0.name == keyspace })?.id, !id.isSystem
        else {
            throw InputError(
                "there is no keyspace \(keyspace) with data of users: see `tenon keyspace list`")
        }
        let rights = Rights(of: principal, in: report.rules, at: report.time)
        func fits(_ rule: AccessRule) -> Bool {
            rule.permits(verb) && key.starts(with: rule.prefix)
        }
        isAllowed = rights.allows(verb, key, in: id)
        // At time 0, no grant and no rule has ended.
        let ever = Rights(of: principal, in: report.rules, at: WallTime(milliseconds: 0)).rules
        let grants = report.rules.grants.filter { $0.principal == principal }
        if let (role, rule) = (isAllowed ? rights.rules : ever).first(where: {
            fits($1) && $1.concerns(id)
        }) {
            let end = min(rule.until, grants.first { $0.role == role }?.until ?? .never)
            reason =
                "role \(role) \(isAllowed ? "allows" : "allowed") '\(rule.text)'"
                + (end == .never ? "" : " until \(end.secondsText)")
                + (rule.purpose.isEmpty ? "" : " for \(rule.purpose)")
        } else if let (role, rule) = ever.first(where: { fits($1) && $1.keyspaceName == keyspace })
        {
            reason = "role \(role) allows '\(rule.text)' only for a dropped keyspace of this name"
        } else {
            reason =
                grants.isEmpty
                ? "\(principal) has no role"
                : "no rule of \(grants.map(\.role).joined(separator: ", ")) allows it"
        }
    }
}

/// The access rules as tables.
private struct AccessTables {
    private var tables: [(name: String, table: TextTable)] = []

    /// - Parameter principal: the only principal to show; nil for all.
    init(_ report: AccessReport, of principal: String? = nil) {
        let rules = report.rules
        let grants = rules.grants.filter { $0.principal == principal ?? $0.principal }
        add(
            "grants", ["principal", "role", "until"],
            grants.map { [$0.principal, $0.role, $0.until.secondsText] })
        let roles =
            principal == nil
            ? [.allData] + rules.roles : grants.compactMap { rules.role(named: $0.role) }
        add(
            "rules", ["role", "rule", "until", "scanLimit", "purpose"],
            roles.flatMap(AccessTables.rows))
        let tokens = rules.tokens.filter { $0.principal == principal ?? $0.principal }
        add("tokens", ["principal", "until"], tokens.map { [$0.principal, $0.until.secondsText] })
        let revocations = rules.revocations.filter {
            $0.holder == principal.map(Holder.client) ?? $0.holder
        }
        add(
            "revocations", ["name", "issuedThrough"],
            revocations.map { ["\($0.holder)", $0.issuedThrough.secondsText] })
        guard principal == nil else { return }
        let audited = report.keyspaces.filter { rules.auditMode(of: $0.id) != .off }
        add(
            "audited", ["keyspace", "mode"],
            audited.map { [$0.name, "\(rules.auditMode(of: $0.id))"] })
    }

    private static func rows(of role: AccessRole) -> [[String]] {
        role.rules.map { rule in
            let isLimited = rule.permits(.scan) && !rule.permits(.export)
            return [
                role.name, rule.text, rule.until.secondsText,
                isLimited ? "\(rule.scanItemsPerHour)" : "-", rule.purpose,
            ]
        }
    }

    private mutating func add(_ name: String, _ header: [String], _ rows: [[String]]) {
        tables.append(
            (
                name,
                TextTable(header: header, rows: rows.sorted { $0.lexicographicallyPrecedes($1) })
            ))
    }

    func show(_ output: Output) throws {
        let filled = tables.filter { !$0.table.rows.isEmpty }.map { "\($0.name):\n\($0.table)" }
        try output.show(
            Dictionary(uniqueKeysWithValues: tables.map { ($0.name, $0.table.records) }),
            text: filled.isEmpty ? "no grants" : filled.joined(separator: "\n\n"))
    }
}
