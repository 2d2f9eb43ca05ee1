import TenonCore
import TenonOperations
import TenonWire

/// The warnings of `tenon status`, as findings of the claims that they contradict.
extension StateEvidence {
    /// Returns the claim that a warning contradicts.
    private static func subject(of kind: NodeWarning.Kind) -> String {
        switch kind {
        case .backupKey, .plainBackups: "backups"
        case .masterKey, .certificate, .coreDumps: "encryption"
        case .acknowledgement: "survival"
        case .duties: "duties"
        case .auditLog: "audit"
        default: "layout"
        }
    }

    /// Returns the claim with the warnings about its subject.
    func addingWarnings(to claim: Claim) -> Claim {
        // The access rules give the same finding with more detail.
        if claim.id == "duties", !claim.evidence.isEmpty { return claim }
        let found = status.nodes.compactMap(\.status).flatMap { warnings(of: $0, for: claim.id) }
        var claim = claim
        claim.findings += Set(found).sorted()
        return claim
    }

    private func warnings(of node: NodeStatus, for claim: String) -> [String] {
        var found = node.problems.filter { Self.subject(of: $0.kind) == claim }.map(\.text)
        if claim == "verify", let replica = node.tablets.first(where: { $0.health != "whole" }) {
            found.append("\(node.name), tablet \(replica.tablet): \(replica.health)")
        }
        guard claim == "layout" else { return found }
        if node.clock.state != "agreed" { found.append("\(node.name): clock \(node.clock.state)") }
        for peer in node.peers where !peer.isConnected {
            guard let other = status.nodes.first(where: { $0.node.id == peer.node })?.status
            else { continue }
            found.append("\(node.name) has no link to \(other.name).")
        }
        return found
    }
}
