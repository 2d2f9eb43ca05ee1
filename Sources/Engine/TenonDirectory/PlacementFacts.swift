import TenonCore
import TenonPlacement
import TenonWire

/// The facts about nodes and tablets that the directory's leader has, and that are in no record.
package struct PlacementFacts: Sendable {
    /// The nodes whose heartbeats are missing, although their links may still be open.
    var silent: Set<NodeID> = []
    /// The disks with little space.
    var disks: [NodeID: DiskReport] = [:]
    /// The space of each node, as in ``CopyReport/spaceBytes``.
    private(set) var spaces: [NodeID: Int] = [:]
    /// The size of each tablet's copy, in bytes.
    private(set) var sizes: [TabletID: Int] = [:]
    /// The copies that are under way.
    var progress = MoveProgress()

    /// Creates the facts of a cluster about which only the records are known.
    package init() {}

    /// Takes the space and the sizes in a node's report.
    mutating func take(_ report: CopyReport, from node: NodeID, in state: DirectoryState) {
        guard state.directory.node(node) != nil else { return }
        if !isPlanted(.placementIgnoresSpace) { spaces[node] = report.spaceBytes }
        // The directory may record the new tablet of a split only later.
        for size in report.sizes { sizes[size.tablet] = size.bytes }
        if sizes.count > 2 * state.directory.tablets.count + CopyReport.tabletsMax {
            sizes = sizes.filter { state.tablet($0.key) != nil }
        }
    }

    /// Returns the nodes in the planner's form, with the problems that the directory has recorded.
    func nodes(of directory: Directory, isAlive: (Directory.Node) -> Bool) -> [Placement.Node] {
        directory.nodes.map { node in
            let troubles = directory.repair.troubles(of: node.id)
            let works = isAlive(node) && troubles.isDisjoint(with: [.absent, .stalled])
            var planned = Placement.Node(node, isAlive: works)
            planned.health.hasLowSpace = troubles.contains(.lowSpace)
            planned.health.isInCrashLoop = troubles.contains(.crashLoop)
            planned.health.isSick = !troubles.isDisjoint(with: [.stalled, .slow])
            planned.health.spaceBytes = spaces[node.id]
            planned.health.disk = disks[node.id]
            if troubles.contains(.full), planned.health.disk == nil {
                planned.health.disk = DiskReport(
                    spareBytes: 0, reserveBytes: 0, largestReplicaBytes: 0, isFull: true)
            }
            return planned
        }
    }

    /// Returns a tablet in the planner's form.
    func planned(_ tablet: TabletDescriptor, _ goals: PlacementGoals) -> Placement.Tablet {
        var planned = Placement.Tablet(
            id: tablet.id, replicas: goals.replicas(of: tablet.keyspace), voters: tablet.voters,
            learners: tablet.learners, isJoint: tablet.isJoint, target: tablet.target,
            targetLearners: tablet.targetLearners, acknowledgement: tablet.acknowledgement,
            targetAcknowledgement: tablet.targetAcknowledgement, nextReplica: tablet.nextReplica,
            policy: goals.policy(of: tablet))
        planned.followsClusterSize = tablet.keyspace.isSystem
        planned.bytes = sizes[tablet.id]
        return planned
    }
}
