package import TenonCore
import TenonKV
package import TenonPeerWire
import TenonRaft
import TenonWire

extension TabletCommand {
    /// The news about the versions that scans on other nodes hold (Rule S4).
    package enum Holds {
        /// Records the oldest hold of another node; zero if that node has no hold.
        case note(Timestamp, of: NodeID, now: Instant)
        /// Records a hold that another node has passed on, and that lasts for another span.
        case remember(Timestamp, for: TimeSpan, now: Instant)
        /// Keeps the hold of a peer that has connected again, and so may have restarted.
        case keep(of: NodeID, now: Instant)
        /// Succeeds once for each new configuration whose members must learn of the holds.
        case beginTelling
    }
}

extension Tablet {
    /// Holds the version of a scan that has received a page, so that the next page shows the same
    /// version. With a limit of 0, the client only asks for the hold or for its end.
    func noteServed(
        _ scan: ScanRequest, at scanned: Timestamp, next token: Bytes?, to owner: ConnectionID,
        into output: inout TabletOutput
    ) {
        if !scan.holdsHistory {
            guard scan.limit == 0 else { return }
            history.holds.release(scanned, for: owner)
        } else if scan.limit == 0 {
            history.holds.renew(scanned, for: owner, now: times.lastTurn)
        } else {
            guard scan.page != nil || token != nil else { return }
            let next = token.flatMap { Tablet.leadsOut($0) ? nil : $0 }
            history.holds.served(
                scanned, after: scan.page, next: next, to: owner, now: times.lastTurn)
        }
        tellHold(into: &output)
    }

    /// Holds the version of a scan that begins in another tablet, until it asks for `page`.
    func holdHistory(
        at version: Timestamp, until page: Bytes?, insteadOf earlier: Bytes?,
        for owner: ConnectionID, into output: inout TabletOutput
    ) {
        history.holds.served(version, after: earlier, next: page, to: owner, now: times.lastTurn)
        tellHold(into: &output)
    }

    /// Holds the version of a scan that has begun in the source of a merge.
    func holdHistory(at version: Timestamp, into output: inout TabletOutput) {
        history.holds.renew(version, now: times.lastTurn)
        tellHold(into: &output)
    }

    private func tellHold(into output: inout TabletOutput) {
        guard let version = history.holds.takeWord(now: times.lastTurn) else { return }
        for member in raft.membership.members.withData where member.replica != replica {
            output.nodeMessages.append((member.node, .historyHold(tablet: id, version: version)))
        }
    }

    /// Whether the next page belongs to another tablet. The token then has no version, because that
    /// tablet chooses its own.
    private static func leadsOut(_ token: Bytes) -> Bool {
        do throws(DecodingError) {
            return try PageToken(token).version == nil
        } catch {
            preconditionFailure("a page token of this node cannot be read: \(error)")
        }
    }

    // MARK: Other nodes

    func perform(holds step: TabletCommand.Holds) -> Bool {
        switch step {
        case .note(let version, let node, let now):
            history.holds.heard(version, from: node, now: now)
        case .remember(let version, let span, let now):
            history.holds.heard(remembered: version, for: span, now: now)
        case .keep(let node, let now): if hasHolds { history.holds.keepHold(of: node, now: now) }
        case .beginTelling: return beginTellingHolds()
        }
        return true
    }

    /// Whether this replica knows of any hold.
    var hasHolds: Bool { !history.holds.isEmpty }

    /// Takes what reads need from the tablet that was split: the holds of its scans, which continue
    /// here, and the partners of its commits.
    func inheritReadState(of parent: Tablet) {
        history.holds = parent.history.holds
        guard machine.appliedIndex == record.birth.index,
            parent.appliedIndex.next >= record.birth.index
        else { return }
        transactions.partners = parent.transactions.partners
    }

    /// Whether the members must learn of the holds, because the configuration is new. Returns true
    /// once for each configuration.
    private func beginTellingHolds() -> Bool {
        let number = raft.membershipNumber
        guard history.holds.knownToMembers != number else { return false }
        history.holds.knownToMembers = number
        return hasHolds
    }
}

/// The holds that the node tells to other nodes.
extension TabletStatus {
    /// Returns the messages that tell all holds to `node`; none unless it has a replica with data.
    ///
    /// - Parameter now: nil for the time of the replica's last visit.
    package func holds(for node: NodeID, now: Instant?) -> [NodeMessage] {
        guard tablet.hasHolds,
            tablet.raft.membership.members.withData.contains(where: { $0.node == node })
        else { return [] }
        return tablet.history.holds.words(of: tablet.id, now: now ?? tablet.times.lastTurn)
    }
}
