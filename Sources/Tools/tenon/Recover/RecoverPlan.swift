import ArgumentParser
import TenonFolders
import TenonNode
import TenonRecovery
import TenonTerminal
import TenonText

struct RecoverPlan: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "plan",
        abstract: "Show the effects of a recovery, without changing anything.",
        discussion: """
            Pass the report of every survivor. If a node with a copy of a recovered tablet is \
            neither lost nor reported, the plan needs --without.

            EXAMPLE
              tenon recover plan n2.json n5.json --lost n1,n3,n4 --out plan.json
              tenon recover plan all.json --lost n1,n3 --lost-at 2026-01-31T08:15:00Z --json
            """)

    @Argument(help: "The files that `tenon recover inspect` wrote.")
    var reports: [String]

    @OptionGroup var loss: LossOptions

    @Option(help: "Write the plan to this file.")
    var out: String?

    @OptionGroup var output: Output

    func run() async throws {
        try await reportingRecoveryErrors {
            let reports = try reports.flatMap(RecoveryFile.reports)
            let plan = try await loss.plan(reports)
            let keyspaces = KeyspaceNames(reports)
            do {
                try plan.requireWholeTransactions(keyspaces, accepting: loss.acceptedKeyspaces)
            } catch {
                output.show(json: plan.jsonWithoutRecord, text: plan.text(keyspaces))
                throw error
            }
            if let out { try RecoveryFile.write(plan, to: out) }
            output.show(json: plan.json, text: plan.text(keyspaces))
            output.say(
                "\nTo apply the plan, run this command on every survivor while its node is stopped:"
            )
            output.say(
                "  tenon recover apply \(Console.field(out ?? "PLAN")) --data DIR "
                    + "--confirm '\(plan.confirmation)'")
        }
    }
}
