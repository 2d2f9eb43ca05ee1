import TenonCore

/// Counts the changes of members that are under way, for each node and for each line between two
/// cities. So a large cluster repairs and balances faster than a small one.
///
/// A tablet's leader sends the copies. A change without a copy only occupies the leader.
struct MoveLimits {
    /// The reason for a change, which decides how many other copies may run beside it.
    enum Purpose {
        case ordinary
        /// The replacement of a dead voter.
        case rescue
        /// The replacement of a voter on a nearly full disk.
        case eviction
    }

    /// A change of members. Nodes are indexes in the layout.
    struct Move {
        /// Nil if the leader is unknown. All such moves count as those of one node.
        var leader: Int?
        /// The nodes that get a copy.
        var receivers: [Int] = []
        var purpose = Purpose.ordinary
    }

    /// A part of the cluster that copies occupy.
    private enum Resource: Hashable {
        case node(Int?)
        case line(from: Int, to: Int)
    }

    /// The number of copies from which no voter leaves a disk with little space.
    private static let evictionsMax = 2
    /// The number of rescues that may run even if other copies take all places.
    private static let reservedCopies = 2
    /// The number of changes that a node leads at a time, with or without a copy.
    private static let changesMax = 16
    /// The number of changes that a round begins, because the round runs on the event loop.
    private static let roundChangesMax = 128

    private let cities: [Int]
    private var copies: [Resource: (all: Int, rescues: Int)] = [:]
    private var changes: [Int?: Int] = [:]
    private var begun = 0

    init(_ layout: VoterLayout) { cities = layout.domains(at: .city) }

    /// Whether no change is under way.
    var isIdle: Bool { changes.isEmpty }

    /// Whether `move` may begin now.
    func allows(_ move: Move) -> Bool {
        guard begun < Self.roundChangesMax,
            move.purpose == .rescue || changes[move.leader, default: 0] < Self.changesMax
        else { return false }
        let most = Placement.concurrentMovesMax
        return resources(of: move).allSatisfy { resource in
            let (all, rescues) = copies[resource] ?? (0, 0)
            return switch move.purpose {
            case .ordinary: all < most
            case .rescue: rescues < most && all < most + Self.reservedCopies
            case .eviction: all < Self.evictionsMax
            }
        }
    }

    /// Counts a change that this round begins.
    mutating func begin(_ move: Move) {
        begun += 1
        count(move)
    }

    /// Counts a change that is under way.
    mutating func count(_ move: Move) {
        changes[move.leader, default: 0] += 1
        guard !move.receivers.isEmpty else { return }
        for resource in resources(of: move) {
            copies[resource, default: (0, 0)].all += 1
            if move.purpose != .ordinary { copies[resource, default: (0, 0)].rescues += 1 }
        }
    }

    private func resources(of move: Move) -> [Resource] {
        var all = [Resource.node(move.leader)] + move.receivers.map(Resource.node)
        guard let from = move.leader.map({ cities[$0] }) else { return all }
        for to in move.receivers.map({ cities[$0] }) where to != from {
            if !all.contains(.line(from: from, to: to)) { all.append(.line(from: from, to: to)) }
        }
        return all
    }
}

/// The limits of moves in a round of the planner.
extension Planner {
    /// Returns the change that gives a tablet replicas on the nodes at `places`.
    func move(of tablet: Placement.Tablet, to places: [Int]) -> MoveLimits.Move {
        let voters = self.places(tablet.voters)
        let replacesLost = voters.contains { nodes[$0].health.losesVoters && !places.contains($0) }
        return MoveLimits.Move(
            leader: index(of: tablet.leader), receivers: places.filter { !voters.contains($0) },
            purpose: replacesLost ? .rescue : .ordinary)
    }

    /// Whether a search for the tablet's next members is useless in this round, because its leader
    /// is busy, or because an equal tablet waits.
    mutating func mustWait(_ tablet: Placement.Tablet, _ purpose: MoveLimits.Purpose = .ordinary)
        -> Bool
    {
        guard limits.allows(.init(leader: index(of: tablet.leader), purpose: purpose)) else {
            hasWaitingMoves = true
            return true
        }
        return !waiting.isEmpty && waiting.contains(Shape(exactly: tablet))
    }

    /// Whether the limits let a tablet get replicas on the nodes at `places` now. Otherwise the
    /// tablet waits for its best nodes, and does not take worse ones.
    mutating func hasTurn(
        _ tablet: Placement.Tablet, to places: [Int], _ purpose: MoveLimits.Purpose = .ordinary
    ) -> Bool {
        var move = move(of: tablet, to: places)
        move.purpose = purpose
        if limits.allows(move) { return true }
        waiting.insert(Shape(exactly: tablet))
        hasWaitingMoves = true
        return false
    }
}
