import ArgumentParser
import FoundationEssentials
import TenonAuthority
import TenonClient
import TenonCore
import TenonSecurity
import TenonTerminal
import TenonWire

/// `tenon approval break-glass`: the way out of the two-person rule (Rule H5).
struct BreakGlassCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "break-glass",
        abstract: "Override the two-person rule with the key of the CA.",
        discussion: """
            Use this command if fewer than two persons can approve. It switches the rule off, and \
            the audit log records the reason. Legal holds stay.

            If the cluster has lost its majority, give --plan. The command then needs no cluster, \
            and writes an approval that suffices for this one recovery.

            EXAMPLES
              tenon approval break-glass --ca /media/ca --reason 'bob has left, ticket 4711'
              tenon approval break-glass --reason 'bob has left' --plan plan.json > ca.approval
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var authority: AuthorityOptions
    @Option(help: "The reason, for the audit log.") var reason: String
    @Option(help: .file("Approve this plan of a recovery instead."))
    var plan: String?
    @OptionGroup var change: ChangeOptions

    func validate() throws {
        try require(plan == nil || !change.dryRun, "--plan changes nothing: leave --dry-run out.")
        try require(
            BreakGlass.isReason(reason),
            "--reason takes one line of 1 to \(BreakGlass.reasonBytesMax) bytes.")
        try require(
            ProcessInfo.processInfo.environment["TENON_TOKEN"] == nil || plan != nil,
            "Unset TENON_TOKEN: the key of the CA takes its place.")
    }

    func run() async throws {
        if let plan {
            return try await RecoverApprove.sign(plan, reason: reason) {
                try credentials(for: .days(1))
            }
        }
        let folder = FileManager.default.temporaryDirectory.path + "/tenon-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try await reportingErrors(isOrder: false) {
            try CertificateFolder(folder, of: .client).save(credentials(for: .seconds(600)))
        }
        var own = connection
        own.certs = folder
        try await own.withClient {
            let order = DirectoryOrder.access(.safeguard(.breakGlass(reason: reason)))
            try await change.stopIfDry(order, $0, before: "switch the two-person rule off")
            try await $0.direct(order)
        }
        try change.conclude("the two-person rule is off: name new persons with `tenon approval on`")
        Console.note(
            "note: all covers and approvals have ended, too: `tenon audit list` names them")
    }

    private func credentials(for lifetime: TimeSpan) throws -> Credentials {
        try authority.existing.newCredentials(
            for: .client(BreakGlass.principal), lifetime: lifetime)
    }
}
