import TenonCore
import TenonWire

/// The keyspaces in which clients from before logic version 5 read across borders (Rule M8).
///
/// After a merge, such a client would read the merged tablet from its start again. This request
/// looks like a new scan, so no node can correct it. The borders therefore stay while the client
/// is connected, and for ``patience`` afterwards, because page tokens outlive connections.
struct OldReaders {
    /// The time for which a ban outlasts the last connection.
    static let patience = HistoryHolds.patience
    /// The time between two renewals of this node's bans.
    private static let renewalInterval = TimeSpan.seconds(5)
    /// The bound for the keyspaces that other nodes name.
    private static let countMax = 65_536

    private var connections: [KeyspaceID: Set<ConnectionID>] = [:]
    private var bannedUntil: [KeyspaceID: Instant] = [:]
    private var nextRenewal = Instant.zero

    /// Whether a request can leave an old client with a position that depends on `bounds`.
    static func relies(_ body: RequestBody, on bounds: KeyInterval) -> Bool {
        // The scans of transactions waive the history, and always send their position.
        guard case .scan(let scan) = body, scan.limit > 0, scan.holdsHistory else { return false }
        return scan.isReversed
            ? !scan.from.isEmpty && scan.from == bounds.lower
            : scan.to != nil && scan.to == bounds.upper
    }

    /// Whether the tablets of a keyspace must keep their borders.
    func bansMerges(in keyspace: KeyspaceID, now: Instant) -> Bool {
        now < bannedUntil[keyspace] ?? .zero && !isPlanted(.oldReadersIgnored)
    }

    /// Records a client of this node that relies on a border.
    mutating func note(_ connection: ConnectionID, in keyspace: KeyspaceID, now: Instant) {
        if connections[keyspace] == nil { nextRenewal = now }
        connections[keyspace, default: []].insert(connection)
        bannedUntil[keyspace] = now + OldReaders.patience
    }

    /// Records the ban of another node.
    mutating func heard(_ ban: MergeBan, now: Instant) {
        let known = bannedUntil[ban.keyspace]
        guard known != nil || bannedUntil.count < OldReaders.countMax else { return }
        bannedUntil[ban.keyspace] = max(known ?? now, now + min(ban.lasts, OldReaders.patience))
    }

    /// Returns all bans with their remaining times, for a node that may have restarted.
    func bans(now: Instant) -> [MergeBan] {
        bannedUntil.sorted { $0.key < $1.key }.filter { $0.value > now }
            .map { MergeBan(keyspace: $0.key, lasts: $0.value.since(now)) }
    }

    /// Renews the bans for this node's clients if that is due. Returns them for the other nodes.
    mutating func renew(now: Instant, isOpen: (ConnectionID) -> Bool) -> [MergeBan] {
        guard !bannedUntil.isEmpty, now >= nextRenewal else { return [] }
        nextRenewal = now + OldReaders.renewalInterval
        let own = connections.keys.sorted()
        for keyspace in own { bannedUntil[keyspace] = now + OldReaders.patience }
        bannedUntil = bannedUntil.filter { $0.value > now }
        connections = connections.mapValues { $0.filter(isOpen) }.filter { !$0.value.isEmpty }
        return own.map { MergeBan(keyspace: $0, lasts: OldReaders.patience) }
    }
}
