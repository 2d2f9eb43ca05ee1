package import TenonCore

extension Placement {
    /// The effect of the changes that leaving nodes and the numbers of voters demand.
    package struct Rehearsal: Sendable {
        /// The first obstacle that stops a change; nil if all changes can end.
        package var obstacle: Obstacle?
        /// The first tablet of users that would no longer survive every loss at some level.
        package var weakened: (tablet: TabletID, level: FailureLevel)?
    }

    /// The number of tablets whose space a rehearsal adds up. Each stands for its neighbours, because
    /// the rehearsal runs on the event loop. Of the others, it examines one of each ``Shape``.
    private static let rehearsedMax = 512

    /// Runs the planner's repairs of all ``tablets`` to their end, as if each copy took no time.
    ///
    /// - Complexity: O(tablets + nodes²).
    package func rehearseRepairs() -> Rehearsal {
        var planner = Planner(self, MoveProgress())
        var result = Rehearsal()
        let share = tablets.count / Self.rehearsedMax + 1
        var seen: Set<Shape> = []
        for (place, var tablet) in tablets.enumerated() {
            if !tablet.target.isEmpty { tablet.voters = tablet.target }
            let isNew = seen.insert(Shape(tablet, name: planner.kinds.of)).inserted
            guard isNew || place % share == 0 else { continue }
            // A sum of assumed sizes would refuse orders that can work.
            tablet.bytes = tablet.bytes ?? 0
            let group = tablets[place...].prefix(place % share == 0 ? share : 0)
            let bytes = group.reduce(0) { min($0 + ($1.bytes ?? 0), CopyReport.bytesMax) }
            do {
                try planner.rehearse(tablet, bytes: bytes, &result)
            } catch {
                let cause: Obstacle.Cause = error.cause == .noNode ? .noNode : .noSpace
                let node = error.leaving ?? NodeID(0)
                // Absent nodes may return, but space does not.
                if result.obstacle == nil || cause == .noSpace {
                    result.obstacle = Obstacle(tablet: tablet.id, cause: cause, node: node)
                }
                if cause == .noSpace { break }
            }
        }
        return result
    }
}

extension Planner {
    /// Repairs a tablet step by step, and records a loss of survival, even if a later step fails.
    fileprivate mutating func rehearse(
        _ tablet: Placement.Tablet, bytes: Int, _ result: inout Placement.Rehearsal
    ) throws(Hindrance) {
        let view = view(of: tablet)
        var tablet = tablet
        // Each step replaces a voter, or reaches the right number.
        for _ in 0...tablet.voters.count {
            let wanted = votersWanted(tablet)
            guard wanted != tablet.voters.count || leavingNode(of: tablet) != nil else { break }
            var deadEnds = DeadEnds(kinds)
            let repair = try repaired(tablet, toHave: wanted, view, &deadEnds)
            if result.weakened == nil, !tablet.followsClusterSize,
                repair.leaving.flatMap(node)?.takesWrites == true, repair.care < .levels,
                case .survivesLess(let level) = judge.objection(
                    to: repair.voters, of: tablet, view, .levels)
            {
                result.weakened = (tablet.id, level)
            }
            let present = places(tablet.voters)
            for place in repair.voters where !present.contains(place) {
                judge.expect(bytes: bytes, on: nodes[place].id)
                count(nodes[place].id, 1)
            }
            var next = tablet.nextReplica
            tablet.voters = members(at: repair.voters, of: tablet, &next)
            tablet.nextReplica = next
        }
    }
}
