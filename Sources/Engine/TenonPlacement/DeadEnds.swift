import TenonCore

/// The voters of a tablet, as far as the judge can tell tablets apart.
struct Shape: Hashable {
    private let policy: Placement.Policy
    private let replicas: Int
    private let rule: AcknowledgementRule
    private let voters: [Int]
    private let leaving: Int?

    /// - Parameter name: returns the number that stands for a node.
    init(_ tablet: Placement.Tablet, leaving: NodeID? = nil, name: (NodeID) -> Int) {
        (policy, replicas, rule) = (tablet.policy, tablet.replicas, tablet.acknowledgement.rule)
        (voters, self.leaving) = (tablet.voters.map { name($0.node) }.sorted(), leaving.map(name))
    }

    /// Creates a shape that only tablets with the same nodes and the same leader share.
    init(exactly tablet: Placement.Tablet) {
        self.init(tablet, leaving: tablet.leader) { Int($0.rawValue) }
    }
}

/// Numbers the nodes, so that those in the same named places and in the same state are equal.
struct NodeKinds {
    private var kinds: [NodeID: Int] = [:]
    /// The number of different kinds.
    private(set) var count = 0

    init(_ nodes: [Placement.Node]) {
        var numbers: [[String]: Int] = [:]
        for node in nodes {
            let flags = [
                node.keepsReplicas, node.isAlive, node.isDrained, node.yieldsMajority,
                node.isWitness, node.health.isFull, node.health.isSick, node.health.hasLowSpace,
            ]
            let traits =
                ["city", "dc", "host"].map { node.locality.name(at: $0) ?? "" }
                + [String(flags.map { $0 ? "1" : "0" })]
            let kind = numbers[traits] ?? numbers.count
            (numbers[traits], kinds[node.id]) = (kind, kind)
        }
        count = numbers.count
    }

    /// Returns the kind of a node; -1 for an unknown node.
    func of(_ node: NodeID) -> Int { kinds[node] ?? -1 }
}

/// The searches of a phase that have failed.
///
/// Thousands of tablets can have voters for which no node fits. A search that has failed for lack
/// of space is repeated only for other nodes, or for a smaller tablet.
struct DeadEnds {
    private let kinds: NodeKinds
    private var withoutNode: Set<Shape> = []
    private var withoutSpace: [Shape: (bytes: Int, cause: Refused)] = [:]

    init(_ kinds: NodeKinds) { self.kinds = kinds }

    /// Returns the result of `search`, or the failure of an equal search.
    mutating func search<Found>(
        for tablet: Placement.Tablet, leaving: NodeID? = nil, _ search: () throws(Refused) -> Found
    ) throws(Refused) -> Found {
        // The directory needs no space, and has rules of its own.
        guard tablet.id != .directory else { return try search() }
        let similar = Shape(tablet, leaving: leaving, name: kinds.of)
        guard !withoutNode.contains(similar) else { throw .noNode }
        let exact = Shape(tablet, leaving: leaving) { Int($0.rawValue) }
        let bytes = tablet.bytes ?? .max
        if let known = withoutSpace[exact], known.bytes <= bytes { throw known.cause }
        do {
            return try search()
        } catch {
            if error == .noNode {
                withoutNode.insert(similar)
            } else {
                withoutSpace[exact] = (bytes, error)
            }
            throw error
        }
    }
}
