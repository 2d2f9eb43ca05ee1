import TenonCore
import TenonWire

/// The wait of a node whose data directory is below the oldest live cluster version (Rule U3).
///
///     waiting: the node neither votes nor serves
///        │  all members run a new program, or a member with a new program serves
///     saving: the node writes the version to its data directory
///        │
///     the node drops this value, and serves
///
/// A node that has lagged can have an old list of members. So only a node with the newest copy of
/// the directory counts the members. The other nodes wait until a member serves.
struct ClusterMigration: Sendable {
    /// Work for the caller.
    enum Action: Hashable, Sendable {
        /// Tell the operator why the node waits.
        case report(String)
        /// Write the version to the data directory, and serve when the write is durable.
        case save(ClusterVersion)
    }

    private let target: ClusterVersion
    /// The other members in this node's copy of the directory, without the lost members.
    private let others: [Directory.Node]
    /// The number of members that the operator has named as lost.
    private let lostCount: Int
    private let ownCopy: Timestamp
    /// The version of the directory on each member whose last known program is new.
    private var copies: [NodeID: Timestamp] = [:]
    /// Whether a member with a new program serves, which proves that its own wait has ended.
    private var hasServingMember = false
    private var isSaving = false
    private var lastReport: String?

    /// - Parameter ownCopy: the version of this node's copy of the directory, which lists `others`.
    init(to target: ClusterVersion, others: [Directory.Node], lostCount: Int, ownCopy: Timestamp) {
        self.lostCount = lostCount
        self.target = target
        self.others = others
        self.ownCopy = ownCopy
    }

    /// Whether a program refuses to run below the target. The release before it can still do that,
    /// although it knows the target.
    private func isNew(_ program: ClusterVersion) -> Bool { program > target }

    /// Notes the program of any hello, also of a refused one. A member can be downgraded again.
    mutating func met(_ node: NodeID, running program: ClusterVersion) {
        if !isNew(program) { copies[node] = nil }
    }

    /// Notes the version of an accepted member's copy of the directory.
    mutating func heard(copy: Timestamp, of node: NodeID, running program: ClusterVersion) {
        if isNew(program) { copies[node] = copy }
    }

    /// Notes that an accepted member votes and serves.
    mutating func heardServingMember(running program: ClusterVersion) {
        if isNew(program) { hasServingMember = true }
    }

    /// The reason why the node does not serve yet, for the operator.
    var reason: String { obstacle ?? "the node saves cluster version \(target)" }

    private var obstacle: String? {
        guard !hasServingMember, !isSaving else { return nil }
        // A recovery must come first, while the old release can still open the data.
        guard lostCount <= others.count else {
            return "--migrate-without leaves no majority: stop the nodes, run `tenon recover`, "
                + "and start the survivors with --migrate"
        }
        let missing = others.filter { copies[$0.id] == nil }
        let suffices = isPlanted(.migrationAwaitsMajority) && missing.count * 2 <= others.count
        guard missing.isEmpty || suffices else {
            return "the migration waits for \(names(missing)): start each member with tenon "
                + "\(Release.version) and --migrate. If a member is lost for good, name it "
                + "in --migrate-without on all others"
        }
        let newer = others.filter { copies[$0.id] ?? .zero > ownCopy }
        guard newer.isEmpty || isPlanted(.migrationTrustsOldMembers) else {
            return "the migration waits until \(names(newer)) can serve, with a newer list of "
                + "members: see the log there"
        }
        return nil
    }

    /// Returns the next step, if there is one. The node calls this method periodically.
    mutating func tick() -> Action? {
        guard !isSaving else { return nil }
        guard let obstacle else {
            isSaving = true
            return .save(target)
        }
        guard obstacle != lastReport else { return nil }
        lastReport = obstacle
        return .report(obstacle)
    }

    private func names(_ nodes: [Directory.Node]) -> String {
        nodes.prefix(20).map(\.name).joined(separator: ", ")
    }
}
