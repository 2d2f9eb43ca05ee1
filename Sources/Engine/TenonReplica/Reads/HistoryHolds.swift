package import TenonCore
import TenonKV
import TenonPeerWire
import TenonRaft
import TenonWire

/// The versions at which unfinished scans read. The history floor stays at or below these versions
/// (Rule S4).
///
/// A scan reads all pages of a tablet at the version of the first page. Each page renews the scan's
/// *hold* on this version, and the last page ends the hold.
///
/// Any replica can serve the next page, and the tablet can have another leader by then. So replicas
/// tell each other their oldest hold.
package struct HistoryHolds {
    /// The duration of a hold. If a client does not request the next page within this time, its
    /// scan counts as abandoned.
    package static let patience = TimeSpan.seconds(600)
    /// The time between two messages about a hold that has not changed.
    private static let wordInterval = TimeSpan.seconds(60)
    /// The bound for the holds of this replica's clients, and for the holds that other nodes have
    /// passed on. Further scans share a hold, which keeps more history than they need.
    private static let countMax = 1_024

    /// The connections that have asked for a hold, and can release it.
    private struct Owners {
        private static let countMax = 16

        private var connections: [ConnectionID] = []
        /// Whether an owner is not in the list. The hold then ends only with its time.
        private var isIncomplete = false

        var isEmpty: Bool { connections.isEmpty && !isIncomplete }

        func adding(_ owner: ConnectionID?) -> Owners {
            var owners = removing(owner)
            if let owner, owners.connections.count < Owners.countMax {
                owners.connections.append(owner)
            } else {
                owners.isIncomplete = true
            }
            return owners
        }

        func removing(_ owner: ConnectionID?) -> Owners {
            var owners = self
            owners.connections.removeAll { $0 == owner }
            return owners
        }
    }

    private struct Hold {
        var version: Timestamp
        /// The number of scans that read at this version and continue with the same page token.
        var count: Int
        var until: Instant
        var owners = Owners()
    }

    /// The holds of this replica's clients. The key is the digest of the next page's token, or the
    /// version itself if a client has asked for the hold (``renew(_:for:now:)``).
    private var own: [UInt64: Hold] = [:]
    /// No own hold ends before this time.
    private var firstEnd = Instant.zero
    /// The key of the own hold with the oldest version; nil if it must be searched again.
    private var oldestKey: UInt64?
    /// The number of holds that these searches have visited.
    private(set) var visits = 0
    /// The oldest hold of each other replica, by its node.
    private var others: [NodeID: Hold] = [:]
    /// Holds that other nodes have passed on, because this replica was new, had restarted or was a
    /// candidate. The earlier holds of nodes that may have restarted are here, too. Each version
    /// has the time at which its hold ends.
    private var remembered: [Timestamp: Instant] = [:]
    /// The number of the newest configuration whose members were told of the holds.
    var knownToMembers = Generation.first
    /// The hold in the last message to the other replicas; zero if that message reported no hold.
    private var told = Timestamp.zero
    /// The time of the last message to the other replicas.
    private var toldAt = Instant.zero

    var isEmpty: Bool { own.isEmpty && others.isEmpty && remembered.isEmpty }

    /// Renews the hold of a scan that has received a page.
    ///
    /// - Parameters:
    ///   - version: the version at which the scan reads.
    ///   - token: the token of the served page; nil for the first page.
    ///   - next: the token of the next page in this tablet; nil after the last page.
    mutating func served(
        _ version: Timestamp, after token: Bytes?, next: Bytes?, to owner: ConnectionID? = nil,
        now: Instant
    ) {
        let oldest = oldestKey.flatMap { own[$0]?.version }
        if let token { release(HistoryHolds.key(of: token)) }
        removeExpired(now: now)
        guard let next, !isPlanted(.historyNotHeld) else { return }
        let key = HistoryHolds.key(of: next)
        guard own[key] != nil || own.count < HistoryHolds.countMax else {
            return share(version, now: now)
        }
        reached(.historyHeldForScan)
        noteHold(of: version, under: key)
        // The oldest scan has a new key after each page.
        if oldestKey == nil, version == oldest { oldestKey = key }
        own[key] = Hold(
            version: version, count: (own[key]?.count ?? 0) + 1,
            until: now + HistoryHolds.patience, owners: (own[key]?.owners ?? Owners()).adding(owner)
        )
    }

    /// Holds a version that a client will read later. An export holds its version this way on all
    /// tablets.
    mutating func renew(_ version: Timestamp, for owner: ConnectionID? = nil, now: Instant) {
        guard !isPlanted(.historyNotHeld) else { return }
        removeExpired(now: now)
        guard own[version.rawValue] != nil || own.count < HistoryHolds.countMax else {
            return share(version, now: now)
        }
        noteHold(of: version, under: version.rawValue)
        own[version.rawValue] = Hold(
            version: version, count: 1, until: now + HistoryHolds.patience,
            owners: (own[version.rawValue]?.owners ?? Owners()).adding(owner))
    }

    /// Holds a version beyond ``countMax``. The scans of each period of ``patience`` share a
    /// hold on their oldest version, which only its time ends. So at most two such holds exist.
    private mutating func share(_ version: Timestamp, now: Instant) {
        let key = UInt64(now.since(.zero).nanoseconds / HistoryHolds.patience.nanoseconds)
        let oldest = min(version, own[key]?.version ?? version)
        noteHold(of: oldest, under: key)
        own[key] = Hold(
            version: oldest, count: 1, until: now + HistoryHolds.patience,
            owners: Owners().adding(nil))
    }

    /// Ends the holds of `version` that only `owner` needs, including those of unfinished scans.
    mutating func release(_ version: Timestamp, for owner: ConnectionID) {
        own = own.compactMapValues { hold in
            var hold = hold
            if hold.version == version { hold.owners = hold.owners.removing(owner) }
            return hold.owners.isEmpty ? nil : hold
        }
    }

    private mutating func removeExpired(now: Instant) {
        guard firstEnd <= now else { return }
        own = own.filter { $0.value.until > now }
        // Tidy: a minimum does not depend on the order.
        firstEnd = own.values.map(\.until).min() ?? now
    }

    /// Keeps ``oldestKey`` right, before a hold is stored.
    private mutating func noteHold(of version: Timestamp, under key: UInt64) {
        guard let oldest = oldestKey.flatMap({ own[$0] }) else { return oldestKey = nil }
        if version < oldest.version { oldestKey = key }
    }

    private static func key(of token: Bytes) -> UInt64 {
        var digest = Digest()
        digest.combine(token)
        return digest.value
    }

    /// Ends the hold of a scan that has received its next page. If another replica served the
    /// previous page, that replica's hold stays until ``patience`` has passed.
    private mutating func release(_ key: UInt64) {
        guard let hold = own[key] else { return }
        precondition(hold.count > 0, "version \(hold.version) is held for \(hold.count) scans")
        own[key]?.count -= 1
        if hold.count == 1 { own[key] = nil }
    }

    /// Records the oldest hold of another node; zero if that node has no hold.
    mutating func heard(_ version: Timestamp, from node: NodeID, now: Instant) {
        others[node] =
            version == .zero
            ? nil : Hold(version: version, count: 1, until: now + HistoryHolds.patience)
    }

    /// Keeps the hold of a node that may have restarted. Otherwise, the node's next message would
    /// replace the hold, because a restarted node does not count its earlier holds as its own.
    mutating func keepHold(of node: NodeID, now: Instant) {
        guard let hold = others[node], hold.until > now else { return }
        heard(remembered: hold.version, for: hold.until.since(now), now: now)
    }

    /// Records a hold that another node has passed on. The hold lasts for another `span`.
    mutating func heard(remembered version: Timestamp, for span: TimeSpan, now: Instant) {
        remembered = remembered.filter { $0.value > now }
        let end = now + min(span, HistoryHolds.patience)
        remembered[version] = max(remembered[version] ?? end, end)
        guard remembered.count > HistoryHolds.countMax else { return }
        // The next older hold also covers the newest one, if it lasts as long.
        let newest = remembered.sorted { $0.key > $1.key }
        remembered[newest[0].key] = nil
        remembered[newest[1].key] = max(newest[0].value, newest[1].value)
    }

    /// Returns the oldest version that this replica knows to be held; nil if there is none.
    func oldest(now: Instant) -> Timestamp? {
        // Tidy: the oldest version is the same in every order.
        let versions =
            own.values.filter { $0.until > now }.map(\.version)
            + holdsOfOthers(now: now).map(\.version)
        return versions.min()
    }

    /// Returns the oldest version that this replica holds for its own clients; zero if there is
    /// none.
    func oldestOwn(now: Instant) -> Timestamp {
        var oldest: Timestamp?
        // Tidy: a minimum does not depend on the order.
        for hold in own.values where hold.until > now {
            oldest = min(oldest ?? hold.version, hold.version)
        }
        return oldest ?? .zero
    }

    /// Returns the holds of other replicas, each with its end. A hold that is passed on keeps its
    /// end. Otherwise, nodes could prolong a hold forever by telling each other.
    private func holdsOfOthers(now: Instant) -> [(version: Timestamp, until: Instant)] {
        var all = remembered
        for hold in others.values.sorted(by: { $0.version < $1.version }) {
            all[hold.version] = max(all[hold.version] ?? hold.until, hold.until)
        }
        return all.sorted { $0.key < $1.key }.filter { $0.value > now }
            .map { (version: $0.key, until: $0.value) }
    }

    /// Returns messages that tell all holds to another replica.
    func words(of tablet: TabletID, now: Instant) -> [NodeMessage] {
        let oldest = oldestOwn(now: now)
        let own = oldest == .zero ? [] : [NodeMessage.historyHold(tablet: tablet, version: oldest)]
        return own
            + holdsOfOthers(now: now).map {
                .historyRemembered(tablet: tablet, version: $0.version, lasts: $0.until.since(now))
            }
    }

    /// Returns the oldest own hold if a message to the other replicas is due; nil otherwise. Zero
    /// means that this replica has no hold any more.
    mutating func takeWord(now: Instant) -> Timestamp? {
        removeExpired(now: now)
        if oldestKey.flatMap({ own[$0] }) == nil {
            visits += own.count
            // Tidy: only the version of the hold has an effect.
            oldestKey = own.min { $0.value.version < $1.value.version }?.key
        }
        let oldest = oldestKey.flatMap { own[$0]?.version } ?? .zero
        let isRenewed = oldest != .zero && now.since(toldAt) >= HistoryHolds.wordInterval
        guard oldest != told || isRenewed else { return nil }
        told = oldest
        toldAt = now
        return oldest
    }
}
