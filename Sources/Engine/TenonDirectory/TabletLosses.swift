package import TenonCore
import TenonWire

/// The tablets that a recovery has left without a copy, or has set back before a split (Rule C10).
///
/// A tablet that was set back has more keys than its record, and serves no client until both agree.
/// If the tablets of the split serve, it drops its old copies of their keys. If an operator abandons
/// these tablets instead, its record grows, and the old copies count again.
package struct TabletLosses {
    /// The members of a split for which no node creates a replica, because no node has the number 0.
    private static let nowhere = [Member(replica: ReplicaID(1), node: NodeID(0))]

    fileprivate var lost: [NodeID] = []
    /// The tablets that the plan of the last recovery has given up.
    private var abandoned: [TabletID] = []
    /// The newest report of each tablet's leader.
    fileprivate var reports: [TabletID: TabletDescriptor] = [:]

    /// Creates the losses of a cluster without a recovery.
    package init() {}

    fileprivate init(lost: [NodeID], abandoned: [TabletID], reports: [TabletID: TabletDescriptor]) {
        self.lost = lost
        self.abandoned = abandoned
        self.reports = reports
    }

    /// Whether a tablet is given up, has no leader, and can never elect one without the lost nodes.
    ///
    /// Only the plan knows that no copy is left: a survivor with a copy may not have started yet.
    fileprivate func isLost(_ tablet: TabletDescriptor) -> Bool {
        guard abandoned.contains(tablet.id) else { return false }
        let left = tablet.voters.filter { !lost.contains($0.node) }
        return reports[tablet.id] == nil && left.count < tablet.voters.count
            && (left.count * 2 <= tablet.voters.count || left.withData.isEmpty)
    }

    /// Returns the orders with which tablets drop the keys that other tablets serve.
    func cuts(in state: DirectoryState) -> [(order: TabletSplit, nodes: [NodeID])] {
        let directory = state.directory
        return directory.tablets.compactMap { tablet in
            guard let report = reports[tablet.id], report.hasLostSplit(of: tablet),
                let border = tablet.upper
            else { return nil }
            let heirs = directory.tablets.filter {
                $0.keyspace == tablet.keyspace && $0.lower >= border
                    && report.keys.contains($0.lower)
            }
            // While an heir has no leader, this tablet may have the last copy of its keys.
            guard let heir = heirs.first, heirs.allSatisfy({ reports[$0.id] != nil }) else {
                return nil
            }
            let order = TabletSplit(
                tablet: tablet.id, generation: report.generation,
                configuration: report.configuration, at: border, newTablet: heir.id,
                members: TabletLosses.nowhere)
            return (order, report.voters.map(\.node))
        }
    }
}

extension DirectoryController {
    /// Returns the state of the tablets after recoveries that have declared these nodes lost.
    package func losses(of lost: [NodeID], abandoned: [TabletID] = []) -> TabletLosses {
        TabletLosses(lost: lost, abandoned: abandoned, reports: reports)
    }
}

extension TabletDescriptor {
    /// Whether this report is newer than `record`, but lacks one of its splits. Both numbers rise
    /// along a log, so only a recovery causes this.
    func hasLostSplit(of record: TabletDescriptor) -> Bool {
        generation < record.generation && configuration > record.configuration
    }
}

extension DirectoryState {
    /// Deletes a lost tablet. Its keys go back to the tablet below, if that tablet was set back
    /// before their split. Otherwise, they get an empty tablet.
    func abandon(
        _ id: TabletID, _ losses: TabletLosses, at time: WallTime, _ numbers: DirectoryNumbers,
        _ review: OrderReview, _ change: inout DirectoryChange
    ) throws(Refusal) {
        guard let tablet = tablet(id), let keyspace = directory.keyspace(tablet.keyspace),
            id != .directory, losses.isLost(tablet)
        else {
            throw invalid(
                "the directory's leader knows no recovery that has given up tablet \(id): "
                    + "check the number, or let a survivor lead with `tenon tablet transfer 1`")
        }
        // A lost node that still counts as serving would get a replica of the new tablet.
        guard losses.lost.compactMap(directory.node).allSatisfy({ $0.state == .leaving }) else {
            throw Refusal(
                .unavailable, "the directory is recording the recovery: try again",
                retryAfterMilliseconds: 100)
        }
        change.delete(.tablet(id))
        for split in splits where split.newTablet == id { change.delete(.split(split.tablet)) }
        if var origin = try origin(of: tablet, losses) {
            origin.upper = tablet.upper
            return change.put(origin)
        }
        var members = review.firstMembers
        change.put(
            try members.newTablet(
                numbers.tablet, of: keyspace, from: tablet.lower, to: tablet.upper))
        var next = numbers
        next.tablet = numbers.tablet.next
        change.put(next)
        guard keyspace.id == .audit else { return }
        var restarted = rules
        restarted.auditStart = 1
        change.put(restarted, at: time)
    }

    /// Returns the record of the tablet directly below `tablet`, if it still has the keys of both.
    private func origin(of tablet: TabletDescriptor, _ losses: TabletLosses) throws(Refusal)
        -> TabletDescriptor?
    {
        let below = directory.tablets.first {
            $0.keyspace == tablet.keyspace && $0.upper == tablet.lower
        }
        guard let below else { return nil }
        guard let report = losses.reports[below.id] else {
            throw invalid(
                "tablet \(below.id) may have older values of these keys, but has no leader: wait "
                    + "for it, or abandon it first")
        }
        return report.hasLostSplit(of: below) && report.keys.contains(tablet.lower) ? below : nil
    }
}
