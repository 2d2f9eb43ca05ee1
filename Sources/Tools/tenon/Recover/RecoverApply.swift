import ArgumentParser
import TenonFolders
import TenonLocalCluster
import TenonNode
import TenonRecovery
import TenonServer
import TenonTerminal
import TenonText

struct RecoverApply: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apply",
        abstract: "Apply a plan to the data directories of the survivors.",
        discussion: """
            Apply the plan on every survivor, because all survivors begin the new \
            epoch. If the command is interrupted, run it again: the node does not start before the \
            plan is complete.

            EXAMPLE
              tenon recover apply plan.json --data /var/lib/tenon \\
                --confirm 'recover 0123456789abcdef0123456789abcdef losing n1,n3,n4'
            """)

    @Argument(help: "The file that `tenon recover plan` wrote, or DIR/recovery of a survivor.")
    var plan: String

    @Option(
        parsing: .singleValue, help: "The data directory of a survivor. May be repeated.")
    var data: [String]

    @OptionGroup var master: MasterKeyOption
    @OptionGroup var confirmation: ConfirmationOptions
    @OptionGroup var consent: ConsentOptions

    @Option(help: .dir("The node's certificates, to check approvals (default: certs in --data)."))
    var nodeCerts: String?

    @OptionGroup var output: Output

    func validate() throws {
        try require(!data.isEmpty, "Name the data folder with --data DIR.")
    }

    func run() async throws {
        try await reportingRecoveryErrors {
            let plan = try RecoveryFile.plan(at: plan, masterKey: master.provider())
            if !consent.dryRun { try confirmation.require(plan) }
            try await plan.requireSilence()
            try consent.require(
                plan, on: data.map { ($0, nodeCerts ?? $0 + "/certs") },
                masterKey: master.provider())
            guard !consent.dryRun else { return try rehearse(plan) }
            var outcomes: [JSONFields] = []
            var hasBegun = false
            for folder in data {
                let folder = LocalFile.absolute(folder)
                let outcome = try apply(plan, to: folder, hasBegun: hasBegun)
                if outcome != .alreadyApplied { hasBegun = true }
                outcomes.append(outcome.fields.adding(["folder": folder]))
                output.say("\(Console.field(folder)): \(outcome.text)")
            }
            try output.show(outcomes, text: nil)
        }
    }

    private func rehearse(_ plan: RecoveryPlan) throws {
        for folder in data {
            try FolderRecovery.rehearse(
                plan, in: LocalFile.absolute(folder), fileSystem: PosixFileSystem(),
                masterKey: master.provider())
        }
        output.show(
            json: plan.json, text: plan.text + "\n\nthis was a dry run: nothing was changed")
    }

    /// Applies the plan to a folder.
    ///
    /// - Parameter hasBegun: whether the command has changed other folders.
    /// - Throws: ``BegunRecoveryError`` if this folder or another folder may have changed.
    private func apply(
        _ plan: RecoveryPlan, to folder: String, hasBegun: Bool
    ) throws -> FolderRecovery.Outcome {
        let (fileSystem, masterKey) = (PosixFileSystem(), try master.provider())
        do throws(RecoveryError) {
            return try FolderRecovery.apply(
                plan, to: folder, fileSystem: fileSystem, masterKey: masterKey)
        } catch {
            // The first change of a folder is to store the plan.
            let stored = try? FolderRecovery.unfinishedPlan(
                in: folder, fileSystem: fileSystem, masterKey: masterKey)
            guard hasBegun || stored == plan else { throw error }
            throw BegunRecoveryError(cause: error)
        }
    }
}

/// The operator's confirmation of a plan.
struct ConfirmationOptions: ParsableArguments {
    @Option(
        help:
            "The confirmation that the plan asks for. Without it, the command asks at the terminal."
    )
    var confirm: String?

    /// Checks the confirmation. Without `--confirm`, shows the plan and asks at the terminal.
    ///
    /// - Throws: ``InputError`` if the text is not the confirmation of this plan.
    func require(_ plan: RecoveryPlan) throws {
        var typed = confirm
        if typed == nil, Console.isTerminal {
            Console.report(plan.text)
            Console.report("\nTo continue, type: \(plan.confirmation)")
            typed = readLine()
        }
        guard let typed else {
            throw InputError("nothing was changed: confirm with --confirm '\(plan.confirmation)'")
        }
        guard typed == plan.confirmation else {
            throw InputError(
                "nothing was changed: \"\(typed)\" is not the confirmation of this plan, "
                    + "\"\(plan.confirmation)\"")
        }
    }
}

extension FolderRecovery.Outcome {
    var text: String {
        switch self {
        case .applied(let tablets): "applied; \(tablets) tablets continue from this folder"
        case .alreadyApplied: "already applied"
        }
    }

    var fields: JSONFields {
        switch self {
        case .applied(let tablets): ["outcome": "applied", "tablets": tablets]
        case .alreadyApplied: ["outcome": "alreadyApplied"]
        }
    }
}
