package import TenonCore
package import TenonWire

/// The nodes that the client trusts, and its reaction if the nodes do not trust the client.
extension Dispatch {
    /// Notes the certificate of a link's node after the handshake.
    ///
    /// - Returns: the reason why the client sends nothing on this link; nil if the node is
    ///   accepted.
    package mutating func identified(
        _ link: Int, incarnation: Int, as credential: Credential, at now: Instant
    )
        -> String?
    {
        guard links[link].incarnation == incarnation else { return "the connection is closed" }
        links[link].credential = credential
        // The hello leaves only now.
        links[link].watch.asked(at: now)
        // The welcome tells whether the directory speaks about this node.
        let isOpen = routes.directory?.pairing?.isPaired == true && mayLeadToPartner(links[link])
        return isOpen && credential.holder.isNode ? nil : distrust(of: credential)
    }

    /// Returns the reason why a certificate belongs to no member; nil if the node is accepted.
    package func distrust(of credential: Credential) -> String? {
        guard case .node(let node) = credential.holder else {
            return "\(credential.holder) may not act as a node"
        }
        guard let directory = routes.directory, !routes.isOfFormerCluster else { return nil }
        if directory.revokedNodes.contains(where: { $0.covers(credential) }) {
            return "certificate \(credential.serial) of node \(node) was revoked"
        }
        // A node with a higher number may have joined after the client got its directory.
        let isRemoved = directory.node(node) == nil && node <= routes.highestNode
        return isRemoved ? "node \(node) is no member of the cluster" : nil
    }

    /// Closes the links to nodes that a new directory shows as removed or revoked.
    mutating func closeDistrustedLinks(at now: Instant) {
        for link in links.indices where links[link].isOfKnownNode {
            if let problem = links[link].credential.flatMap(distrust) {
                hangUp(link, problem, at: now)
            }
        }
    }

    /// Closes all connections, so that the next ones use the new certificates. Calls under way are
    /// repeated.
    package mutating func certificatesChanged(at now: Instant) {
        for link in links.indices {
            if links[link].state == .ready || links[link].isOpening {
                hangUp(link, "the client has new certificates", at: now)
            }
            links[link].isDenied = false
        }
    }

    /// Ends all calls as `denied` if every known node has refused the client. Waiting for the
    /// deadline would only hide the reason.
    mutating func failCallsIfAllDeny() {
        guard links.decisive.allSatisfy(\.isDenied), let reason = links.first?.problem else {
            return
        }
        for slot in 0..<pending.capacity where pending.isUsed(slot) {
            abandon(slot, .denied, reason)
        }
    }

    /// Returns the error for an unanswered request of a watch, if only nodes of another cluster
    /// answer. The watch would take a timeout for an outage, and wait for ever.
    ///
    /// Most addresses must agree, because a stranger can take over one address during an outage.
    func replacement(ending call: Call) -> CallError? {
        guard case .ask(.watch) = call.work, !self.links.contains(where: { $0.state == .ready })
        else { return nil }
        let links = links.decisive
        let refusals = links.count { $0.isDenied || $0.isOfOtherCluster }
        guard refusals > links.count / 2 else { return nil }
        if let foreign = links.first(where: \.isOfOtherCluster) {
            var error = CallError(
                .historyGone, .notApplied,
                "only another cluster answers (\(foreign.complaint)); if it replaces the watched "
                    + "cluster, read the keys again with a new client")
            error.isHistoryReplaced = true
            return error
        }
        // A cluster with another authority ends the connection before its goodbye.
        return links.first(where: \.isDenied).map { CallError(.denied, .notApplied, $0.complaint) }
    }
}

extension CallError {
    /// Returns the error for a keyspace that `directory` does not list.
    package static func noKeyspace(_ name: String, in directory: Directory?) -> CallError {
        guard directory?.isClipped != true else {
            return CallError(
                .denied, .notApplied,
                HiddenKeyspace.denial(of: name))
        }
        let names = (directory?.keyspaces ?? []).filter { !$0.id.isSystem }.prefix(10).map(\.name)
        return CallError(
            .invalid, .notApplied,
            "there is no keyspace \"\(name)\"; there is \(names.joined(separator: ", "))")
    }
}
