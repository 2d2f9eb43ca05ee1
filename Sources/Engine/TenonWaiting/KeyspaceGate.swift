package import TenonCore
package import TenonWire

/// Keeps clients away from a keyspace that does not serve (Rule D2).
///
/// Each replica has a gate, which follows its node's copy of the directory.
package struct KeyspaceGate {
    /// Nil if the copy lacks the keyspace: it is deleted, or so new that a restore may own it.
    private let state: KeyspaceState?

    /// The gate of the cluster's own keyspaces.
    package static let open = KeyspaceGate(.serving)

    package init(_ state: KeyspaceState?) {
        self.state = isPlanted(.closedKeyspaceServes) ? .serving : state
    }

    /// The answer to an ordinary client; nil if the keyspace serves.
    package var refusal: Refusal? {
        switch state {
        case .serving: nil
        case .dropped: Refusal(.invalid, "the keyspace is dropped: see `tenon keyspace list`")
        case .restoring:
            Refusal(
                .unavailable,
                "the keyspace is being restored: wait, or continue an interrupted restore with "
                    + "`tenon restore --resume`", retryAfterMilliseconds: 500)
        case nil: Refusal(.staleDescriptor, "this node's directory does not list the keyspace")
        }
    }

    /// Returns the refusal of a request; nil if the request may pass.
    package func refusal(of request: Request, by caller: Caller) -> Refusal? {
        guard let refusal, request.body.isForData else { return nil }
        // A backup needs every change (Rule B1).
        if case .backup = request.body { return nil }
        let isRestore = request.header.trace.isRestore && caller.rights.duties.contains(.operator)
        return state == .restoring && isRestore ? nil : refusal
    }
}

extension RequestBody {
    /// Whether the request reads or writes keys.
    package var isForData: Bool {
        switch self {
        case .write, .get, .lifetime, .getMany, .scan, .cut, .watch, .backup: true
        case .describe, .status, .transferLeadership, .contentDigest, .compact, .direct,
            .injectFault,
            .clearFaults, .acceptClock, .accessReport, .activity, .keys, .security, .monitor:
            false
        }
    }
}

extension KeyspaceID {
    /// The tenant of backups, and of watches that are up to date (Rule Q1). It has no rate.
    package static let streams = KeyspaceID.directory
}
