import ArgumentParser
import TenonAudit
import TenonBackup
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

extension BackupCommand {
    struct Audit: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "audit",
            abstract: "Print the audit log of a backup, without a cluster.",
            discussion: """
                With --authorities, the command also checks the chain and its signatures, like \
                `tenon audit verify`. The exit code is 1 if the log has a flaw.
                """,
            example: "tenon backup audit --from /srv/backup --authorities ca.pem")

        @OptionGroup var location: BackupLocation
        @Option(help: .file("The CAs of the backup's cluster."))
        var authorities: String?
        @Option(
            help: "Print the log as it was in this epoch, before a recovery (default: the last).")
        var epoch: Epoch.RawValue?
        @OptionGroup var output: Output

        func run() async throws {
            try await location.withCatalog { catalog, target in
                var chain = try authorities.map {
                    ChainVerifier(trusting: try PrivateFile(path: $0).certificates())
                }
                let names = catalog.namesOfKeyspaces
                let stream = OutputStream()
                try await AuditArchive(in: target).read(epoch: epoch.map { Epoch($0) }) { stored in
                    try chain?.take(stored.bytes)
                    let record = try AuditRecord(stored: stored.bytes, number: stored.number)
                    for event in record.events {
                        let line = EventLine(event: event, record: record, keyspaces: names)
                        try await stream.write(output.line(json: line.json, text: line.text))
                    }
                }
                try await stream.flush()
                guard let chain else { return }
                Console.note(
                    "the records from \(chain.first ?? 0) to the head \(chain.head.text) are whole")
            }
        }
    }
}
