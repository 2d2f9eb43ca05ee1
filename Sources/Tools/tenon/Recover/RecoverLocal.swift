import ArgumentParser
import TenonFolders
import TenonLocalCluster
import TenonRecovery
import TenonTerminal
import TenonText

struct RecoverLocal: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "local",
        abstract:
            "Recover a cluster on this machine (the default).",
        discussion: """
            Without --confirm, the command shows the plan; the survivors must be stopped for that \
            (`tenon cluster kill NODE`). With --confirm, it stops, recovers and restarts them.

            EXAMPLE
              tenon recover --dir ./.tenon --lost n1,n3
              tenon recover --dir ./.tenon --lost n1,n3 --confirm 'recover … losing n1,n3'
            """)

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var loss: LossOptions
    @OptionGroup var consent: ConsentOptions

    @Option(help: "The confirmation that the plan asks for.")
    var confirm: String?

    @OptionGroup var output: Output

    func run() async throws {
        try await reportingRecoveryErrors {
            let cluster = try LocalCluster.open(directory: folder.directory)
            guard let confirm, !consent.dryRun else {
                return try await show(cluster)
            }
            let (recovered, plan) = try await recover(cluster, confirm)
            output.show(json: plan.json, text: plan.text)
            let names = recovered.nodeNames.joined(separator: ", ")
            output.say("\nrecovered. Running nodes: \(names). Add nodes with `tenon cluster add`.")
        }
    }

    /// Prints the plan, and the options that apply it.
    private func show(_ cluster: LocalCluster) async throws {
        let reports = try cluster.survivorReports(lost: loss.names)
        let plan = try await plan(for: cluster, reports)
        let keyspaces = KeyspaceNames(reports)
        let torn = plan.tornKeyspaces(keyspaces)
        let isAccepted = loss.acceptedKeyspaces.isSuperset(of: torn)
        output.show(
            json: isAccepted ? plan.json : plan.jsonWithoutRecord, text: plan.text(keyspaces))
        if consent.dryRun { try requireConsent(to: plan, reports, in: cluster) }
        let option = isAccepted ? "" : "--accept-torn \(torn.joined(separator: ",")) "
        output.say("\nTo apply the plan, add: \(option)--confirm '\(plan.confirmation)'")
    }

    /// Recovers the cluster if `confirm` is the confirmation of the plan.
    ///
    /// - Throws: ``BegunRecoveryError`` if folders may have changed.
    private func recover(
        _ cluster: LocalCluster, _ confirm: String
    ) async throws -> (cluster: LocalCluster, plan: RecoveryPlan) {
        var hasBegun = false
        do {
            return try await cluster.recover(lost: loss.names) { reports in
                let plan = try await plan(for: cluster, reports)
                guard confirm == plan.confirmation else {
                    throw InputError(
                        "nothing was changed: confirm with --confirm '\(plan.confirmation)'")
                }
                try requireConsent(to: plan, reports, in: cluster)
                hasBegun = true
                return plan
            }
        } catch {
            throw hasBegun ? BegunRecoveryError(cause: error) : error
        }
    }

    private func requireConsent(
        to plan: RecoveryPlan, _ reports: [SurvivorReport], in cluster: LocalCluster
    ) throws {
        try plan.requireWholeTransactions(KeyspaceNames(reports), accepting: loss.acceptedKeyspaces)
        let survivors = cluster.layout.nodes.filter { !loss.names.contains($0.name) }
        try consent.require(
            plan, on: survivors.map { (cluster.dataPath(of: $0), cluster.certificates(of: $0)) },
            masterKey: cluster.masterKeys())
    }

    /// Returns the plan of an interrupted recovery. If there is none, returns a plan for `reports`.
    private func plan(
        for cluster: LocalCluster, _ reports: [SurvivorReport]
    ) async throws -> RecoveryPlan {
        guard let unfinished = try cluster.unfinishedPlan(lost: loss.names) else {
            return try await loss.plan(reports)
        }
        try await unfinished.requireSilence()
        return unfinished
    }
}
