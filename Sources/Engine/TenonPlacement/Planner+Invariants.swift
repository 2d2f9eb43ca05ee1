import TenonCore

/// The conditions that hold between the phases of a round, whatever the directory has recorded.
extension Planner {
    /// Traps if the round contradicts itself, in debug builds and under the package trait
    /// `InvariantChecks`.
    ///
    /// - Complexity: O(tablets + steps).
    func checkInvariants() {
        #if INVARIANT_CHECKS
            checkCounts()
            checkSteps()
        #endif
    }

    /// The balance decides by running counts, so each step must keep them equal to the tablets.
    private func checkCounts() {
        var replicas = Array(repeating: 0, count: nodes.count)
        var leaders = replicas
        for tablet in tablets {
            for node in places(tablet.wanted + tablet.targetLearners) { replicas[node] += 1 }
            if let node = index(of: tablet.leader) { leaders[node] += 1 }
        }
        precondition(
            replicaCounts == replicas,
            "the planner counts \(replicaCounts) replicas, and the tablets have \(replicas)")
        precondition(
            leaderCounts == leaders,
            "the planner counts \(leaderCounts) leaders, and the tablets have \(leaders)")
    }

    /// The directory builds each record from the state before the round. So a second change of a
    /// tablet would undo the first, and could use a replica number again (Rule I3).
    private func checkSteps() {
        var changes: [TabletID: Placement.Step] = [:]
        for step in steps {
            switch step {
            case .retarget(let id, _, _, _), .keepLearners(let id, _, _):
                if let earlier = changes.updateValue(step, forKey: id) {
                    preconditionFailure("a round changes tablet \(id) twice: \(earlier), \(step)")
                }
            case .settled, .advance, .transfer: continue
            }
        }
    }
}
