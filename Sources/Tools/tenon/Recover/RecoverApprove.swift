import ArgumentParser
import TenonAudit
import TenonFolders
import TenonKeys
import TenonNode
import TenonRecovery
import TenonRequestGate
import TenonSecurity
import TenonServer
import TenonTerminal
import TenonText
import TenonWire

struct RecoverApprove: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "approve",
        abstract: "Sign a plan, for the two-person rule.",
        discussion: """
            The command needs no cluster. It shows the plan, and writes an approval that counts \
            for a day to standard output.
            """,
        example: "tenon recover approve plan.json --certs ./alice > alice.approval")

    @Argument(help: "The file of `tenon recover plan`, or the output of `tenon recover --json`.")
    var plan: String
    @Option(help: .dir("The folder with your certificates."))
    var certs: String

    func run() async throws {
        try await Self.sign(plan) { try CertificateFolder(certs, of: .client).load() }
    }

    /// Shows the plan in a file, and prints its approval.
    static func sign(_ path: String, reason: String? = nil, as signer: () throws -> Credentials)
        async throws
    {
        try await reportingErrors(isOrder: false) {
            let plan = try RecoveryFile.plan(at: path)
            let approval = try RecoveryConsent(to: plan).approval(by: signer(), reason: reason)
            Console.report(plan.text)
            print(approval)
        }
    }
}

/// The approvals of a recovery (Rule H2).
struct ConsentOptions: ParsableArguments {
    @Option(
        parsing: .singleValue,
        help: .file("A file of `tenon recover approve`. The two-person rule needs two."))
    var approval: [String] = []
    @Flag(help: "Check the plan and the approvals, and change nothing.") var dryRun = false

    /// Checks the approvals by the rules of each survivor, and leaves them for the nodes.
    func require(
        _ plan: RecoveryPlan, on survivors: [(data: String, certificates: String)],
        masterKey: MasterKeys?
    ) throws {
        var consent = RecoveryConsent(to: plan)
        var guarded: [String] = []
        do {
            for path in approval {
                let bytes = try PrivateFile(path: path).read()
                do { try consent.add(bytes) } catch { throw SecurityError("\(path): \(error)") }
            }
            for (data, certificates) in survivors {
                let rules = try AccessRules.saved(in: data, PosixFileSystem(), masterKey: masterKey)
                let persons = try consent.persons(by: rules) {
                    try CertificateFolder(certificates, of: .node).load()
                }
                if !persons.isEmpty { guarded.append(data) }
            }
            for data in guarded where !dryRun {
                try RecoveryConsent.file(in: data).write(consent.encoded())
            }
        } catch {
            guard dryRun else { throw InputError("nothing was changed: \(error)") }
            throw Exit.negative.reporting("the recovery would be refused: \(error)")
        }
    }
}

extension RecoveryConsent {
    /// An approval names the decisions of a plan, so it also fits a plan that is made again.
    fileprivate init(to plan: RecoveryPlan) {
        let survivors = plan.survivors.map(\.name).sorted().joined(separator: ",")
        self.init(
            to:
                "\(plan.confirmation) in epoch \(plan.epoch) from \(survivors) abandoning \(plan.abandoned)",
            beginning: plan.newEpoch, at: .now)
    }
}
