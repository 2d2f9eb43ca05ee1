import ArgumentParser
import TenonAudit
import TenonBackup
import TenonClient
import TenonCore
import TenonDataDirectory
import TenonFolders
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
        example: "tenon purge verify accounts.destroyed.json",
        subcommands: [Certify.self, Verify.self])

    struct Certify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "certify",
            abstract: "Write a new certificate for a keyspace that was destroyed earlier.",
            discussion: """
                The command first removes the keyspace's wrapped keys from the backups that it \
                reaches. The exit code is 1 if a node has not finished.
                """,
            example: "tenon purge certify accounts --out accounts.final.json")

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var backups: ReachableBackups
        @Option(help: .file("The new file.")) var out: String
        @Option(help: "The number of the keyspace (default: the last one with this name).")
        var number: UInt32?
        @OptionGroup var output: Output
        @Argument(help: "The name of the keyspace.") var name: String

        func run() async throws {
            try await connection.withClient(isOrder: false) { client in
                let report = try await StatusReport(asking: client).encryption
                let reachable = try await backups.locations(of: client.describe().cluster)
                try await Certifier(connection, client, report, reachable: reachable).issue(
                    for: name, number.map { KeyspaceID($0) }, to: PrivateFile(new: out), output)
            }
        }
    }

    struct Verify: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Check a certificate of destruction, and search directories for remains.",
            discussion: """
                The command needs no cluster, and changes no file. In a data directory, it \
                looks for keys of the keyspace, which needs the master key. In all paths, it \
                searches for the canary, also in the compressed parts of logs, tables and backups. \
                It decrypts with the keys of the given nodes, and names the files that stay closed. \
                In a backup, it also looks for the keyspace's wrapped keys.

                The exit code is 1 if a signature is invalid, a node has not finished, or \
                something is found.

                EXAMPLES
                  tenon purge verify accounts.destroyed.json --authorities ca.pem
                  tenon purge verify accounts.destroyed.json --data /var/lib/tenon \\
                    --master-key file:/etc/tenon/master.key --canary q7Zk2mXw9RtB
                """)

        @OptionGroup var connection: ConnectionOptions
        @OptionGroup var master: MasterKeyOption
        @Option(help: .file("The trusted CAs (default: those of --certs)."))
        var authorities: String?
        @Option(parsing: .singleValue, help: "A data directory or a backup. May be repeated.")
        var data: [String] = []
        @Option(help: "A text that the keyspace contained.") var canary: String?
        @OptionGroup var output: Output
        @Argument(help: "The file that `tenon keyspace destroy` wrote.") var certificate: String

        func validate() throws {
            guard let canary else { return }
            try require(
                !data.isEmpty && canary.utf8.count >= 8,
                "--canary needs at least 8 bytes, and a folder in --data.")
        }

        func run() async throws {
            try await reportingErrors(isOrder: false) {
                let (checked, officer) = try check()
                let (findings, closed) = try await remains(of: checked)
                // The certificate keeps the bytes that its signature covers.
                let answer: JSON = [
                    "certificate": checked.json, "signedBy": .string("\(officer)"),
                    "searched": .strings(data), "found": .strings(findings),
                    "notSearched": .strings(closed),
                ]
                let isClean = findings.isEmpty && !data.isEmpty
                let subject = canary == nil ? "no key of the keyspace" : "nothing"
                let places =
                    (closed.isEmpty ? "" : "the other files of ") + data.joined(separator: ", ")
                let gaps = closed.map { "NOT SEARCHED: \($0) has parts that no key at hand opens" }
                let lines =
                    ["the signatures of \(officer) and of the nodes are valid"]
                    + gaps + (isClean ? ["\(subject) is found in \(places)"] : [])
                let report = [checked.text] + (lines + findings).map(Console.field)
                output.show(json: answer, text: report.joined(separator: "\n"))
                guard checked.isComplete, findings.isEmpty else { throw Exit.negative }
            }
        }

        private func check() throws -> (certificate: DestructionCertificate, officer: Holder) {
            let trusted = try connection.trustedAuthorities(or: authorities)
            let bytes = try PrivateFile(path: certificate).read().array
            do {
                return try DestructionCertificate.verify(
                    JSONFile.parse(bytes), trusting: trusted)
            } catch {
                throw Exit.negative.reporting("\(certificate) cannot be trusted: \(error)")
            }
        }

        /// Returns nil unless the folder has a backup with wrapped keys.
        private func wrappedKeys(of checked: DestructionCertificate, in folder: String) async throws
            -> [String]?
        {
            let target = try BackupLocation.target(at: folder)
            guard try await target.hasWrappedKeys() else { return nil }
            let (id, cluster) = (
                checked.destruction.keyspace, ClusterID(hexadecimal: checked.cluster)
            )
            guard let files = try await target.wrappedKeys(of: id, in: cluster ?? .none) else {
                throw InputError("\(folder) is a backup of another cluster")
            }
            return files
        }

        private func remains(of checked: DestructionCertificate) async throws
            -> (findings: [String], closed: [String])
        {
            let provider = data.isEmpty ? nil : try master.provider()
            var (findings, closed, keys) = ([String](), [String](), [KeyRecord]())
            do {
                for folder in data {
                    if let wrapped = try await wrappedKeys(of: checked, in: folder) {
                        findings += wrapped.map { "FOUND: the wrapped key \(folder)/\($0)" }
                        continue
                    }
                    let found = try FolderKeys.read(from: folder, PosixFileSystem(), provider)
                    guard let ledger = found?.ledger else {
                        if canary != nil { continue }
                        throw InputError("\(folder) has no keys of a node: search it with --canary")
                    }
                    keys += ledger.logKeys + ledger.storeKeys + ledger.backupKeys
                    findings += ledger.keys(thatMayOpen: checked.destruction).map {
                        "FOUND: key \($0) in \(folder)"
                    }
                }
                guard let canary else { return (findings, []) }
                for result in try data.map(CanarySearch(canary, keys: keys).search) {
                    findings += result.found.map { "FOUND: the canary in \($0)" }
                    closed += result.closed
                }
                return (findings, closed)
            } catch {
                throw InputError("\(error)")
            }
        }
    }
}
