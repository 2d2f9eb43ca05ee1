import TenonCore
import TenonPlacement
import TenonWire

/// Turns the obstacles of the planner's rounds into the directory's list (Rule R7).
///
/// An obstacle that ends within a moment, as during a restart, costs no write.
struct ObstacleBook {
    private struct Key: Hashable {
        let cause: MoveObstacle.Cause
        let keyspace: KeyspaceID
        let node: NodeID

        init(_ obstacle: MoveObstacle) {
            (cause, keyspace, node) = (obstacle.cause, obstacle.keyspace, obstacle.node)
        }
    }

    /// The time for which an obstacle must last, and the shortest time between two new counts.
    private static let patience = TimeSpan.seconds(3)

    private var seenAt: [Key: Instant] = [:]
    private var changedAt = Instant.zero
    /// Whether the list may change without new input.
    private(set) var isWaiting = false

    /// Returns the new list after a round that has found an obstacle for each of some tablets; nil
    /// if `recorded` stays.
    mutating func list(after found: [MoveObstacle], recorded: [MoveObstacle], now: Instant)
        -> [MoveObstacle]?
    {
        let earlier = exchange(&seenAt, with: [:])
        let known = Set(recorded.map(Key.init))
        var (list, places) = ([MoveObstacle](), [Key: Int]())
        isWaiting = false
        for obstacle in found.sorted(by: { $0.tablet < $1.tablet }) {
            let key = Key(obstacle)
            let since = earlier[key] ?? now
            seenAt[key] = since
            if let place = places[key] {
                list[place].tablets += 1
            } else if !known.contains(key), now < since + Self.patience {
                isWaiting = true
            } else if list.count < MoveObstacle.keptMax {
                places[key] = list.count
                list.append(obstacle)
            }
        }
        guard list != recorded else { return nil }
        if Set(list.map(Key.init)) == known, now < changedAt + Self.patience {
            isWaiting = true
            return nil
        }
        changedAt = now
        return list
    }
}

extension MoveObstacle {
    /// Converts an obstacle of the planner.
    init(_ obstacle: Placement.Obstacle, of keyspace: KeyspaceID) {
        let cause: Cause =
            switch obstacle.cause {
            case .noNode: .noNode
            case .noSpace: .noSpace
            case .noQuorum: .noQuorum
            case .noProgress: .noProgress
            }
        self.init(cause, keyspace: keyspace, node: obstacle.node, tablet: obstacle.tablet)
    }
}
