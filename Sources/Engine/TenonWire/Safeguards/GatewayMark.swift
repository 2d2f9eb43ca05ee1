package import TenonCore

/// The signs by which commands and nodes recognise the gateway for etcd, in all its releases.
package enum GatewayMark {
    /// The row that names the active gateway. It is never deleted.
    package static let ownerKey: Bytes = [0xFF, 0x4F]

    /// Whether a gateway has sent a write. A restore copies the same rows without conditions.
    package static func isOn(_ operation: Operation) -> Bool {
        guard case .transaction(let transaction) = operation, !isPlanted(.gatewayUnrecognised)
        else { return false }
        return transaction.conditions.first?.key == ownerKey
    }
}

extension Directory.Keyspace {
    /// Whether a gateway would accept the keyspace.
    package var suitsGateway: Bool { splitAboveBytes == 0 && !id.isSystem }
}

extension KeyspaceSafeguards {
    /// The safeguard under which no gateway can work, with the command that ends it; nil for none.
    package var gatewayObstacle: String? {
        if !holds.isEmpty { return "a legal hold: see `tenon keyspace release`" }
        if defaultLifetime != nil { return "a default lifetime: see `tenon keyspace lifetime`" }
        return guardsRangeDeletions ? "guarded range deletions: see `tenon approval off`" : nil
    }
}
