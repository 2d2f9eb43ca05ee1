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

/// The searches of a phase that have failed.
///
/// Thousands of tablets can share the voters for which no node fits. A search is repeated only for
/// a smaller tablet.
struct DeadEnds {
    private struct Shape: Hashable {
        var policy: Placement.Policy
        var replicas: Int
        var voters: [NodeID]
        var leaving: NodeID?
    }

    private var failures: [Shape: (bytes: Int, cause: Refused)] = [:]

    /// Returns the result of `search`, or the failure of an equal search.
    mutating func search<Found>(
        for tablet: Placement.Tablet, leaving: NodeID? = nil, _ search: () throws(Refused) -> Found
    ) throws(Refused) -> Found {
        func shape() -> Shape {
            Shape(
                policy: tablet.policy, replicas: tablet.replicas,
                voters: tablet.voters.map(\.node).sorted(), leaving: leaving)
        }
        let bytes = tablet.id == .directory ? -1 : tablet.bytes ?? .max
        if !failures.isEmpty, let known = failures[shape()], known.bytes <= bytes {
            throw known.cause
        }
        do {
            return try search()
        } catch {
            // The directory needs no space, and an unknown size says nothing about other tablets.
            if bytes >= 0 { failures[shape()] = (bytes, error) }
            throw error
        }
    }
}
