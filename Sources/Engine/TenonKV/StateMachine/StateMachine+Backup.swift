package import TenonCore
package import TenonStore

/// The pages of a backup (Rule B1).
///
/// The caller waits until no open transaction can write at or below the version of the request.
/// All replicas then have the same values and digests, although they may cut other pages.
extension StateMachine {
    /// The size at which a page ends, in bytes. Pages are small, because other requests wait while
    /// the event loop builds a page (Rule S9).
    private static let backupPageBytes = 128 << 10
    /// The largest number of current values in a page.
    private static let backupPageItems = 1_024
    /// The size at which a page ends within the range deletions of one version, in bytes. Only the
    /// gaps in tables of format 1 make these deletions larger than their transaction.
    private static let deletionPageBytesMax = Limits.transactionBytesMax + (1 << 20)

    /// Returns the next page. `expiryBytesMax` makes pages of expiries smaller.
    ///
    /// - Throws: `damagedState` if the row of an expiry is not valid.
    package func backupPage(
        _ request: BackupRequest, blocks: PinnedBlocks, expiryBytesMax: Int = .max
    ) throws(KVError)
        -> StoreRead<Result<BackupPage, ReadError>>
    {
        if let refusal = refusal(of: request) { return .ready(.failure(refusal)) }
        let found: StoreRead<BackupPage> =
            switch request.subject {
            case .present: .ready(BackupPage())
            case .values, .digest:
                request.after.map { changes(request, after: $0, blocks) } ?? values(request, blocks)
            case .borders: .ready(borders(request))
            case .middle: .ready(middle(request))
            case .rangeDeletions: .ready(rangeDeletions(request))
            case .expiries where readsLifetimeRows(for: request):
                lifetimes(request, blocks, bytesMax: expiryBytesMax)
            case .expiries: try expiries(request, blocks, bytesMax: expiryBytesMax)
            }
        switch found {
        case .needs(let read): return .needs(read)
        case .ready(var page):
            if request.subject == .digest {
                for item in page.items { page.digest.add(item) }
                page.items = []
            }
            return .ready(.success(page))
        }
    }

    private func refusal(of request: BackupRequest) -> ReadError? {
        guard request.keys.clipped(to: bounds) == request.keys else { return .outsideTablet }
        guard request.subject != .present else { return nil }
        let floor = readFloor(in: request.keys)
        guard request.after ?? request.through >= floor else {
            return .historyGone(floor: floor)
        }
        return request.through <= lastVersion ? nil : .ahead(last: lastVersion)
    }

    private func range(of request: BackupRequest) -> StoreRange {
        StoreRange(
            from: .user(request.keys.lower), to: request.keys.upper.map { .user($0) },
            itemsMax: StateMachine.backupPageItems, bytesMax: StateMachine.backupPageBytes)
    }

    private func values(_ request: BackupRequest, _ blocks: PinnedBlocks) -> StoreRead<BackupPage> {
        switch store.scan(range(of: request), at: max(request.through, readFloor), blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            var page = BackupPage()
            page.items = found.items.map {
                BackupItem($0.key.bytes, at: $0.stored.version, .put($0.stored.bytes))
            }
            page.next = found.rest?.lower.bytes
            return .ready(page)
        }
    }

    /// The ranges are smaller than a page, so that most of them need a single request.
    private func borders(_ request: BackupRequest) -> BackupPage {
        var page = BackupPage()
        page.items = store.borders(
            in: range(of: request), after: request.after ?? .zero,
            every: StateMachine.backupPageBytes * 3 / 4
        ).map { BackupItem($0, at: request.through, .put(Bytes())) }
        return page
    }

    private func middle(_ request: BackupRequest) -> BackupPage {
        var page = BackupPage()
        guard let middle = store.middleKey(from: request.keys.lower, upTo: request.keys.upper)
        else { return page }
        page.items = [BackupItem(middle.key, at: request.through, .put(Bytes()))]
        page.digest.bytes = UInt64(middle.bytesBelow + middle.bytesFrom)
        return page
    }

    private func changes(_ request: BackupRequest, after: Timestamp, _ blocks: PinnedBlocks)
        -> StoreRead<BackupPage>
    {
        var walk = VersionWalk(range(of: request), at: request.position?.version ?? .newest)
        switch store.changes(
            &walk, in: after.next...request.through, bytesMax: StateMachine.backupPageBytes,
            blocks: blocks)
        {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            var page = BackupPage()
            page.items = found.map(BackupItem.init)
            if !walk.isFinished {
                (page.next, page.position) = (walk.place.key, .init(version: walk.place.version))
            }
            return .ready(page)
        }
    }

    /// Replicas divide a deletion into different parts, so a page ends at a version, not at a key.
    private func rangeDeletions(_ request: BackupRequest) -> BackupPage {
        var page = BackupPage()
        guard let first = request.after else { return page }
        let after = max(first, request.position?.version ?? first)
        guard after < request.through else { return page }
        let walk = VersionWalk(from: request.keys.lower, to: request.keys.upper)
        let batch = store.rangeDeletions(
            in: walk, after.next...request.through, bytesMax: StateMachine.backupPageBytes)
        let parts = batch.changes.map(BackupItem.init)
        var bytes = 0
        let fitting = parts.dropFirst(request.position?.partsSent(of: parts) ?? 0).prefix {
            bytes += $0.byteCount
            return bytes <= StateMachine.deletionPageBytesMax
        }
        page.items = Array(fitting)
        if fitting.endIndex < parts.count {
            page.position = BackupPage.Position(after: parts[..<fitting.endIndex])
        } else if batch.isCut {
            page.position = BackupPage.Position(version: batch.through)
        }
        if page.position != nil { page.next = request.keys.lower }
        return page
    }

    /// Whether the expiries of a request are read in the order of keys.
    ///
    /// The rows in the order of time must all be read for each range of keys, which takes too long
    /// in a large tablet. But only they have the values that ended before a merge or an adoption.
    private func readsLifetimeRows(for request: BackupRequest) -> Bool {
        let keys = request.keys
        guard request.after == nil, request.position?.row.isEmpty ?? true, !expiries.isAdopting,
            request.through >= max(expiries.adoptedAt, merge.lastVersion),
            max(keys.lower.count, keys.upper?.count ?? 0) < Limits.keyBytesMax
        else { return false }
        let rows = StateMachine.expiryRange(from: .zero, itemsMax: 1)
        return store.bytesOnDisk(in: rows) > store.configuration.tableBytesMax
    }

    /// Returns the expiries of the first keys. The page has a position only within a single key.
    private func lifetimes(_ request: BackupRequest, _ blocks: PinnedBlocks, bytesMax: Int)
        -> StoreRead<BackupPage>
    {
        let rows = StoreRange(
            from: LifetimeRow.key(of: request.keys.lower),
            to: request.keys.upper.map(LifetimeRow.key) ?? .system([LifetimeRow.tag + 1]))
        var walk = VersionWalk(rows, at: request.position?.version ?? .newest)
        switch store.changes(
            &walk, in: Timestamp.zero.next...Timestamp.newest,
            bytesMax: min(bytesMax, StateMachine.backupPageBytes), blocks: blocks)
        {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            var page = BackupPage()
            for case .put(let row, let stored) in found.map(\.change) {
                page.items += LifetimeRow.expiries(in: stored, of: row)
                    .filter { $0.version <= request.through }
                    .map { BackupItem($0.key, at: $0.version, .expiry(due: $0.due)) }
            }
            guard !walk.isFinished else { return .ready(page) }
            page.next = LifetimeRow.userKey(of: walk.place.key)
            if page.next == request.keys.lower {
                page.position = BackupPage.Position(version: walk.place.version)
            }
            return .ready(page)
        }
    }

    /// A transaction over tablets records an expiry after the version of its value. So the walk
    /// includes the rows above the version of the request.
    private func expiries(_ request: BackupRequest, _ blocks: PinnedBlocks, bytesMax: Int)
        throws(KVError)
        -> StoreRead<BackupPage>
    {
        var rows = StateMachine.expiryRange(from: .zero, itemsMax: 1)
        if let row = request.position?.row, StateMachine.isExpiryRow(row) {
            rows.lower = .system(row)
        }
        var walk = VersionWalk(rows, at: request.position?.version ?? .newest)
        switch store.changes(
            &walk, in: (request.after ?? .zero).next...Timestamp.newest,
            bytesMax: min(bytesMax, StateMachine.backupPageBytes), blocks: blocks)
        {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            var page = BackupPage()
            for case .put(_, let row) in found.map(\.change) {
                let expiry = try StateMachine.expiry(in: row)
                guard request.keys.contains(expiry.key), expiry.version <= request.through else {
                    continue
                }
                page.items.append(
                    BackupItem(expiry.key, at: expiry.version, .expiry(due: expiry.due)))
            }
            if !walk.isFinished {
                page.next = request.keys.lower
                page.position = .init(row: walk.place.key, version: walk.place.version)
            }
            return .ready(page)
        }
    }
}
