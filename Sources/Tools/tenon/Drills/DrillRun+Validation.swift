import ArgumentParser
import TenonDrillSuite
import TenonLocalCluster
import TenonTerminal

/// The checks of the command line, and of the cluster that it names.
extension DrillRun {
    func validate() throws {
        if name == DrillRun.suite, scenarios.isEmpty {
            let known = BusinessScenario.allCases.map { "\($0.rawValue) (\($0.summary))" }
            throw ValidationError("Name a scenario, or all: \(known.joined(separator: "; "))")
        }
        try require(
            (seconds ?? 1) > 0 && (minutes ?? 1) > 0 && (minutes ?? 1) <= 600,
            "A fault must last from 1 s to 600 minutes.")
        guard !recovery.deployed else { return _ = try recovery.drill(of: self) }
        if let option = recovery.firstGiven { throw ValidationError("\(option) needs --deployed.") }
        guard drill == DeployedDrill.name else { return try validateBuiltIn() }
        _ = try custom.drill(of: self)
    }

    private func validateBuiltIn() throws {
        guard let plan = DrillPlan.named(drill) else {
            let known = (DrillPlan.all.map(\.name) + [DeployedDrill.name]).joined(separator: ", ")
            throw ValidationError("drill \(drill) does not exist; the drills are: \(known)")
        }
        try require(
            (drill == DrillPlan.upgrade.name) == (previous != nil),
            "The drill upgrade, and no other, needs --previous. deploy/drills/upgrade builds "
                + "the program of the previous release.")
        if let option = custom.firstGiven {
            throw ValidationError(
                "\(drill) takes no \(option). Only `tenon drill run custom` "
                    + "drills a deployed cluster, and switch-over, promotion or undo with "
                    + "--deployed.")
        }
        if plan.hasOwnLoad, name == DrillRun.suite || application.isGiven {
            throw ValidationError("The drill \(drill) has a load of its own.")
        }
        if negativeControl, application.isGiven {
            throw ValidationError("A negative control must fail without --load and --check.")
        }
        try require(rounds > 0, "--rounds must be at least 1.")
        if let injection, !plan.injections.map(\.rawValue).contains(injection) {
            let known = plan.injections.map(\.rawValue).joined(separator: ", ")
            throw ValidationError("\(drill) has no fault \(injection); its faults are: \(known)")
        }
        if let target, FaultTarget(rawValue: target) == nil {
            throw ValidationError("--target must be leader, follower, all, host, dc or city.")
        }
        if planned(plan).isEmpty {
            throw ValidationError("\(drill) has no rounds with this fault and target.")
        }
        if drill == DrillPlan.burst.name, minutes.map({ $0 * 60 }) ?? seconds ?? 0 > 600 {
            throw ValidationError("A burst lasts at most 10 minutes: the drill keeps every answer.")
        }
        if drill == DrillPlan.burst.name, history != nil {
            throw ValidationError("burst records no history of its requests: omit --history.")
        }
        if drill == DrillPlan.everything.name,
            (seconds ?? minutes ?? tablets) != nil || history != nil
        {
            throw ValidationError(
                "everything takes no --seconds, --minutes, --tablets or --history: use --rounds.")
        }
        if negativeControl, !NegativeControl.isPossible {
            throw ValidationError(
                "--negative-control: this program cannot break its rules; build one with `swift "
                    + "build -c release --product tenon --traits PlantedFaults --scratch-path "
                    + ".build-planted`, as deploy/drills/NAME --negative-control does")
        }
    }

    /// Refuses a second argument. ``validate()`` runs before the parser reports unknown options, so
    /// it would take their values for this argument.
    func refuseExtraArgument() throws {
        if name != DrillRun.suite, let extra = scenario {
            throw ValidationError(
                "\(extra) is not an argument of `run \(name)`. To run a scenario, use "
                    + "`run scenario \(extra) --under \(name)`.")
        }
    }

    /// Whether the drill never uses a running cluster.
    var needsOwnCluster: Bool { DrillPlan.named(drill)?.needsOwnCluster == true }

    /// Makes sure that a built-in drill judges the cluster of `--dir`, and is its only drill.
    func claimCluster() async throws {
        if !needsOwnCluster, LocalCluster.runs(in: directory) {
            try LocalDrillLock.take(in: directory)
            return try await LocalCluster.open(directory: directory).withClient {
                try await DeployedDrill.requireNone(on: $0)
            }
        }
        if let dir {
            throw ClusterError.badSetting(
                needsOwnCluster
                    ? "\(drill) always starts a temporary cluster: omit --dir"
                    : "no cluster of `tenon cluster start` runs in \(dir): omit --dir for a "
                        + "temporary cluster, or use `tenon drill run custom` for a deployed one")
        }
        guard allowsVolatile || DrillFolder.onDisk() != nil else {
            throw ClusterError.badSetting(
                "the temporary folders are in memory (tmpfs), and the nodes need a disk: set TMPDIR "
                    + "to a folder on a disk")
        }
        output.note("starting a temporary cluster on this machine")
    }
}
