import ArgumentParser
import TenonLocalCluster
import TenonReports
import TenonTerminal
import TenonText

/// `tenon report`: the state of a cluster for an auditor.
struct ReportCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "report",
        abstract: "Write the state of the cluster for an auditor, as HTML and JSON.",
        discussion: """
            The report covers layout, survivable losses, drills, backups, the last `tenon verify`, \
            encryption, duties and the audit log. Each claim names its evidence, or says that it \
            has none. The report is not a certification.

            The role auditor can read all evidence. The command reads the whole audit log, and \
            changes nothing. Findings do not change the exit code.

            EXAMPLES
              tenon report --output state.html
              tenon report --json
            """)

    @OptionGroup var connection: ConnectionOptions
    @Option(
        name: .customLong("output"),
        help: ArgumentHelp("Write NAME.html and NAME.json.", valueName: "name.html"))
    var file: String?
    @OptionGroup var output: Output

    func validate() throws {
        guard let file, !file.hasSuffix(".html"), !file.hasSuffix(".json") else { return }
        throw ValidationError("--output must end in .html or .json. The command writes both files.")
    }

    func run() async throws {
        try await connection.withClient(isOrder: false) { client in
            let evidence = try await StateEvidence(asking: client) {
                try connection.auditVerifier(trusting: nil, unlessTrimmed: $0)
            } progress: {
                if $0 % 1_000 == 0 { Console.progress("audit record \($0)") }
            }
            Console.progressEnded()
            let report = StateReport(evidence)
            output.show(json: report.json, text: report.text)
            guard let base = file?.dropLast(".html".count) else { return }
            try await reportingClusterErrors {
                try LocalFile.write(report.html, to: "\(base).html")
                try LocalFile.write(report.json.text + "\n", to: "\(base).json")
            }
            Console.note("wrote \(base).html and \(base).json")
        }
    }
}
