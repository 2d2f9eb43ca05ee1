package import TenonCore
package import TenonNodeLoop
package import TenonPeers
package import TenonReplica
package import TenonRequestGate

/// The components that keep the replicas of a node in their groups.
///
/// This type only wires them. Each component gets the components that were created before it, so
/// none can call a later one. Only TenonNode has the whole host.
package final class ReplicaHost {
    package let tablets: TabletTable
    package let census = ReplicaCensus()
    package let space: SharedSpace
    package let elections: Elections

    package let holds: HoldSpread
    package let idle: IdleGroups
    package let readRounds: ReadRounds
    package let outputs: TabletOutputs
    package let folders: ReplicaFolders
    package let storeKeys: StoreKeys
    package let comparisons: Comparisons
    package let snapshots: Snapshots
    package let repairs: Repairs
    package let floors: RulesFloors
    package let members: MemberChanges
    package let readiness: Readiness
    package let replicas: ReplicaLifeCycle
    package let removals: ReplicaRemovals
    package let splits: Splits
    package let merges: Merges

    /// Creates the host of the replicas that the node's start has found.
    package init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, open: [Tablet],
        inventory: ReplicaInventory, opening: ReplicaOpening, now: Instant
    ) {
        // The replicas, and their shares of the node's turns, elections and space.
        tablets = TabletTable(clock: loop.clock)
        space = SharedSpace(of: tablets, census, loop, now: now)
        elections = Elections(of: tablets, loop)
        for tablet in open {
            tablet.perform(.awaitCatchUp)
            tablets.insert(tablet)
        }

        // The ways of their output.
        holds = HoldSpread(loop, peers, tablets)
        idle = IdleGroups(loop, peers, gate.access, tablets, space, elections)
        readRounds = ReadRounds(loop, peers, gate.meter, tablets, idle)
        let archive = LogArchive(loop, peers, tablets, space, idle)
        outputs = TabletOutputs(loop, peers, gate, tablets, space, holds, readRounds, archive)

        // Their files, and the copies that replace them.
        folders = ReplicaFolders(loop, in: opening.tabletsDirectory)
        storeKeys = StoreKeys(loop)
        comparisons = Comparisons(loop, peers, tablets, outputs)
        snapshots = Snapshots(
            loop, gate, tablets, archive, peers, idle, outputs, folders, storeKeys, comparisons)
        repairs = Repairs(loop, peers, tablets, snapshots.outgoing)

        // Their members and key ranges.
        floors = RulesFloors(loop, peers, gate.access, tablets)
        members = MemberChanges(loop, peers, tablets, space, idle, floors, snapshots.outgoing)
        readiness = Readiness(loop, peers, tablets, census)
        replicas = ReplicaLifeCycle(
            loop, peers, tablets, census, space, outputs, folders, storeKeys, idle, snapshots,
            comparisons, readiness, inventory: inventory, opening: opening)
        removals = ReplicaRemovals(loop, peers, tablets, replicas)
        splits = Splits(loop, peers, tablets, outputs, folders, replicas, members)
        merges = Merges(loop, peers, tablets, space, outputs, members)
    }
}
