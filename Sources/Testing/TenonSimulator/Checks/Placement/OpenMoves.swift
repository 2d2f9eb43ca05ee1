internal import TenonCore
internal import TenonWire

/// Finds tablets that need other voters, but neither get them nor name an obstacle (Rule R7).
struct OpenMoves {
    private struct Wait {
        var voters: [Member]
        var since: Instant
        var patience = OpenMoves.patience
        /// The end of the voters' log when the move was first seen, and of the new voters' log now.
        var copy: (goal: LogIndex, reached: LogIndex)?
    }

    /// The time for which a tablet may wait without an obstacle, while the directory works.
    static let patience = TimeSpan.seconds(15)
    /// The same for a tablet whose members a split or a merge has kept fixed.
    private static let heldPatience = TimeSpan.seconds(25)

    private var waits: [TabletID: Wait] = [:]
    private var drained: [NodeID] = []
    /// The tablets that need a change, and whose keyspace names no obstacle.
    private var open: [(tablet: TabletDescriptor, need: String)] = []

    /// The first tablet that waits without an obstacle, as a text.
    var first: String? { open.first.map(Self.text) }

    /// Takes a new version of the directory.
    mutating func take(_ directory: Directory, now: Instant) {
        // Few moves run at a time, so a tablet can wait behind those that do not advance.
        let isJammed = directory.obstacles.contains { $0.cause == .noProgress }
        open = directory.tablets.compactMap { tablet in
            guard !isJammed || !tablet.target.isEmpty,
                !directory.obstacles.contains(where: { $0.keyspace == tablet.keyspace }),
                let need = TabletPromise(of: tablet.keyspace, in: directory)?.need(of: tablet)
            else { return nil }
            return (tablet, need)
        }
        let earlier = exchange(&waits, with: [:])
        let before = exchange(
            &drained, with: directory.nodes.filter { $0.state == .draining }.map(\.id))
        let newlyDrained = drained.filter { !before.contains($0) }
        for (tablet, _) in open {
            // A drain can replace a move by another one, which has its own patience.
            let isOvertaken = tablet.target.contains {
                newlyDrained.contains($0.node) && !tablet.voters.contains($0)
            }
            let same = earlier[tablet.id].flatMap {
                $0.voters == tablet.voters && !isOvertaken ? $0 : nil
            }
            waits[tablet.id] = same ?? Wait(voters: tablet.voters, since: now)
        }
    }

    /// Restarts the wait of the moves that faults may keep from committing. The directory cannot
    /// tell these from slow moves.
    mutating func excuse(unless canWrite: ([Member]) -> Bool, now: Instant) {
        for (tablet, _) in open where !tablet.target.isEmpty {
            guard !canWrite(tablet.voters.isEmpty ? tablet.target : tablet.voters) else { continue }
            waits[tablet.id]?.since = now
        }
    }

    /// Restarts the wait of the moves whose new voters have got further entries from before the
    /// move. On a narrow line, these entries can take any time.
    ///
    /// - Parameter end: returns the last index of a tablet's log on a node; zero if it has none.
    mutating func excuseCopies(end: (TabletID, NodeID) -> LogIndex, now: Instant) {
        for (tablet, _) in open {
            let coming = tablet.target.filter { !tablet.voters.contains($0) }
            guard let reached = coming.map({ end(tablet.id, $0.node) }).min() else { continue }
            let newest = tablet.voters.map { end(tablet.id, $0.node) }.max() ?? .zero
            let copy = waits[tablet.id]?.copy ?? (newest, reached)
            if reached > copy.reached, copy.reached < copy.goal { waits[tablet.id]?.since = now }
            waits[tablet.id]?.copy = (copy.goal, max(reached, copy.reached))
        }
    }

    /// Notes that a tablet is being split or merged.
    mutating func note(held tablet: TabletID) { waits[tablet]?.patience = Self.heldPatience }

    /// Returns a tablet that has waited for too long, as a text.
    ///
    /// - Parameter workingSince: the time since which the directory has had one leader, and could
    ///   record an obstacle.
    func overdue(workingSince: Instant, now: Instant) -> String? {
        open.first { tablet, _ in
            waits[tablet.id].map { now >= max(workingSince, $0.since) + $0.patience } == true
        }.map(Self.text)
    }

    private static func text(_ tablet: TabletDescriptor, _ need: String) -> String {
        "tablet \(tablet.id) \(need), and the directory names no obstacle"
    }
}
