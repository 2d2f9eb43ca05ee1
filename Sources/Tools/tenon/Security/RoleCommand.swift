import ArgumentParser
import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

/// `tenon access role`: named lists of rules.
struct RoleCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "role",
        abstract: "Create, alter and drop roles.",
        discussion: """
            A rule has the form 'KEYSPACE:PREFIX VERBS'. The keyspace * stands for all keyspaces. \
            Without a prefix, the rule covers all keys. In a prefix, %XX stands for any byte. A \
            JSON array is a tuple.

            VERBS
              read    gets, and conditions of writes
              scan    scans, up to --scan-limit
              write   puts and deletes
              export  scans without a limit

            EXAMPLE
              tenon access role create reports --allow 'accounts read,scan' --allow '*:public/ read'
            """,
        subcommands: [Create.self, Alter.self, Drop.self])
}

extension RoleCommand {
    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a role.",
            discussion: """
                EXAMPLE
                  tenon access role create clearing --allow 'accounts:sh/ read,write' \\
                    --until 2037-06-30 --purpose 'card clearing'
                """)

        @OptionGroup var change: AccessChangeOptions
        @OptionGroup var definition: RoleDefinition

        func validate() throws {
            try require(!definition.allow.isEmpty, "Give at least one rule with --allow.")
        }

        func run() async throws {
            try await change.carryOut(
                .defineRole(definition.role(changing: []), isReplacing: false),
                to: "create the role \(definition.name)", saying: "role \(definition.name) created")
        }
    }

    struct Alter: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "alter",
            abstract: "Change a role.",
            discussion: "Settings without an option stay as they are. --allow replaces all rules.",
            example: "tenon access role alter clearing --allow 'accounts:sh/ read'")

        @OptionGroup var change: AccessChangeOptions
        @OptionGroup var definition: RoleDefinition

        func validate() throws {
            try require(!definition.isEmpty, "Name a setting to change, for example --until.")
        }

        func run(with client: TenonClient) async throws {
            let report = try await client.accessReport()
            let rules = report.rules.role(named: "\(definition.name)")?.rules ?? []
            // The cluster would apply a kept rule to a new keyspace with the old name.
            for rule in rules where definition.allow.isEmpty {
                guard let id = rule.keyspace, !report.keyspaces.contains(where: { $0.id == id })
                else { continue }
                throw InputError(
                    "the keyspace of the rule '\(rule.text)' was dropped: give the rules with --allow"
                )
            }
            try await change.carryOut(
                .defineRole(definition.role(changing: rules), isReplacing: true), client,
                to: "alter the role \(definition.name)", saying: "role \(definition.name) altered")
        }
    }

    struct Drop: AccessChangeCommand {
        static let configuration = CommandConfiguration(
            commandName: "drop",
            abstract: "Delete a role, and take it from all principals.",
            example: "tenon access role drop clearing")

        @OptionGroup var change: AccessChangeOptions
        @OptionGroup var absence: AbsenceOption
        @Argument(help: "The role.") var name: NameArgument

        func run(with client: TenonClient) async throws {
            let role = try await client.accessReport().rules.role(named: "\(name)")
            try absence.require(exists: role != nil, or: "there is no role \(name)")
            try await change.carryOut(
                .dropRole("\(name)"), client,
                to: "delete the role \(name), and take it from all principals",
                saying: "there is no role \(name) any more",
                hasIfExists: true)
        }
    }
}

/// The name and the rules of a role.
struct RoleDefinition: ParsableArguments {
    @Argument(help: "The name of the role: letters, digits, - and _.") var name: NameArgument
    @Option(
        help: ArgumentHelp(
            "A rule: 'KEYSPACE:PREFIX VERBS'. The option may be repeated.", valueName: "rule"),
        transform: AccessRule.init(text:))
    var allow: [AccessRule] = []
    @Option(help: EndDateOption.help) var until: EndDateOption?
    @Option(help: "The reason for the rules.") var purpose: String?
    @Option(
        help: """
            The items that a principal may scan in an hour on each node (default of a new role: \
            \(AccessRule.scanItemsPerHourDefault)).
            """)
    var scanLimit: UInt64?

    var isEmpty: Bool { allow.isEmpty && until == nil && purpose == nil && scanLimit == nil }

    /// Returns the role. Each setting without an option is the strictest of the `present` rules.
    func role(changing present: [AccessRule]) -> AccessRole {
        let rules = (allow.isEmpty ? present : allow).map { rule in
            var rule = rule
            rule.until = until?.time ?? present.map(\.until).min() ?? .never
            rule.purpose = purpose ?? present.first?.purpose ?? ""
            rule.scanItemsPerHour =
                scanLimit ?? present.map(\.scanItemsPerHour).min() ?? rule.scanItemsPerHour
            return rule
        }
        return AccessRole(name: "\(name)", rules: rules)
    }
}

/// Rules as text: `accounts:sh/ read,write`.
extension AccessRule {
    init(text: String) throws {
        let words = text.split(separator: " ")
        // Only a tuple can contain spaces.
        let place =
            (words.count < 2 ? "" : text[words[0].startIndex..<words[words.count - 2].endIndex])
            .split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        let written = place.count == 2 ? place[1] : ""
        guard words.count == 2 || TupleKey(argument: written)?.parts.isEmpty == false,
            let verbs = words.last, let prefix = Bytes(escaped: written)
        else {
            throw ValidationError(
                "Write 'KEYSPACE:PREFIX VERBS', with %20 for a space and %25 for %.")
        }
        let named = verbs.split(separator: ",", omittingEmptySubsequences: false).map {
            Verb(argument: String($0))
        }
        guard !named.contains(nil) else {
            throw ValidationError("The verbs are read, scan, write and export.")
        }
        self.init(
            keyspaceName: String(place[0]), prefix: prefix,
            verbs: Verb.allCases.filter(named.contains))
    }

    var text: String {
        "\(keyspaceName)\(prefix.isEmpty ? "" : ":" + prefix.escaped) "
            + "\(verbs.map(\.name).joined(separator: ","))"
    }
}

extension Verb: ExpressibleByArgument {
    package init?(argument: String) {
        guard let verb = Verb.allCases.first(where: { $0.name == argument }) else { return nil }
        self = verb
    }

    package static var allValueStrings: [String] { allCases.map(\.name) }
    package static var allValueDescriptions: [String: String] { [:] }
}

extension Bytes {
    /// Reads a tuple, or a text in which `%XX` stands for a byte; nil if a `%` lacks its digits.
    init?(escaped text: some StringProtocol) {
        if let tuple = TupleKey(argument: text), !tuple.parts.isEmpty {
            self = tuple.tenonBytes
            return
        }
        let parts = Array(text.utf8).split(
            separator: UInt8(ascii: "%"), omittingEmptySubsequences: false)
        var bytes = Array(parts[0])
        for part in parts.dropFirst() {
            let digits = String(decoding: part.prefix(2), as: UTF8.self)
            guard digits.count(where: \.isHexDigit) == 2, let byte = UInt8(digits, radix: 16) else {
                return nil
            }
            bytes += [byte] + part.dropFirst(2)
        }
        self.init(bytes)
    }

    /// The bytes as printable ASCII without spaces.
    var escaped: String {
        array.map {
            (0x21...0x7E).contains($0) && !"%[".utf8.contains($0)
                ? String(UnicodeScalar($0)) : "%" + hexadecimal(UInt64($0), digits: 2)
        }.joined()
    }
}
