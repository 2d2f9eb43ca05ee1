import ArgumentParser
import TenonDrillSuite
import TenonTerminal
import TenonText

/// `tenon drill`: faults under load, with measured reports.
struct DrillCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drill",
        abstract:
            "Inject faults into a cluster under load, and measure the effects.",
        discussion: """
            EXAMPLE
              tenon drill list
              tenon drill run leader-kill --rounds 10 --report leader-kill.json
            """,
        subcommands: [
            DrillList.self, DrillRun.self, DrillFinish.self, DrillCheck.self, DrillInject.self,
            DrillClear.self,
        ])
}

struct DrillList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List all drills.",
        example: "tenon drill list")

    @OptionGroup var output: Output

    func run() throws {
        let drills = DrillPlan.all.map { plan -> JSONFields in
            ["name": plan.name, "summary": plan.summary, "ownLoad": plan.hasOwnLoad]
        }
        let rows = DrillPlan.all.map { [$0.name, $0.summary] }
        try output.show(
            ["drills": drills] as JSONFields,
            text: TextTable(header: ["drill", "fault"], rows: rows).description)
        output.say("To drill a deployed cluster with your own fault, use `tenon drill run custom`.")
    }
}
