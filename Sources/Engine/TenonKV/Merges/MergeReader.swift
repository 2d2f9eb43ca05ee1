package import TenonCore
package import TenonStore

/// Cuts the state of a source into pages, in steps that never wait for the disk (Rule S9).
///
/// Pages contain values and changes, not the entries of tables. So they do not depend on the
/// compactions of a replica.
package struct MergeReader {
    /// The result of a step.
    package enum Step {
        /// The caller loads these blocks, then calls again.
        case needs(BlockRead)
        /// The caller lets other work run, then calls again.
        case more
        case page(MergePage)
        case refused(MergeObstacle)
    }

    private static let pageBytesMax = 256 << 10
    private static let pageItemsMax = 2_048

    private let pageBytes: Int
    /// The position to which the scans and ``unsent`` belong.
    private var position = MergePosition.start
    private var scan: ChangeScan?
    private var lifetimeScan: LifetimeScan?
    /// The rest of the last scan. Each scan visits all keys, so it fills many pages.
    private var unsent: ChangeBatch?

    /// - Parameter pageBytes: the size at which a page ends, if it is below the usual size.
    package init(pageBytes: Int) {
        self.pageBytes = max(1, min(pageBytes, MergeReader.pageBytesMax))
    }

    /// Continues the page at `wanted`. If its stage needs a freeze, the tablet is frozen and has no
    /// transactions.
    ///
    /// - Throws: `damagedState` if the row of an expiry is not valid.
    package mutating func step(
        at wanted: MergePosition, of machine: StateMachine, blocks: PinnedBlocks
    ) throws(KVError) -> Step {
        if wanted != position { (position, scan, lifetimeScan, unsent) = (wanted, nil, nil, nil) }
        if let copied = wanted.lifetimes {
            guard machine.readFloor <= max(copied.floor, copied.through) else {
                return .refused(.interrupted)
            }
            machine.journal.keep(after: copied.through, last: machine.lastVersion)
        }
        // Only an older node can continue a merge that has begun under cluster version 4.
        guard wanted.stage == .seams || wanted.lifetimes != nil else {
            return .refused(.interrupted)
        }
        switch wanted.stage {
        case .seams:
            let (keys, floor) = (machine.bounds, machine.readFloor)
            guard machine.closedVersion(in: keys) >= floor else { return .refused(.interrupted) }
            var next = MergePosition(stage: .values, key: keys.lower, version: floor)
            next.lifetimes = MergePosition.Lifetimes(floor: floor)
            return page(
                .seams(machine.merge.seams.handedOver(with: keys, under: floor)), next, machine)
        case .values: return values(of: machine, blocks)
        case .changes, .lastChanges: return changes(of: machine, blocks)
        case .lifetimes, .expiries:
            return try lifetimes(after: wanted.lifetimes?.through ?? .zero, of: machine, blocks)
        case .sessions:
            guard SessionCopy.fits(machine.sessions) else { return .refused(.manySessions) }
            let sessions = SessionCopy(machine.sessions)
            return page(.end(sessions, rulesFloor: machine.rulesFloor), nil, machine)
        }
    }

    private mutating func page(
        _ content: MergePage.Content, _ next: MergePosition?, _ machine: StateMachine
    ) -> Step {
        position = next ?? .start
        let page = MergePage(content: content, version: machine.lastVersion, next: next)
        return page.byteCount <= MergePage.bytesMax ? .page(page) : .refused(.tooLarge)
    }

    private mutating func values(of machine: StateMachine, _ blocks: PinnedBlocks) -> Step {
        let version = position.version
        guard version >= machine.readFloor else { return .refused(.interrupted) }
        let changes = position.moved(to: .changes)
        guard version > .zero, machine.bounds.contains(position.key) else {
            return page(.items([]), changes, machine)
        }
        let range = StoreRange(
            from: .user(position.key), to: machine.bounds.upper.map { .user($0) },
            itemsMax: MergeReader.pageItemsMax, bytesMax: pageBytes)
        switch machine.store.scan(range, at: version, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            let items = found.items.map {
                BackupItem($0.key.bytes, at: $0.stored.version, .put($0.stored.bytes))
            }
            let rest = found.rest.map { position.moved(to: .values, key: $0.lower.bytes) }
            return page(.items(items), rest ?? changes, machine)
        }
    }

    private mutating func changes(of machine: StateMachine, _ blocks: PinnedBlocks) -> Step {
        if let batch = unsent.take() { return firstPage(of: batch, machine) }
        let (after, closed) = (position.version, machine.closedVersion(in: machine.bounds))
        if scan == nil, let batch = machine.journal.changes(after: after, through: closed) {
            return firstPage(of: batch, machine)
        }
        var running = scan.take() ?? ChangeScan(ofStoreOf: machine, after: after, through: closed)
        switch running.step(machine, blocks: blocks) {
        case .needs(let read):
            scan = running
            return .needs(read)
        case .more:
            scan = running
            return .more
        case .done(let batch): return firstPage(of: batch, machine)
        case .historyGone: return .refused(.interrupted)
        }
    }

    private mutating func firstPage(of batch: ChangeBatch, _ machine: StateMachine) -> Step {
        var first = batch
        first.cut(at: pageBytes)
        var next = position.moved(to: position.stage, version: first.through)
        if first.changes.count < batch.changes.count {
            unsent = batch
            unsent?.changes.removeFirst(first.changes.count)
        } else if !batch.isCut {
            next.stage = next.stage.needsFreeze ? .expiries : .lifetimes
        }
        return page(.items(first.changes.map(BackupItem.init)), next, machine)
    }

    /// Continues the lifetimes of the values that the receiver has got since `after` (Rule M8).
    private mutating func lifetimes(
        after: Timestamp, of machine: StateMachine, _ blocks: PinnedBlocks
    ) throws(KVError) -> Step {
        if lifetimeScan == nil,
            let all = machine.journal.lifetimes(after: after, through: position.version)
        {
            return firstPage(of: all, machine)
        }
        var running =
            lifetimeScan.take()
            ?? LifetimeScan(
                from: position.key, of: after.next...position.version, bytesMax: lifetimeBytes)
        switch try running.step(machine, blocks: blocks) {
        case .needs(let read):
            lifetimeScan = running
            return .needs(read)
        case .more:
            lifetimeScan = running
            return .more
        case .done(let found, let row):
            let rest = row.map { position.moved(to: position.stage, key: $0) }
            return page(.lifetimes(found), rest ?? afterLifetimes(of: machine), machine)
        }
    }

    /// The size of a page of lifetimes. Each costs the receiver two look-ups and two rows.
    private var lifetimeBytes: Int { pageBytes / 4 }

    private mutating func firstPage(of all: [CopiedLifetime], _ machine: StateMachine) -> Step {
        var (bytes, through) = (0, Timestamp.zero)
        let first = all.prefix { [lifetimeBytes] in
            guard bytes <= lifetimeBytes || $0.version == through else { return false }
            (bytes, through) = (bytes + $0.byteCount, $0.version)
            return true
        }
        var rest = position
        rest.lifetimes?.through = through
        let next = first.count < all.count ? rest : afterLifetimes(of: machine)
        return page(.lifetimes(Array(first)), next, machine)
    }

    /// The freeze begins when all changes that the receiver lacks fit into a single page.
    private func afterLifetimes(of machine: StateMachine) -> MergePosition {
        var next = position.moved(to: .sessions)
        next.lifetimes?.through = position.version
        guard !position.stage.needsFreeze else { return next }
        var missing = machine.journal.changes(
            after: position.version, through: machine.closedVersion(in: machine.bounds))
        missing?.cut(at: pageBytes)
        next.stage = missing?.isCut == false ? .lastChanges : .changes
        return next
    }
}
