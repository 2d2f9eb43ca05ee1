import ArgumentParser
import TenonCore
import TenonFolders
import TenonLocalCluster
import TenonRecovery
import TenonServer
import TenonTerminal
import TenonText

struct RecoverInspect: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "inspect",
        abstract: "Report the contents of the survivors' data directories.",
        discussion: """
            The nodes must be stopped. The command keeps all data, but writes to the disk: it makes
            the end of each log durable.

            EXAMPLE
              tenon recover inspect --data /var/lib/tenon --out n2.json
              tenon recover inspect --data ./n2/data --data ./n5/data --json
            """)

    @Option(
        parsing: .singleValue, help: "The data directory of a survivor. May be repeated.")
    var data: [String]

    @OptionGroup var master: MasterKeyOption

    @Option(help: "Write the reports to this file, for `tenon recover plan`.")
    var out: String?

    @OptionGroup var output: Output

    func validate() throws {
        try require(!data.isEmpty, "Name the data folder with --data DIR.")
    }

    func run() async throws {
        try await reportingRecoveryErrors {
            var reports: [SurvivorReport] = []
            for folder in data {
                reports.append(
                    try SurvivorReport.read(
                        LocalFile.absolute(folder), fileSystem: PosixFileSystem(),
                        masterKey: master.provider()))
            }
            if let out { try RecoveryFile.write(reports, to: out) }
            output.show(json: RecoveryFile.json(of: reports), text: reports.text)
        }
    }
}

extension [SurvivorReport] {
    /// The nodes, a table of their replicas, and the reason for each replica that is not whole.
    fileprivate var text: String {
        let header = [
            "node", "tablet", "replica", "verdict", "term", "commit", "last entry", "newest write",
        ]
        let rows = flatMap { report in
            report.tablets.map { tablet in
                [
                    report.name, "\(tablet.tablet)", "\(tablet.replica)", tablet.verdict.name,
                    "\(tablet.term)", "\(tablet.commit)",
                    "\(tablet.lastIndex) of term \(tablet.lastTerm)",
                    tablet.lastVersion.text,
                ]
            }
        }
        let nodes = map { "\($0.name): cluster \($0.cluster), epoch \($0.epoch), \($0.folder)" }
        let wrong = flatMap { report in
            report.tablets.filter { !$0.verdict.isWhole }.map {
                "\(report.name): tablet \($0.tablet) is \($0.verdict.name): \($0.verdict.reason)"
            }
        }
        let splits = flatMap { report in
            report.tablets.flatMap { tablet in
                tablet.splits.map {
                    "\(report.name): tablet \(tablet.tablet) has not applied the split that creates "
                        + "tablet \($0.newTablet)"
                }
            }
        }
        let table = TextTable(header: header, rows: rows).description
        return (nodes.map(Console.field) + ["", table] + (wrong + splits).map(Console.field))
            .joined(separator: "\n")
    }
}
