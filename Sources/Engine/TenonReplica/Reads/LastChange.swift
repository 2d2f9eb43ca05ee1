import TenonCore
import TenonKV
import TenonRaft
package import TenonWire

/// The version of the last entry that may have changed keys (Rule B12).
struct LastChange {
    private(set) var version: Timestamp
    private var lastApplied: Timestamp

    init(at version: Timestamp) {
        self.version = version
        lastApplied = version
    }

    /// - Parameter upkeep: the only command of the entry, if it is one of upkeep.
    mutating func noteApplied(through applied: Timestamp, upkeep: Operation?) {
        guard exchange(&lastApplied, with: applied) != applied else { return }
        switch upkeep {
        case .raiseHistoryFloor, .raiseRulesFloor, .contentDigest: break
        default: version = applied
        }
    }
}

extension TabletStatus {
    /// The facts by which a backup passes an idle tablet; nil for a witness, and for the cluster's
    /// own tablets.
    package var activity: NodeActivity.Replica? {
        guard !tablet.isWitness, !tablet.keyspace.isSystem else { return nil }
        let machine = tablet.machine
        let isSettled =
            tablet.problem == nil && !isRebuilding && !isInstallingSnapshot
            && (tablet.raft.lastPosition.index == machine.appliedIndex
                || isPlanted(.backupOverlooksUnappliedWrite))
            && !machine.hasOpenTransactions && machine.merge.plan == nil && !machine.refusesClients
        return NodeActivity.Replica(
            of: tablet.id, tablet.generation, lastVersion: machine.lastVersion,
            lastChange: isSettled ? tablet.lastChange.version : nil,
            members: tablet.membership.members.withData.map(\.node))
    }
}
