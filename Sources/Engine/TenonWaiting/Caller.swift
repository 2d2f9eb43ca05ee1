package import TenonCore
package import TenonWire

/// The principal behind a client connection, with its rights by the node's current rules.
package final class Caller {
    package let credential: Credential
    package private(set) var principal = Principal()
    /// Whether the principal may use all keys. Each request asks, and must not copy the rights.
    package private(set) var mayUseAllData = false
    /// Whether the audit log has recorded that this connection reads it.
    package var hasReadAudit = false
    /// The version of the rules from which ``principal`` was computed.
    private var rulesVersion: Timestamp?

    package init(_ credential: Credential) { self.credential = credential }

    package var rights: Rights { principal.rights }

    /// The node that acts in its own name; nil for a client. A node that presents a token is a
    /// gateway, and has the rights of the token instead of its own.
    package var node: NodeID? {
        if case .node(let node) = credential.holder, credential.token == nil { node } else { nil }
    }

    /// The sender, as the audit log and the observations name it. A node's HTTP address records the
    /// address of its own client in the event `login`.
    package var source: RequestSource {
        let isThroughHTTP = credential.holder.isNode && node == nil
        return RequestSource(
            principal: principal.name,
            address: isThroughHTTP ? "HTTP at \(credential.holder)" : credential.address)
    }

    /// Whether the rights depend on an end date.
    package var needsTime: Bool { rulesVersion == nil || principal.validUntil < .never }

    /// Whether ``refresh(by:at:)`` would change nothing. - Complexity: O(1).
    package func isCurrent(rulesVersion: Timestamp, at time: WallTime) -> Bool {
        self.rulesVersion == rulesVersion && time < principal.validUntil
    }

    /// Computes the principal and its rights.
    package func refresh(by rules: AccessRules, at time: WallTime) {
        principal = Principal(credential, by: rules, at: time)
        mayUseAllData = principal.rights.allowsAllData
        rulesVersion = rules.version
    }

    /// Whether the principal may read all data of a range.
    package func mayScan(_ bounds: KeyInterval, in keyspace: KeyspaceID) -> Bool {
        guard keyspace != .audit else { return rights.duties.contains(.auditor) }
        return rights.allows(.scan, from: bounds.lower, to: bounds.upper, in: keyspace)
    }
}
