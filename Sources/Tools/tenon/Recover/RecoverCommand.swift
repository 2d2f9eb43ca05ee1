import ArgumentParser
import FoundationEssentials
import TenonCore
import TenonFolders
import TenonLocalCluster
import TenonNode
import TenonRecovery
import TenonTerminal
import TenonText

/// `tenon recover`: continues from the survivors after the loss of a majority (Rule C10).
struct RecoverCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover",
        abstract: "Recover from the permanent loss of a majority.",
        discussion: """
            Each tablet without a majority continues from its most advanced surviving copy. \
            Acknowledged writes may be missing: the plan states the time window, but nobody can \
            count them. Transactions are lost only as a whole. If the plan cannot prove this for a \
            keyspace, the recovery needs --accept-torn with its name.

            Use this command only if the lost nodes are destroyed or disconnected for ever. If they \
            still run somewhere, they may keep accepting writes, which this command cannot prevent. \
            The recovered cluster refuses them when they return.

            The survivors must be stopped. For a local cluster:
              tenon recover --dir ./.tenon --lost n1,n3
            For several machines, in three steps:
              tenon recover inspect --data /var/lib/tenon --out n2.json     # on each survivor
              tenon recover plan n2.json n5.json --lost n1,n3,n4 --out plan.json
              tenon recover apply plan.json --data /var/lib/tenon           # on each survivor

            The exit code is 1 if there is nothing to recover, 2 if the command changed nothing, and \
            3 if it may have changed data directories before it failed.
            """,
        subcommands: [
            RecoverInspect.self, RecoverPlan.self, RecoverApprove.self, RecoverApply.self,
            RecoverDismiss.self,
            RecoverLocal.self,
        ],
        defaultSubcommand: RecoverLocal.self)
}

/// The failure of a recovery that may have changed folders.
struct BegunRecoveryError: Error {
    let cause: any Error
}

/// Runs a step of a recovery. If the step fails, writes a message and throws the exit code.
func reportingRecoveryErrors(_ body: () async throws -> Void) async throws {
    do {
        try await body()
    } catch let error as BegunRecoveryError {
        throw Exit.unknown.reporting("the recovery has begun, but failed: \(error.cause)")
    } catch let error as RecoveryError {
        Console.error("\(error)")
        if case .nothingToDo = error { throw Exit.negative }
        throw Exit.notApplied
    } catch let error where error is InputError || error is ClusterError {
        throw Exit.notApplied.reporting("\(error)")
    }
}

/// The operator's statements about a loss. A plan needs these statements and the reports of the
/// survivors.
struct LossOptions: ParsableArguments {
    @Option(help: "The nodes that are destroyed or disconnected for ever: n1,n3,n4")
    var lost: String

    @Option(help: .time("The latest time of the loss: 2026-01-31T08:15:00Z (default: now)."))
    var lostAt: String?

    @Option(help: "Give up the data of tablets without a surviving copy: 7,9")
    var abandon: String?

    @Option(
        help: "Keep every surviving write of these keyspaces, even half a transaction: bank,cards")
    var acceptTorn: String?

    @Option(help: "Give up the writes that only these nodes have, which lack a report: n5")
    var without: String?

    var acceptedKeyspaces: Set<String> { Set(Self.list(acceptTorn)) }

    private static func list(_ text: String?) -> [String] {
        (text ?? "").split(separator: ",").map(String.init)
    }

    var names: [String] { Self.list(lost) }

    /// Returns the latest time of the loss: `--lost-at`, or the current time.
    func timeOfLoss() throws -> WallTime {
        let now = Date()
        guard let lostAt else { return WallTime(now) }
        let styles = [false, true].map { Date.ISO8601FormatStyle(includingFractionalSeconds: $0) }
        guard let date = styles.lazy.compactMap({ try? Date(lostAt, strategy: $0) }).first else {
            throw ValidationError("--lost-at \(lostAt): use the form 2026-01-31T08:15:00Z")
        }
        guard date <= now, date.timeIntervalSince1970 > 0 else {
            throw ValidationError("--lost-at \(lostAt): the time is not in the past")
        }
        return WallTime(date)
    }

    func abandoned() throws -> Set<TabletID> {
        var tablets: Set<TabletID> = []
        for text in Self.list(abandon) {
            guard let number = UInt64(text) else {
                throw ValidationError("--abandon \(text): use numbers of tablets, such as 7,9")
            }
            tablets.insert(TabletID(number))
        }
        return tablets
    }

    /// Returns the recovery plan for these reports.
    ///
    /// - Throws: ``RecoveryError`` if no plan is possible. ``InputError`` if a lost node still
    ///   answers, or if a survivor has a committed write from after `--lost-at`.
    func plan(_ reports: [SurvivorReport]) async throws -> RecoveryPlan {
        var generator = SystemRandomNumberGenerator()
        let plan = try RecoveryPlan.make(
            from: reports, lost: names, lostAt: try timeOfLoss(), abandoned: try abandoned(),
            acceptingTorn: acceptedKeyspaces, using: &generator)
        let copies = plan.tablets.flatMap { lost in reports.compactMap { $0.tablet(lost.tablet) } }
        if let newest = copies.filter(\.verdict.isWhole).map(\.committedVersion).max(), let lostAt,
            newest.wallTime.milliseconds > plan.lossEnd.milliseconds
        {
            throw InputError(
                "--lost-at \(lostAt): the survivors have a committed write of \(newest.text), so the "
                    + "loss was later")
        }
        try await plan.requireSilence()
        try plan.requireAllCopies(in: reports, without: Set(Self.list(without)))
        return plan
    }
}

extension RecoveryPlan {
    /// Checks that no lost node is still running.
    ///
    /// - Throws: ``InputError`` if a process answers at the address of a lost node.
    func requireSilence() async throws {
        let node = await lostNodeThatAnswers { Console.note("warning: " + $0) }
        guard let node else { return }
        throw InputError(
            "\(node.name) is listed as lost, but a process answers at its address "
                + "\(node.address): stop the process, or remove the node from --lost")
    }
}
