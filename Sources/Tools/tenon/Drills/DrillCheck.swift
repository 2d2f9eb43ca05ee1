import ArgumentParser
import FoundationEssentials
import TenonAudit
import TenonClient
import TenonCore
import TenonReports
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// `tenon drill check`: compares the files of a report with the signed audit log.
struct DrillCheck: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check",
        abstract: "Check that a drill's report is unchanged, by the signed audit log.",
        discussion: """
            The command checks the named file, and the .json, .html and .svg of the same name \
            beside it. It needs the role auditor, or a file from `tenon audit export`.

            The exit code is 1 unless one signed record has the hashes of all these files. The \
            unchanged report of a failed drill passes the check.

            EXAMPLES
              tenon drill check city.json
              tenon drill check city.html --audit audit.log --authorities ca.pem
            """)

    @OptionGroup var connection: ConnectionOptions
    @Argument(help: "The JSON, the page or the picture of a report.") var file: String
    @Option(help: .file("Read this export instead of the cluster's log."))
    var audit: String?
    @Option(help: .file("The CAs to trust (default: those of --certs)."))
    var authorities: String?
    @OptionGroup var output: Output

    private typealias File = (path: String, digest: String)

    func run() async throws {
        try await reportingErrors(isOrder: false) {
            let files = try files()
            let verifier = try connection.auditVerifier(trusting: authorities)
            var best: (result: SignedResult?, count: Int) = (nil, 0)
            func matches(_ result: SignedResult) -> Int {
                files.count { result.digests.contains($0.digest) }
            }
            try await readRecords { stored in
                let found = try SignedResult.all(in: stored, checkedBy: verifier) {
                    matches($0) > 0
                }
                for result in found where matches(result) > best.count {
                    best = (result, matches(result))
                }
            }
            try present(files, best.result)
            guard best.count == files.count else { throw Exit.negative }
        }
    }

    /// Reads the named file, and the other files of its report that exist.
    private func files() throws -> [File] {
        let endings = [".json", ".html", ".svg"]
        let own = endings.first(where: file.hasSuffix)
        let base = String(file.dropLast(own?.count ?? 0))
        let others = endings.filter { $0 != own ?? ".json" }.map { base + $0 }
        return try ([file] + others.filter(FileManager.default.fileExists)).map { path in
            guard let data = FileManager.default.contents(atPath: path) else {
                throw InputError("\(path) cannot be read: name a file of `drill run --report`")
            }
            return (path, Bytes(Array(data)).sha256.hexadecimalText)
        }
    }

    private func readRecords(_ body: (AuditLog.Stored) throws -> Void) async throws {
        guard let audit else {
            return try await connection.withClient(isOrder: false) { client in
                try await client.awaitAuditEvents()
                defer { Console.progressEnded() }
                try await AuditLog(client).read(from: 1) { stored in
                    if stored.number % 1_000 == 0 { Console.progress("record \(stored.number)") }
                    try body(stored)
                }
            }
        }
        var lines = try InputLines(path: audit)
        while let line = try await lines.nextText() {
            if line.starts(with: AuditExport.endPrefix) { continue }
            guard let bytes = Base64.decode(String(decoding: line, as: UTF8.self)) else {
                throw InputError("\(audit) is not a file from `tenon audit export`")
            }
            try body(AuditLog.Stored(number: UInt64(lines.lineNumber), bytes: bytes))
        }
    }

    private func present(_ files: [File], _ result: SignedResult?) throws {
        func isKnown(_ file: File) -> Bool { result?.digests.contains(file.digest) == true }
        let rows = files.map { file -> JSONFields in
            ["path": file.path, "sha256": file.digest, "unchanged": isKnown(file)]
        }
        let record = result.map { result -> JSONFields in
            [
                "number": result.record, "time": result.event.time.text,
                "principal": result.event.principal, "result": result.outcome,
            ]
        }
        let answer: JSONFields = [
            "unchanged": files.allSatisfy(isKnown), "files": rows, "record": record,
        ]
        guard let result else {
            return try output.show(
                answer,
                text: """
                    \(Console.field(file)): NOT IN THE AUDIT LOG
                    The report was changed, belongs to another cluster, or was never recorded.
                    If the log was trimmed, name an older export with --audit.
                    """)
        }
        let lines = files.map {
            "\(Console.field($0.path)): \(isKnown($0) ? "unchanged" : "CHANGED")"
        }
        let signed =
            "signed record \(result.record): \(result.outcome), by \(result.event.principal) "
            + "at \(result.event.time.secondsText)"
        try output.show(answer, text: (lines + [signed]).joined(separator: "\n"))
    }
}
