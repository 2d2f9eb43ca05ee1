import TenonCore
import TenonWire

/// Changes that bring the records up to date, each as a function of the records and the reports.
extension DirectoryController {
    /// The time for which the balance leaves a tablet alone after a manual move.
    private static let manualMoveLife = TimeSpan.days(1)

    /// Returns the initial records that are still missing. If there are many tablets, the records
    /// need several transactions. The last transaction writes the unused numbers.
    func foundingChange(_ founding: Directory) -> DirectoryChange {
        var change = DirectoryChange(state)
        for node in founding.nodes where state.directory.node(node.id) == nil { change.put(node) }
        for keyspace in founding.keyspaces where state.directory.keyspace(keyspace.id) == nil {
            change.put(keyspace)
        }
        for tablet in founding.tablets where state.tablet(tablet.id) == nil {
            guard !change.isFull else { return change }
            change.put(tablet)
        }
        if founding.logic != state.directory.logic { change.put(founding.logic) }
        if let plan = founding.encryption { change.put(plan) }
        change.put(
            DirectoryNumbers(
                node: (founding.nodes.map(\.id).max() ?? NodeID(0)).next,
                keyspace: (founding.keyspaces.map(\.id).max() ?? .default).next,
                tablet: (founding.tablets.map(\.id).max() ?? .directory).next))
        return change
    }

    /// Returns a change that marks the lost nodes of a recovery as leaving (Rule C10).
    ///
    /// Other nodes then get new replicas, and finally the directory deletes the records of the lost
    /// nodes. Every survivor knows the lost nodes, so every leader can write this change.
    func lostChange(_ lost: [NodeID]) -> DirectoryChange {
        var change = DirectoryChange(state)
        if state.areNumbersUnsaved, let numbers = state.numbers { change.put(numbers) }
        for var node in state.directory.nodes
        where lost.contains(node.id) && node.state != .leaving && !change.isFull {
            node.state = .leaving
            change.put(node)
        }
        return change
    }

    /// Returns a change that records newer reports, and the new tablet of each split that a report
    /// shows as done.
    func reportedChange() -> DirectoryChange {
        var change = DirectoryChange(state)
        for tablet in state.directory.tablets {
            guard !change.isFull, let report = reports[tablet.id],
                report.isNewer(than: tablet)
                    || report.hasLostSplit(of: tablet) && report.upper == tablet.upper
            else { continue }
            var newer = report
            newer.target = tablet.target
            // If a recorded learner is missing in the report, a recovery or an earlier leader of
            // the directory has removed the replica. Its number must not be used again (Rule I3).
            newer.targetLearners = tablet.targetLearners.filter {
                !tablet.learners.contains($0) || report.learners.contains($0)
            }
            newer.targetAcknowledgement = tablet.targetAcknowledgement
            newer.nextReplica = tablet.nextReplica
            change.put(newer)
            state.retireSources(of: report, tablet, &change)
            // A report of a source must not bring its record back.
            if tablet.upper.map(report.keys.contains) == true { break }
            if let split = state.split(of: tablet.id), isDone(split, by: report),
                state.tablet(split.newTablet) == nil
            {
                change.put(newTablet(of: split, tablet))
            }
        }
        return change
    }

    /// Returns a change that records the localities and addresses with which nodes were started.
    func placeChange() -> DirectoryChange {
        var change = DirectoryChange(state)
        var spelling = SiteSpelling(state.directory)
        for recorded in state.directory.nodes where !change.isFull {
            var node = recorded
            node.locality = spelling.respelled(newLocality(of: node) ?? node.locality)
            node.address = addresses[node.id] ?? node.address
            if !node.address.isEmpty, let others = otherAddresses[node.id] {
                node.otherAddresses = others
            }
            if node != recorded { change.put(node) }
        }
        return change
    }

    /// Returns a change that deletes the records of dropped keyspaces and of nodes that have left.
    func clearedChange() -> DirectoryChange {
        var change = DirectoryChange(state)
        let directory = state.directory
        for tablet in directory.tablets where isDropped(tablet) && !change.isFull {
            clear(tablet, &change)
        }
        for tablet in state.leftovers where !change.isFull {
            if remainingReplicas(of: tablet).isEmpty { change.delete(.leftover(tablet.id)) }
        }
        for id in state.manualMoves where !change.isFull {
            let end = state.version(of: .manualMove(id))?.wallTime.later(by: Self.manualMoveLife)
            let isOver = end.flatMap { end in time.map { $0 >= end } } ?? false
            if isOver || state.tablet(id) == nil { change.delete(.manualMove(id)) }
        }
        for keyspace in directory.keyspaces where keyspace.isDropped && !change.isFull {
            if directory.tablets(of: keyspace.id).isEmpty {
                change.delete(.keyspace(keyspace.id))
            }
        }
        for node in directory.nodes where node.state == .leaving && !change.isFull {
            // With its invitation, the node could join again under its old number (Rule I3).
            let isInvited = state.rules.invitations.contains { $0.node == node.id }
            if hasLeft(node.id), !isInvited { change.delete(.node(node.id)) }
        }
        return change
    }

    /// Deletes the record of a dropped tablet that can never serve again (Rule D3).
    private func clear(_ tablet: TabletDescriptor, _ change: inout DirectoryChange) {
        let remaining = remainingReplicas(of: tablet)
        guard !remaining.isEmpty else { return change.delete(.tablet(tablet.id)) }
        let absent = remaining.map(\.member.node)
        guard !absent.contains(where: isAlive),
            !tablet.mayHaveQuorum(on: absent) || isPlanted(.dropLeavesMajority)
        else { return }
        change.delete(.tablet(tablet.id))
        change.put(leftover: tablet)
        if let split = state.split(of: tablet.id), state.tablet(split.newTablet) == nil {
            change.put(leftover: newTablet(of: split, tablet))
        }
    }

    /// Returns the replicas of a dropped tablet that are not yet removed. Until the directory has
    /// recorded the new tablet of a split, these include the replicas planned for that tablet.
    ///
    /// A planned replica may not exist yet. Its removal then only leaves a tombstone.
    ///
    /// The result has no replicas on a leaving node that does not answer, because this node may
    /// never return. If it returns, its replicas ask whether they are still members.
    func remainingReplicas(of tablet: TabletDescriptor) -> [Member.OfTablet] {
        var replicas = tablet.everyone.map { Member.OfTablet(tablet: tablet.id, member: $0) }
        if let split = state.split(of: tablet.id), state.tablet(split.newTablet) == nil {
            replicas += split.members.map { Member.OfTablet(tablet: split.newTablet, member: $0) }
        }
        return replicas.filter {
            !isRemoved($0.member, of: $0.tablet) && !isLeavingInSilence($0.member.node)
        }
    }

    private func isLeavingInSilence(_ node: NodeID) -> Bool {
        state.directory.node(node)?.state == .leaving && !isAlive(node)
    }
}

extension TabletDescriptor {
    /// Whether the replicas on `nodes` may be able to elect a leader among themselves.
    fileprivate func mayHaveQuorum(on nodes: [NodeID]) -> Bool {
        func count(_ members: [Member]) -> Int { members.count { nodes.contains($0.node) } }
        // A joint record does not tell its two sets apart. Some replicas may know only one set.
        if isJoint { return count(voters) > 0 }
        return [voters, target].contains { 2 * count($0) > $0.count }
    }
}
