package import TenonCore

extension Placement {
    /// The reason why a tablet does not get the voters that it needs (Rule R7).
    package struct Obstacle: Hashable, Sendable {
        /// The kind of an obstacle.
        package enum Cause: Hashable, Sendable {
            /// No working node can take a voter without lowering what the tablet survives.
            case noNode
            /// The nodes that fit lack the space.
            case noSpace
            /// Too few voters answer to commit a change of members.
            case noQuorum
            /// A change has begun, but does not advance.
            case noProgress
        }

        package let tablet: TabletID
        package let cause: Cause
        /// The node whose voter cannot leave or arrive; 0 if there is no single such node.
        package let node: NodeID
    }
}

/// The failure of a search for new voters.
enum Refused: Error, Comparable {
    /// No node fits.
    case noNode
    /// A node fits, but lacks the space.
    case noSpace
    /// A node fits as soon as the copies that are under way have arrived.
    case busy

    init(_ objection: PlacementJudge.Objection) {
        self =
            switch objection {
            case .noSpace: .noSpace
            case .busy: .busy
            default: .noNode
            }
    }
}
