import TenonCore
import TenonWire

/// The orders that give a cluster the access rules of a backup. Each order can be repeated.
///
/// After every prefix of the orders, no grant applies to a revoked certificate.
struct AccessPlan {
    /// The shortest remaining time of a grant that is restored.
    private static let grantTimeMin = TimeSpan.seconds(60)
    /// The size of rules above which names without a grant are revoked after the grants, in bytes.
    /// Only revocations may fill the end of ``AccessRules/bytesMax``.
    private static let largeBytes = AccessRules.bytesMax / 4 * 3

    /// The revocations of certificates, which come before all data and all rights.
    private(set) var revocations: [AccessOrder] = []
    /// The other orders, which need the keyspaces. The sender gives up its own rights last.
    private(set) var rights: [AccessOrder] = []
    /// Hints for the operator, each with its remedy.
    private(set) var notes: [String] = []

    /// - Parameter keyspaces: the restored keyspaces, with their numbers in the backup.
    init(_ wanted: AccessRules, of keyspaces: [Directory.Keyspace], in cluster: ClusterModel) {
        let isLarge = wanted.encoded().count > AccessPlan.largeBytes
        let entitled = Set(
            (wanted.grants + cluster.rules.grants).map { Holder.client($0.principal) })
        let all = wanted.revocations.compactMap { adapt($0, to: cluster) }
        func waits(_ revocation: Revocation) -> Bool {
            isLarge && !entitled.contains(revocation.holder)
        }
        revocations = all.filter { !waits($0) }.map(AccessOrder.revokeCertificates)
        let names = Dictionary(keyspaces.map { ($0.id, $0.name) }) { first, _ in first }
        let soon = cluster.time.later(by: AccessPlan.grantTimeMin)
        let grants = wanted.grants.filter { $0.until > soon }.sorted { $0.until > $1.until }
        let surplus = cluster.rules.grants.filter { old in
            !grants.contains { $0.principal == old.principal && $0.role == old.role }
        }
        let sender = cluster.sender?.name
        func revoke(ofSender: Bool, security: Bool) -> [AccessOrder] {
            surplus.filter {
                ($0.principal == sender, $0.role == Duty.security.rawValue) == (ofSender, security)
            }
            .map { .revoke(principal: $0.principal, role: $0.role) }
        }
        rights = revoke(ofSender: false, security: false)
        rights += wanted.audited.compactMap { setting in
            names[setting.keyspace].map { .setAudit(keyspace: $0, setting.mode) }
        }
        rights += wanted.roles.map { role in
            let kept = role.rules.filter { $0.keyspace.map { names[$0] != nil } ?? true }
            let exists = cluster.rules.role(named: role.name) != nil
            return .defineRole(AccessRole(name: role.name, rules: kept), isReplacing: exists)
        }
        rights += grants.map(AccessOrder.grant) + wanted.tokens.map(AccessOrder.addToken)
        rights += all.filter(waits).map(AccessOrder.revokeCertificates)
        // Some principal must have the role security at all times.
        rights += revoke(ofSender: false, security: true)
        rights += revoke(ofSender: true, security: false) + revoke(ofSender: true, security: true)
        if let sender { noteHandOver(from: sender, to: grants) }
    }

    /// Tells a sender who loses the role security how to go on. In a cluster with a new CA, no
    /// other principal has a certificate yet.
    private mutating func noteHandOver(from sender: String, to grants: [Grant]) {
        let officers = grants.filter { $0.role == Duty.security.rawValue }.map(\.principal)
        guard let officer = officers.first, !officers.contains(sender) else { return }
        let kept = grants.filter { $0.principal == sender }.map(\.role)
        let roles = kept.isEmpty ? "no role" : "only " + kept.joined(separator: ", ")
        notes.append(
            "the restored access rules give \(sender) \(roles), and \(officer) the role security. "
                + "If the CA is new, run `tenon cert client \(officer)`, and the same for each "
                + "principal that `tenon access list` then shows with this certificate")
    }

    /// Returns the revocation for the new cluster; nil if it would lock out a node.
    private mutating func adapt(_ revocation: Revocation, to cluster: ClusterModel) -> Revocation? {
        var revocation = revocation
        if case .node(let id) = revocation.holder {
            if let node = cluster.directory.node(id) {
                notes.append(
                    "old certificates of \(node.name) are valid: run `tenon cert renew \(node.name)`"
                )
                return nil
            }
            if let invited = cluster.rules.invitations.first(where: { $0.node == id }) {
                notes.append(
                    "if \(invited.name) cannot join, repeat `tenon node invite \(invited.name)`")
            }
            // A replaced invitation is revoked through its end, up to a day ahead. Its certificate
            // exists already, and this cluster will give the same number to a new node.
            revocation.issuedThrough = min(revocation.issuedThrough, cluster.time)
        }
        return revocation
    }
}
