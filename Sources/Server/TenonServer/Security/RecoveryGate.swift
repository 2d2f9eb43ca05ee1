import TenonAudit
import TenonCore
import TenonDataDirectory
import TenonNode
import TenonNodeLoop
import TenonNodeSettings
import TenonRequestGate
import TenonSecurity
import TenonWire

/// Keeps a node from starting after a recovery that two persons have not approved (Rule H2),
/// or with a misspelled hold.
enum RecoveryGate {
    /// Checks the approvals in the data folder, records them, and deletes their file. Blocks.
    static func pass(_ node: Node, in dataDirectory: String, _ own: Credentials?, at time: WallTime)
        throws
    {
        for name in node.configuration.assumedHolds
        where node.cluster.directory.keyspace(named: name) == nil {
            throw ServerError("--assume-hold: this node knows no keyspace \(name)", isFinal: true)
        }
        let file = RecoveryConsent.file(in: dataDirectory)
        guard file.exists else { return }
        do {
            let consent = try RecoveryConsent(decoding: file.read())
            // In another epoch, the recovery was refused before it changed the folder.
            if consent.newEpoch == node.identity.epoch {
                let rules: AccessRules =
                    node.accessRules.version > .zero
                    ? node.accessRules : .standIn(from: node.cluster.directory)
                let persons = try consent.persons(by: rules) {
                    guard let own else { throw SecurityError("start the node without --insecure") }
                    return own
                }
                node.record(
                    AuditEvent(
                        "recover", by: "\(Holder.node(node.id))", at: time,
                        detail: "approved by \(persons.joined(separator: ", "))"))
            }
        } catch {
            throw ServerError(
                "the recovery is not approved (\(error)): repeat `tenon recover apply`",
                isFinal: true)
        }
        try file.remove()
    }
}
