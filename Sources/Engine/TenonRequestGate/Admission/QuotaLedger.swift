import TenonCore
import TenonPeerWire
package import TenonWire

/// The quotas of all keyspaces, and their use in the whole cluster (Rules Q2 and Q3).
///
/// Sizes count by tablet, and not by node, so a new leader replaces the figure of the old one.
package struct QuotaLedger {
    private struct Account {
        let name: String
        let quota: KeyspaceQuota
        var rate: RateShare?
        var bytes: UInt64 = 0

        var isFull: Bool { bytes >= quota.bytesMax ?? .max }
    }

    /// The size of a tablet whose keyspace has a limit of bytes.
    private struct Entry {
        let keyspace: KeyspaceID
        let generation: Generation
        var bytes: UInt64 = 0
        /// The time of the next report, even if the size is the same.
        var reportAt = Instant.zero
    }

    /// Time between two reports of a node.
    private static let interval = TimeSpan.milliseconds(200)
    /// Time after which a leader repeats a size, for nodes that have missed it.
    private static let repetition = TimeSpan.seconds(2)
    /// Time between two flushes of the tablets of a full keyspace.
    private static let flushInterval = TimeSpan.seconds(5)
    /// The tablets that a round measures.
    private static let tabletsPerRound = 512
    /// The bound for the size of a tablet, so that no sum overflows.
    private static let tabletBytesMax: UInt64 = 1 << 46
    /// The bound for the warnings about full keyspaces, because a status has only 16 warnings.
    private static let warningsMax = 8

    private var accounts: [KeyspaceID: Account] = [:]
    private var entries: [TabletID: Entry] = [:]
    /// The keyspaces with a rate, and those with a limit of bytes, in the directory's order.
    private var rated: [KeyspaceID] = []
    private var limited: [KeyspaceID] = []
    /// The tablets with an entry.
    private var sized: [TabletID] = []
    private var nextSized = 0
    private var reportedAt = Instant.zero
    private var nextFlushes = Instant.zero

    /// Whether any keyspace has a limit of bytes.
    var limitsBytes: Bool { !sized.isEmpty }

    /// Takes up a new copy of the directory. - Complexity: O(keyspaces + their limited tablets).
    mutating func adopt(_ directory: Directory) {
        adoptAccounts(of: directory)
        let oldEntries = exchange(&entries, with: [:])
        sized = []
        for keyspace in limited {
            accounts[keyspace]?.bytes = 0
            for tablet in directory.tablets(of: keyspace) {
                sized.append(tablet.id)
                enter(tablet, after: oldEntries[tablet.id])
            }
        }
    }

    /// Takes up a directory that differs from the last one only in keyspaces, and in these tablets.
    /// Visits other tablets only if a keyspace gets or loses its limit of bytes.
    mutating func follow(changed: [TabletDescriptor], removed: [TabletID], in directory: Directory)
    {
        let before = limited
        adoptAccounts(of: directory)
        guard limited == before else { return adopt(directory) }
        let gone = Set(removed.filter { removeEntry(of: $0) != nil })
        if !gone.isEmpty { sized.removeAll(where: gone.contains) }
        for tablet in changed where accounts[tablet.keyspace]?.quota.bytesMax != nil {
            let old = removeEntry(of: tablet.id)
            if old == nil { sized.append(tablet.id) }
            enter(tablet, after: old)
        }
    }

    private mutating func adoptAccounts(of directory: Directory) {
        let oldAccounts = exchange(&accounts, with: [:])
        rated = []
        limited = []
        for keyspace in directory.keyspaces where keyspace.quota.hasLimit {
            let quota = keyspace.quota
            let old = oldAccounts[keyspace.id]
            let kept = old?.quota.rateMax == quota.rateMax ? old?.rate : nil
            let rate = kept ?? quota.rateMax.map { RateShare(requestsPerSecond: $0) }
            let bytes = quota.bytesMax == nil ? 0 : old?.bytes ?? 0
            accounts[keyspace.id] = Account(
                name: keyspace.name, quota: quota, rate: rate, bytes: bytes)
            if rate != nil { rated.append(keyspace.id) }
            if quota.bytesMax != nil { limited.append(keyspace.id) }
        }
    }

    private mutating func enter(_ tablet: TabletDescriptor, after old: Entry?) {
        var entry = Entry(keyspace: tablet.keyspace, generation: tablet.generation)
        // After a split or a merge, the old size would count some keys twice.
        if let old, old.generation == entry.generation, old.keyspace == entry.keyspace {
            entry = old
        }
        entries[tablet.id] = entry
        accounts[tablet.keyspace]?.bytes += entry.bytes
    }

    private mutating func removeEntry(of tablet: TabletID) -> Entry? {
        guard let old = entries.removeValue(forKey: tablet) else { return nil }
        accounts[old.keyspace]?.bytes -= old.bytes
        return old
    }

    /// Returns this node's time between two requests of a keyspace; nil without a rate.
    func interval(of keyspace: KeyspaceID) -> TimeSpan? { accounts[keyspace]?.rate?.interval }

    /// Returns the live data of a keyspace with a limit of bytes.
    func bytes(of keyspace: KeyspaceID) -> UInt64 { accounts[keyspace]?.bytes ?? 0 }

    /// Returns the refusal for writes that add data; nil unless the keyspace is full.
    func refusal(in keyspace: KeyspaceID) -> Refusal? {
        guard let account = accounts[keyspace], let bound = account.quota.bytesMax,
            account.isFull
        else { return nil }
        return Refusal(
            .quotaExceeded,
            "keyspace \(account.name) has \(account.bytes) B, and its quota is \(bound) B: delete "
                + "data, or raise --max-bytes with `tenon keyspace alter`")
    }

    /// Returns warnings about the first keyspaces that are full.
    package func warnings(in directory: Directory) -> [NodeWarning] {
        let full = directory.keyspaces.filter { accounts[$0.id]?.isFull == true }
        return full.prefix(Self.warningsMax).map {
            NodeWarning(.quota, "keyspace \($0.name) has reached its --max-bytes", keyspace: $0.id)
        }
    }

    /// Whether a keyspace has not used up the reserve beyond its quota.
    func hasReserve(in keyspace: KeyspaceID) -> Bool {
        guard let account = accounts[keyspace], let bound = account.quota.bytesMax, account.isFull
        else { return true }
        return account.bytes - bound < QuotaReserve.bytes(beyond: bound)
    }

    /// Returns the tablets of full keyspaces, if their flush is due. A small memtable has no
    /// samples, so its deleted data would count for good.
    mutating func takeTabletsToFlush(now: Instant) -> [TabletID] {
        guard now >= nextFlushes else { return [] }
        nextFlushes = now + Self.flushInterval
        return sized.filter { entries[$0].flatMap { accounts[$0.keyspace] }?.isFull == true }
    }

    // MARK: Reports

    /// Notes the report of another node.
    mutating func note(_ use: QuotaUse, of node: NodeID, now: Instant) {
        for demand in use.demands {
            accounts[demand.keyspace]?.rate?.note(demand.rate, of: node, now: now)
        }
        guard !isPlanted(.remoteSizesIgnored) else { return }
        for size in use.sizes { note(size) }
    }

    private mutating func note(_ size: QuotaUse.Size) {
        guard let old = entries[size.tablet], old.generation == size.generation else { return }
        let bytes = min(size.bytes, Self.tabletBytesMax)
        entries[size.tablet]?.bytes = bytes
        accounts[old.keyspace]?.bytes += bytes
        accounts[old.keyspace]?.bytes -= old.bytes
    }

    /// Measures this node's use if a report is due, and gives `admission` its new rates.
    ///
    /// - Parameter size: returns the size of a tablet; nil unless this node leads the tablet.
    mutating func report<Item>(
        on admission: Admission<Item>, now: Instant, size: (TabletID) -> QuotaUse.Size?
    ) -> QuotaUse {
        var use = QuotaUse()
        let span = now.since(reportedAt)
        guard span >= Self.interval else { return use }
        reportedAt = now
        for id in rated {
            let requests = admission.takeDemand(of: id)
            if let rate = accounts[id]?.rate?.measure(requests, in: span, now: now) {
                use.demands.append(.init(keyspace: id, rate: rate))
            }
            if let interval = interval(of: id) {
                admission.set(interval: interval, of: id, now: now)
            }
        }
        for _ in 0..<min(sized.count, Self.tabletsPerRound) {
            nextSized = (nextSized + 1) % sized.count
            guard let size = size(sized[nextSized]), let known = entries[size.tablet],
                size.bytes != known.bytes || now >= known.reportAt
            else { continue }
            entries[size.tablet]?.reportAt = now + Self.repetition
            note(size)
            use.sizes.append(size)
        }
        return use
    }
}
