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
    /// The position to which ``scan`` and ``unsent`` belong.
    private var position = MergePosition.start
    private var scan: ChangeScan?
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
        if wanted != position { (position, scan, unsent) = (wanted, nil, nil) }
        switch wanted.stage {
        case .seams:
            let (keys, floor) = (machine.bounds, machine.readFloor)
            guard machine.closedVersion(in: keys) >= floor else { return .refused(.interrupted) }
            let next = MergePosition(stage: .values, key: keys.lower, version: floor)
            return page(
                .seams(machine.merge.seams.handedOver(with: keys, under: floor)), next, machine)
        case .values: return values(of: machine, blocks)
        case .changes, .lastChanges: return changes(of: machine, blocks)
        case .expiries: return try expiries(of: machine, blocks)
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
        let changes = MergePosition(stage: .changes, version: version)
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
            let rest = found.rest.map {
                MergePosition(stage: .values, key: $0.lower.bytes, version: version)
            }
            return page(.items(items), rest ?? changes, machine)
        }
    }

    private mutating func changes(of machine: StateMachine, _ blocks: PinnedBlocks) -> Step {
        if let batch = unsent.take() { return firstPage(of: batch, isFresh: false, machine) }
        let (after, closed) = (position.version, machine.closedVersion(in: machine.bounds))
        guard after < closed else {
            return firstPage(of: ChangeBatch(through: after), isFresh: true, machine)
        }
        var running = scan.take() ?? ChangeScan(ofStoreOf: machine, after: after, through: closed)
        switch running.step(machine, blocks: blocks) {
        case .needs(let read):
            scan = running
            return .needs(read)
        case .more:
            scan = running
            return .more
        case .done(let batch): return firstPage(of: batch, isFresh: true, machine)
        case .historyGone: return .refused(.interrupted)
        }
    }

    /// The freeze begins when all changes that the receiver lacks have fitted into a single page.
    private mutating func firstPage(of batch: ChangeBatch, isFresh: Bool, _ machine: StateMachine)
        -> Step
    {
        var first = batch
        first.cut(at: pageBytes)
        var next = MergePosition(stage: position.stage, version: first.through)
        if first.changes.count < batch.changes.count {
            unsent = batch
            unsent?.changes.removeFirst(first.changes.count)
        } else if !batch.isCut, next.stage == .lastChanges {
            next = MergePosition(stage: .expiries, version: .newest)
        } else if !batch.isCut, isFresh {
            next.stage = .lastChanges
        }
        return page(.items(first.changes.map(BackupItem.init)), next, machine)
    }

    private mutating func expiries(of machine: StateMachine, _ blocks: PinnedBlocks) throws(KVError)
        -> Step
    {
        var request = BackupRequest(
            .expiries, of: machine.bounds, after: nil, through: machine.lastVersion)
        request.position = BackupPage.Position(row: position.key, version: position.version)
        switch try machine.backupPage(request, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(.failure): return .refused(.interrupted)
        case .ready(.success(let found)):
            let rest = found.position.map {
                MergePosition(stage: .expiries, key: $0.row, version: $0.version)
            }
            return page(.items(found.items), rest ?? MergePosition(stage: .sessions), machine)
        }
    }
}
