import ArgumentParser
import FoundationEssentials
import TenonClient
import TenonKeys
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// The master key of a command that opens the data folders of stopped nodes.
struct MasterKeyOption: ParsableArguments {
    @Option(
        help: "For encrypted data: file:PATH or command:PROGRAM (default: TENON_MASTER_KEY).")
    var masterKey: String?

    /// Returns nil if no master key is named.
    func provider() throws(ValidationError) -> MasterKeys? {
        do throws(MasterKeyError) {
            return try MasterKeys(
                masterKey ?? ProcessInfo.processInfo.environment["TENON_MASTER_KEY"])
        } catch {
            throw ValidationError("--master-key: \(error)")
        }
    }
}

/// The options of a command that changes keys, and waits for the nodes.
struct KeyChangeOptions: ParsableArguments {
    static let exitCodes = """
        The exit code is 1 if a node has not finished when the command ends. That node continues \
        by itself, also after an absence: see `tenon key status`.
        """

    @OptionGroup var connection: ConnectionOptions
    @Option(help: .time("How long to wait for the end (default: 1h)."))
    var wait: TimeOption?
    @Flag(help: "Show what the command would do, and change nothing.") var dryRun = false
    @OptionGroup var output: Output

    /// Prints the result of `--dry-run`.
    func showIntention(_ intention: String, warnings: [String] = [], adding more: JSONFields = [:])
        throws
    {
        let answer: JSONFields = ["dryRun": true, "would": intention, "warnings": warnings]
        try output.show(answer.adding(more), text: "would \(Console.field(intention))")
    }

    /// Warns of the nodes that would not finish a change, and returns the warnings.
    func warnOfSilence(_ client: TenonClient) async -> [String] {
        warnOfSilence(among: (try? await StatusReport(asking: client))?.nodes ?? [])
    }

    /// The same for nodes that were asked already.
    func warnOfSilence(among nodes: [StatusReport.Node]) -> [String] {
        let warnings = nodes.filter { $0.status == nil }.map {
            "\($0.node.name) does not answer, and would finish only when it returns"
        }
        for warning in warnings { Console.note("warning: " + warning) }
        return warnings
    }

    /// Gives an order, and shows its progress until the answering nodes have finished.
    func follow(_ order: KeyOrder, _ client: TenonClient) async throws -> EncryptionReport {
        defer { Console.progressEnded() }
        return try await client.changeKeys(order, patience: wait?.duration ?? .seconds(3_600)) {
            Console.progress($0.summary)
        }
    }

    /// Prints a report. Throws ``Exit/negative`` unless all nodes have finished.
    func conclude(with report: EncryptionReport) throws {
        output.show(json: report.json, text: report.text)
        guard report.unfinished.isEmpty else { throw Exit.negative }
    }
}

extension Directory {
    /// Returns the plan of an encrypted cluster.
    @discardableResult
    func requireEncryption() throws(InputError) -> EncryptionPlan {
        guard let encryption else {
            throw InputError(
                "the cluster is not encrypted, and has no keys: see `tenon key enable`")
        }
        return encryption
    }
}

extension TenonClient {
    /// Returns the directory of an encrypted cluster with all keyspaces, for a security officer.
    func encryptedDirectory() async throws -> Directory {
        // This request comes first, because the directory hides the plan from other principals.
        let keyspaces = try await accessReport().keyspaces
        var directory = try await describeAtLeader()
        try directory.requireEncryption()
        (directory.keyspaces, directory.isClipped) = (keyspaces, false)
        return directory
    }
}

extension PrivateFile {
    /// Names a new file for the result of a command that cannot be undone.
    ///
    /// - Throws: if the file exists, or if its folder takes no files.
    init(new path: String, option: String = "--out") throws(InputError) {
        let url = URL(fileURLWithPath: path)
        let folder = url.deletingLastPathComponent().path
        self.init(url.lastPathComponent, in: folder)
        guard !exists else { throw InputError("\(path) exists: give another \(option)") }
        guard FileManager.default.isWritableFile(atPath: folder + "/.") else {
            throw InputError("\(folder) is no writable folder: give another \(option)")
        }
    }
}
