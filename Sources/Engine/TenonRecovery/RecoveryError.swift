package import TenonCore
package import TenonDataDirectory
package import TenonLog
import TenonNode

/// The reason why a step of an operator's recovery was refused (Rule C10). The description also
/// tells the operator the remedy.
package enum RecoveryError: Error, Sendable, CustomStringConvertible {
    // Errors of `RecoveryPlan.make`.
    case noReports
    case otherCluster(name: String, ClusterID, other: String, ClusterID)
    case otherEpoch(name: String, Epoch, other: String, Epoch)
    case reportedTwice(name: String)
    case unknownNode(name: String, known: [String])
    case nobodyLost
    case lostNodeReported(name: String)
    /// Every tablet has a majority without the nodes that are lost.
    case nothingToDo(lost: [String])
    /// Only these tablets need a recovery, and no survivor has created them yet.
    case notCreatedYet([TabletID])
    case noWholeCopy([(tablet: TabletID, reasons: [String])])
    case plannedWithDefect(TabletID, DecodingError)
    /// These keyspaces may serve parts of transactions, and the operator has not accepted all.
    case tornTransactions(keyspaces: [String])
    /// These nodes may have newer copies, and the operator has not named all of them.
    case unreported(nodes: [String])

    // Errors of a data folder.
    case noFolder(directory: String)
    case folder(FolderError)
    case log(directory: String, LogError)
    /// A store needs a key that the folder lacks. The store is not damaged.
    case key(file: String, KeyError)
    case notAMember(directory: String)
    case otherClusterOfFolder(directory: String, ClusterID, plan: ClusterID)
    case otherEpochOfFolder(directory: String, Epoch, plan: Epoch)
    case declaredLost(directory: String, name: String)
    case otherPlanUnderWay(directory: String)
    case changedSincePlan(directory: String, TabletID, String)

    package var description: String {
        planProblem ?? folderProblem ?? "unknown"
    }

    private var planProblem: String? {
        switch self {
        case .noReports: "no report of a survivor: run `tenon recover inspect` on each of them"
        case .otherCluster(let name, let cluster, let other, let otherCluster):
            "\(name) belongs to cluster \(cluster), \(other) to \(otherCluster): give reports of "
                + "one cluster"
        case .otherEpoch(let name, let epoch, let other, let otherEpoch):
            "\(name) is of epoch \(epoch), \(other) of \(otherEpoch): between them lies a "
                + "recovery; carry that one's plan out on all of its survivors, or leave out the older"
        case .reportedTwice(let name): "there are two reports of \(name): give one of each node"
        case .unknownNode(let name, let known):
            "there is no node \(name); there are \(known.joined(separator: ", "))"
        case .nobodyLost: "no node is given as lost: --lost n1,n3"
        case .lostNodeReported(let name):
            "\(name) is given as lost, and its folder was read: take it off --lost, or leave out "
                + "its report"
        case .nothingToDo(let lost):
            "every tablet has a majority without \(lost.joined(separator: ", ")): nothing to "
                + "recover; to have their copies made again: tenon node remove NAME"
        case .notCreatedYet(let tablets):
            "the survivors have not yet applied the split that creates tablet "
                + tablets.map { "\($0)" }.joined(separator: ", ")
                + ": start them, and recover again when `tenon tablet list` shows the tablet"
        case .noWholeCopy(let tablets): RecoveryError.noWholeCopy(tablets)
        case .plannedWithDefect(let tablet, let error):
            "no configuration can be made for tablet \(tablet): \(error)"
        case .tornTransactions(let keyspaces):
            "nothing was changed: transactions of \(keyspaces.joined(separator: ", ")) may be torn, "
                + "so that only some of their writes remain: inspect further survivors, restore a "
                + "backup, or accept this with --accept-torn \(keyspaces.joined(separator: ","))"
        case .unreported(let nodes):
            "nothing was changed: \(nodes.joined(separator: ", ")) may have newer writes, which the "
                + "recovery would discard: add the report of each survivor, add destroyed nodes to "
                + "--lost, or accept this with --without \(nodes.joined(separator: ","))"
        default: nil
        }
    }

    private static let tabletsShown = 10

    private static func noWholeCopy(_ tablets: [(tablet: TabletID, reasons: [String])]) -> String {
        let shown = tablets.prefix(tabletsShown).map { tablet in
            let reasons = tablet.reasons.isEmpty ? ["no survivor has it"] : tablet.reasons
            return "tablet \(tablet.tablet) (\(reasons.joined(separator: "; ")))"
        }
        let more = tablets.count - shown.count
        let numbers = tablets.map { "\($0.tablet)" }.joined(separator: ",")
        return "no survivor has a whole copy of " + shown.joined(separator: ", ")
            + (more > 0 ? " and \(more) more" : "")
            + ": read another survivor, or give the data of these tablets up with --abandon "
            + numbers
    }

    private var folderProblem: String? {
        switch self {
        case .noFolder(let directory): "\(directory) is no node's data folder: give its --data"
        case .folder(.inUse(let directory)):
            "\(directory) is in use by another process: stop the node, then try again"
        case .folder(let error): "\(error)"
        case .log(let directory, let error): "the log in \(directory): \(error)"
        case .key(let file, .missing(let key)):
            "\(file): \(KeyError.missing(key)): put the node's newest file `keys` back, or "
                + "declare this node lost"
        case .key(let file, let error): "\(file): \(error)"
        case .notAMember(let directory):
            "\(directory) has never been a member of a cluster: leave it out"
        case .otherClusterOfFolder(let directory, let cluster, let plan):
            "\(directory) belongs to cluster \(cluster), the plan is for \(plan)"
        case .otherEpochOfFolder(let directory, let epoch, let plan):
            "\(directory) is of epoch \(epoch), the plan follows epoch \(plan): it was made of "
                + "other folders, or another recovery came first; read the survivors again and make a "
                + "new plan"
        case .declaredLost(let directory, let name):
            "\(directory) is the folder of \(name), which the plan declares lost: if it is whole, "
                + "make a new plan with its report"
        case .otherPlanUnderWay(let directory):
            "\(directory) has another recovery that did not come to its end: carry that one out "
                + "with \(directory)/\(DataDirectory.recoveryPlanName) as its plan"
        case .changedSincePlan(let directory, let tablet, let what):
            "tablet \(tablet) in \(directory) is not as it was when the plan was made (\(what)): "
                + "read the survivors again and make a new plan"
        default: nil
        }
    }
}
