import ArgumentParser
import TenonAudit
import TenonClient
import TenonCore
import TenonDrillSuite
import TenonLocalCluster
import TenonNode
import TenonOperations
import TenonSecurity
import TenonServer
import TenonTerminal
import TenonText
import TenonWire

/// `tenon purge`: the certificates of destroyed keyspaces.
struct PurgeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "purge", abstract: "Prove that a keyspace is destroyed.",
        discussion: "EXAMPLE\n  tenon purge verify accounts.destroyed.json",
        subcommands: [Certify.self, Verify.self])

    struct Certify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Write a new certificate for a keyspace that was destroyed earlier.",
            discussion: """
                The exit code is 1 if a node has not finished.

                EXAMPLE
                  tenon purge certify accounts --out accounts.final.json
                """)

        @OptionGroup var connection: ConnectionOptions
        @Option(help: ArgumentHelp("The new file.", valueName: "file")) var out: String
        @Option(help: "The number of the keyspace (default: the last one with this name).")
        var number: UInt32?
        @Flag(help: "Print JSON.") var json = false
        @Argument(help: "The name of the keyspace.") var name: String

        func run() async throws {
            try await connection.withClient(isOrder: false) { client in
                let report = try await StatusReport(asking: client).encryption
                try await Certifier(connection, client, report).issue(
                    for: name, number.map { KeyspaceID($0) }, to: PrivateFile(new: out),
                    asJSON: json)
            }
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Check a certificate of destruction, and search folders for remains.",
            discussion: """
                The command needs no cluster, and changes no file. In the folder of a node, it \
                looks for keys of the keyspace, which needs the master key. In all folders, it \
                searches for the canary, also in the compressed parts of logs, tables and backups.

                The exit code is 1 if a signature is invalid, a node has not finished, or \
                something is found.

                EXAMPLES
                  tenon purge verify accounts.destroyed.json --authorities ca.pem
                  tenon purge verify accounts.destroyed.json --data /var/lib/tenon \\
                    --master-key file:/etc/tenon/master.key --canary q7Zk2mXw9RtB
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var master: MasterKeyOption
        @Option(
            help: ArgumentHelp("The trusted CAs (default: those of --certs).", valueName: "file"))
        var authorities: String?
        @Option(parsing: .singleValue, help: "A folder of a node or a backup. May be repeated.")
        var data: [String] = []
        @Option(help: "A text that the keyspace contained.") var canary: String?
        @Flag(help: "Print JSON.") var json = false
        @Argument(help: "The file that `tenon keyspace destroy` wrote.") var certificate: String

        func validate() throws {
            guard let canary else { return }
            guard !data.isEmpty, canary.utf8.count >= 8 else {
                throw ValidationError("--canary needs at least 8 bytes, and a folder in --data.")
            }
        }

        func run() async throws {
            try await reportingErrors(isOrder: false) {
                let (checked, officer) = try check()
                let findings = try data.flatMap { try remains(of: checked, in: $0) }
                let answer: JSON = [
                    "certificate": checked.json, "signedBy": .string("\(officer)"),
                    "searched": .strings(data), "found": .strings(findings),
                ]
                let isClean = findings.isEmpty && !data.isEmpty
                let lines =
                    [checked.text, "the signatures of \(officer) and of the nodes are valid"]
                    + (isClean ? ["nothing is found in " + data.joined(separator: ", ")] : [])
                print(json ? answer.text : (lines + findings).joined(separator: "\n"))
                guard checked.isComplete, findings.isEmpty else { throw Exit.negative }
            }
        }

        private func check() throws -> (certificate: DestructionCertificate, officer: Holder) {
            let trusted = try connection.trustedAuthorities(or: authorities)
            let bytes = try PrivateFile(path: certificate).read().array
            do {
                return try DestructionCertificate.verify(
                    JSONParser.parse(bytes.trimmingPrefix("\u{FEFF}".utf8)), trusting: trusted)
            } catch {
                Console.error("\(certificate) cannot be trusted: \(error)")
                throw Exit.negative
            }
        }

        private func remains(of checked: DestructionCertificate, in folder: String) throws
            -> [String]
        {
            let provider = try master.provider()
            do {
                let ledger = try FolderKeys.read(from: folder, PosixFileSystem(), provider)?.ledger
                guard ledger != nil || canary != nil else {
                    throw InputError("\(folder) has no keys of a node: search it with --canary")
                }
                let keys = ledger?.keys(thatMayOpen: checked.destruction) ?? []
                let files = try canary.map { try CanarySearch($0).files(in: folder) } ?? []
                return keys.map { "FOUND: key \($0) in \(folder)" }
                    + files.map { "FOUND: the canary in \($0)" }
            } catch {
                throw InputError("\(error)")
            }
        }
    }
}
