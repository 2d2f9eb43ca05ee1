/// The state of a keyspace. Only a serving keyspace answers clients (Rule D2).
package enum KeyspaceState: String, Sendable {
    case serving
    /// A restore has begun, and has not ended.
    case restoring = "being restored"
    case dropped = "being dropped"
}

extension Directory.Keyspace {
    package var state: KeyspaceState {
        isDropped ? .dropped : options[number: .restoring] == 1 ? .restoring : .serving
    }
}

extension KeyspaceOptions.Tag {
    /// The field that is 1 in the state ``KeyspaceState/restoring``.
    package static let restoring = Self(5)
}

extension KeyspaceOptions {
    /// Makes an order begin or end the state ``KeyspaceState/restoring``.
    package mutating func setRestoring(_ isRestoring: Bool) {
        self[number: .restoring] = isRestoring ? 1 : 0
    }
}
