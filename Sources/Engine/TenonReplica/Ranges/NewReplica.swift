package import TenonCore
import TenonKV
package import TenonPeerWire
import TenonRaft

/// The replica of the new tablet, which a replica makes before it applies the entry of a split.
package enum NewReplica {
    /// The next entry to apply is not a split, or is not yet durable in this node's log.
    case none
    /// The next entry to apply is a split. The node decides whether there is a replica to make.
    case due(CommittedSplit)
    /// The store must flush everything before the entry. Then a job links the store's tables
    /// into the folder of the new replica.
    case wanted(CommittedSplit, folder: String)
    /// A job links the store's tables into the folder of the new replica.
    case making(CommittedSplit, folder: String)
    /// The new replica's store is durable. The record of the new replica is on its way to the
    /// log.
    case made(CommittedSplit, folder: String)
    /// The tablet may apply the split: the new replica's record is durable, or this node must
    /// not create the replica.
    case resolved

    /// The split for which this node makes a replica; nil if there is none to make.
    var committed: CommittedSplit? {
        switch self {
        case .due(let committed), .wanted(let committed, _), .making(let committed, _),
            .made(let committed, _):
            committed
        case .none, .resolved: nil
        }
    }

    /// Whether the replica of `newTablet` is being made: its store is not complete, or its
    /// record is not yet durable.
    package func usesFolder(of newTablet: TabletID) -> Bool {
        switch self {
        case .making(let committed, _), .made(let committed, _):
            committed.split.newTablet == newTablet
        case .none, .due, .wanted, .resolved: false
        }
    }

    /// The new tablet and the folder of its store, while a job fills the folder.
    package var storeInMaking: (tablet: TabletID, folder: String)? {
        guard case .making(let committed, let folder) = self else { return nil }
        return (committed.split.newTablet, folder)
    }
}

extension ReplicaRecord {
    /// Creates the record of the new tablet's replica on `node`, from the entry that splits
    /// `parent`; nil if no replica is planned there.
    package init?(splitting parent: Tablet, by committed: CommittedSplit, on node: NodeID) {
        guard let member = committed.split.member(on: node),
            let membership = committed.split.membership
        else { return nil }
        self.init(
            tablet: committed.split.newTablet, replica: member.replica, keyspace: parent.keyspace,
            generation: committed.split.newGeneration, lower: committed.split.at,
            upper: committed.upper,
            birth: LogPosition(index: committed.index, term: committed.term), parent: parent.id,
            membership: membership, isWitness: member.isWitness)
    }
}
