/// The extent of a loss, the smallest first. A keyspace names the largest loss that it must
/// survive.
package enum FailureLevel: UInt8, CaseIterable, Comparable, Sendable {
    /// A node, together with all other nodes of its host (Rule G4).
    case node = 0
    /// A datacenter.
    case dc = 1
    case city = 2

    package var name: String {
        switch self {
        case .node: "node"
        case .dc: "dc"
        case .city: "city"
        }
    }

    /// Creates the level with this name; nil if the name is unknown.
    package init?(named name: String) {
        guard let level = FailureLevel.allCases.first(where: { $0.name == name }) else {
            return nil
        }
        self = level
    }

    package static func < (one: FailureLevel, other: FailureLevel) -> Bool {
        one.rawValue < other.rawValue
    }
}
