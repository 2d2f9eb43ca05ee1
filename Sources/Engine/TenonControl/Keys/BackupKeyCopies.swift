import TenonCore
import TenonWire

/// Follows which nodes have the same keys of backups on disk as this node (Rule K4).
///
///     node 1 ── have(digest) ─▶ node 2
///     node 1 ◀────────── keys ── node 2, if its own digest differs
struct BackupKeyCopies {
    private static let repeatInterval = TimeSpan.seconds(1)

    /// The digest of the keys on this node's disk. It does not depend on their material.
    private(set) var digest: UInt64 = 0
    /// The keys that no export has.
    private var unexported: [KeyRecord] = []
    /// The keys of the last export that has begun on this node, and the generation of its order.
    private var offer: (order: UInt64, ids: Set<KeyID>)?
    private var peers: [NodeID: UInt64] = [:]
    private var nextAnnouncement = Instant.zero

    init(_ found: [KeyRecord]) { saved(found) }

    mutating func saved(_ records: [KeyRecord]) {
        var sum = Digest()
        for key in records {
            sum.combine(UInt64(key.id.rawValue))
            sum.combine(UInt64((key.isExported ? 1 : 0) + (key.hasMaterial ? 2 : 0)))
        }
        if exchange(&digest, with: sum.value) != sum.value { nextAnnouncement = .zero }
        unexported = records.filter { $0.hasMaterial && !$0.isExported }
    }

    /// Returns the warning about keys that only the cluster has; nil if there are none (Rule B3).
    func warning(in directory: Directory) -> String? {
        guard !unexported.isEmpty else { return nil }
        let danger =
            "keys: a key of backups is not exported, so these backups would be lost with the "
            + "cluster: "
        guard directory.custody.recipient != nil else {
            return danger + "run `tenon key recovery create`, or `tenon key export`"
        }
        let places = directory.custody.recoverablePlaces.reversed()
        let isWrapped =
            unexported.allSatisfy { key in places.contains { $0.hasWrapped(key) } }
            && directory.backups.allSatisfy { backup in places.contains { $0.agent == backup.agent }
            }
        return isWrapped
            ? nil
            : danger + "let each agent run a round with this release, or run `tenon key export`"
    }

    mutating func noteOffer(of records: [KeyRecord], for order: EncryptionPlan.Deed) {
        offer = (order.generation, Set(records.map(\.id)))
    }

    /// Returns the keys that this node has sent for an order to export; nil if it has sent none.
    func offer(for order: EncryptionPlan.Deed) -> Set<KeyID>? {
        offer?.order == order.generation ? offer?.ids : nil
    }

    mutating func note(_ digest: UInt64, of node: NodeID) { peers[node] = digest }

    func isEqual(on node: NodeID) -> Bool { peers[node] == digest }

    /// Whether the node should send its digest. Returning true starts the interval anew.
    mutating func beginAnnouncement(now: Instant) -> Bool {
        guard now >= nextAnnouncement else { return false }
        nextAnnouncement = now + Self.repeatInterval
        return true
    }
}
