package import TenonCore
import TenonKV
import TenonRaft

/// The rules floor of a tablet (Rule P1).
///
/// A leader has applied all entries of earlier terms before it proposes a write. So it knows every
/// floor in its log, and no write that older rules have admitted can follow the floor.
extension Tablet {
    /// The highest floor that this replica has applied, or has proposed in the current term.
    var rulesFloor: Timestamp {
        max(
            machine.rulesFloor,
            pending.proposedFloor.term == raft.term ? pending.proposedFloor.floor : .zero)
    }

    /// Whether the tablet may serve a request that rules of this version have admitted.
    func accepts(rulesVersion: Timestamp) -> Bool {
        guard rulesVersion < rulesFloor, !isPlanted(.rulesFloorIgnored) else { return true }
        reached(.rulesBelowFloor)
        return false
    }

    /// Proposes a new floor. Returns false if no entry can be proposed now.
    func proposeRulesFloor(_ floor: Timestamp) -> Bool {
        guard proposeUpkeep(.raiseRulesFloor(to: floor)) != nil else { return false }
        pending.proposedFloor = (floor, raft.term)
        return true
    }
}

/// The floors that the node spreads and reports.
extension TabletStatus {
    /// The highest floor that this replica has applied.
    package var appliedRulesFloor: Timestamp { tablet.machine.rulesFloor }

    /// The highest floor that this replica has applied, or has proposed in the current term.
    package var rulesFloor: Timestamp { tablet.rulesFloor }
}
