package import TenonCore
package import TenonStore

/// The end of values that have a lifetime (Rule S12).
///
/// Each write with a lifetime records an expiry as a system key. The numbers in the key are
/// big-endian, so the store sorts the rows by their due time:
///
///     key  4 · due 8 · recorded at 8 · place 2      value  expiry · (mark 1)
///
/// From cluster version 4 on, each expiry also has a ``LifetimeRow``, which the mark shows.
///
/// A value exists until a command of the leader deletes it. So all replicas lose the value at the
/// same version, and reads need no clock.
extension StateMachine {
    static let expiryTag: UInt8 = 4
    /// The largest size of the rows that one search returns, in bytes.
    private static let expiryBytesMax = 512 << 10
    /// The size of an encoded expiry without the bytes of its key.
    private static let expiryFieldBytes = 30

    /// Returns the key range of the expiries that are due at `time` or later.
    static func expiryRange(from time: Timestamp, itemsMax: Int) -> StoreRange {
        var writer = ByteWriter(capacity: 9)
        writer.uint8(expiryTag)
        writer.uint64(time.rawValue.byteSwapped)
        return StoreRange(
            from: .system(Bytes(writer.take())), to: .system([expiryTag + 1]), itemsMax: itemsMax,
            bytesMax: expiryBytesMax)
    }

    static func isExpiryRow(_ key: Bytes) -> Bool { key.starts(with: [expiryTag]) }

    private func row(of expiry: Expiry) -> StoreKey {
        var writer = ByteWriter(capacity: 19)
        writer.uint8(StateMachine.expiryTag)
        writer.uint64(expiry.due.rawValue.byteSwapped)
        writer.uint64(expiry.recordedAt.rawValue.byteSwapped)
        writer.uint16(expiry.place)
        return .system(Bytes(writer.take()))
    }

    /// A time before which no value expires; nil if no value expires.
    package var nextExpiry: Timestamp? { expiries.next }
    /// Whether a value may expire, or the lifetimes need a review.
    package var hasExpiryWork: Bool { expiries.next != nil || expiries.needsReview }

    /// An estimate of the bytes that a merge reads: values, lifetimes, and their history.
    package var bytesToCopy: Int {
        let rows = StoreRange(
            from: .system([StateMachine.expiryTag]), to: .system([LifetimeRow.tag + 1]))
        return store.bytes(of: bounds) + store.bytesOnDisk(in: rows)
    }

    // MARK: Commands

    /// Removes the expiry that a key has, and records `expiry` unless it is nil.
    ///
    /// - Parameter isNew: whether the key is appended, so that its row was not read.
    func replaceExpiry(
        of key: Bytes, by expiry: Expiry?, at version: Timestamp, isNew: Bool = false,
        _ run: EntryRun
    ) {
        guard expiries.mayExist || expiry != nil else { return }
        var lifetime = isNew ? LifetimeRow(of: key, nil) : run.reads.lifetimeRow(of: key, in: store)
        let old = exchange(&lifetime.expiry, with: rules.recordsTTLRows ? expiry : nil)
        if let old, old != expiry { store.delete(row(of: old), at: version) }
        if old != lifetime.expiry { write(lifetime, of: key, at: version) }
        guard let expiry else { return }
        var writer = ByteWriter(capacity: StateMachine.expiryFieldBytes + 1 + key.count)
        expiry.encode(to: &writer)
        expiries.noteRecorded(expiry, in: row(of: expiry))
        if rules.recordsTTLRows { writer.flag(true) } else { expiries.noteOlderRow() }
        journal.note(expiry)
        store.put(row(of: expiry), Bytes(writer.take()), at: version)
    }

    private func write(_ lifetime: LifetimeRow, of key: Bytes, at version: Timestamp) {
        let row = LifetimeRow.key(of: key)
        guard let value = lifetime.encoded() else { return store.delete(row, at: version) }
        store.put(row, value, at: version)
    }

    /// Whether `operation` must wait for the deletion of due values. Adds them to ``metExpiries``.
    func meetsDueValue(_ operation: Operation, at version: Timestamp, _ run: EntryRun) -> Bool {
        guard expiries.mayExist, operation.steps != nil else { return false }
        return KeyRead.all(of: operation)
            .count { $0.waitsIfDue && meetsDueValue(of: $0.key, at: version, run) } > 0
    }

    /// Whether the expiry of `key` is due. If so, adds it to ``metExpiries``.
    func meetsDueValue(of key: Bytes, at version: Timestamp, _ run: EntryRun) -> Bool {
        guard expiries.mayExist, let expiry = run.reads.lifetimeRow(of: key, in: store).expiry,
            expiry.due <= version, !run.terms.isHeld, !isPlanted(.dueValuePasses)
        else { return false }
        metExpiries.append(expiry)
        return true
    }

    /// Deletes the values that are due and unchanged, and the rows of their expiries.
    ///
    /// A locked value expires later. The open transaction relies on the value, and may write the
    /// key below this version.
    ///
    /// From cluster version 4 on, the command also tidies the other expiries that it names. It
    /// removes those without a value in this tablet, and gives the rest their ``LifetimeRow``.
    func expire(_ named: [Expiry], at version: Timestamp, _ run: EntryRun) {
        for expiry in named where !merge.isInTransit(expiry.key) {
            let key = expiry.key
            let isLocked = locks.isLocked(key) && !isPlanted(.expiryIgnoresLocks)
            if isLocked { reached(.expiryMetLock) }
            let ends = expiry.due <= version && !isLocked && !run.terms.isHeld
            guard ends || rules.tidiesExpiries else { continue }
            let current = bounds.contains(key) ? run.reads.value(of: key, in: store) : nil
            let hasValue = current?.version == expiry.version
            if hasValue, !ends {
                replaceExpiry(of: key, by: expiry, at: version, run)
                continue
            }
            remove(expiry, at: version, run)
            if hasValue || ends && current != nil && isPlanted(.expiryIgnoresVersion) {
                reached(.valueExpired)
                write(key, nil, at: version)
            }
        }
    }

    /// Records an expiry of a merge from before cluster version 5. All values are in the store.
    ///
    /// If the value is gone, only the history gets the row: a backup may still lack the value.
    func adopt(_ expiry: Expiry, at version: Timestamp, _ run: EntryRun) {
        guard run.reads.value(of: expiry.key, in: store)?.version != expiry.version else {
            return replaceExpiry(of: expiry.key, by: expiry, at: version, run)
        }
        writePast(expiry, in: row(of: expiry), endingAt: version)
    }

    /// Writes a row that stays in the history until the floor reaches `end`.
    func writePast(_ expiry: Expiry, in row: StoreKey, endingAt end: Timestamp) {
        var writer = ByteWriter()
        expiry.encode(to: &writer)
        store.writeLate(row, Bytes(writer.take()), at: end.previous)
        store.writeLate(row, nil, at: end)
    }

    private func remove(_ expiry: Expiry, at version: Timestamp, _ run: EntryRun) {
        store.delete(row(of: expiry), at: version)
        var lifetime = run.reads.lifetimeRow(of: expiry.key, in: store)
        if lifetime.expiry.take() == expiry { write(lifetime, of: expiry.key, at: version) }
    }

    // MARK: Reads

    /// Returns the first expiries that are due at `time`, and updates ``nextExpiry``. The result
    /// can be empty although expiries are due, so that no call takes long (Rule S9).
    ///
    /// - Throws: `damagedState` if a row is not valid.
    package func dueExpiries(at time: Timestamp, blocks: PinnedBlocks) throws(KVError)
        -> StoreRead<[Expiry]>
    {
        guard let next = expiries.next else { return .ready([]) }
        var range = StateMachine.expiryRange(from: next, itemsMax: Expiry.countMax)
        if let start = expiries.searchStart, start > range.lower { range.lower = start }
        switch store.scan(range, at: .newest, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let page):
            let found = try page.items.map(\.stored.bytes).map(StateMachine.expiry).filter {
                !skip($0, at: time)
            }
            // If all rows of a page are deleted or skipped, the next search continues behind it.
            expiries.searchStart = found.first.map(row) ?? page.rest?.lower
            expiries.next = found.first?.due ?? (page.rest == nil ? nil : next)
            expiries.isSearchCut = page.rest != nil && found.allSatisfy { $0.due <= time }
            return .ready(found.filter { $0.due <= time })
        }
    }

    /// Leaves out an expiry that is due, but locked. It must not delay the expiries behind it.
    private func skip(_ expiry: Expiry, at time: Timestamp) -> Bool {
        guard expiry.due <= time,
            merge.isInTransit(expiry.key)
                || locks.isLocked(expiry.key) && !isPlanted(.expiryIgnoresLocks)
        else { return false }
        expiries.noteSkipped(expiry)
        return true
    }

    /// Returns the next expiries that are older than cluster version 4, or whose keys a split has
    /// given to another tablet. Returns them again until a command `expire` has tidied them.
    ///
    /// - Throws: `damagedState` if a row is not valid.
    package func strayExpiries(blocks: PinnedBlocks) throws(KVError) -> StoreRead<[Expiry]> {
        guard let start = expiries.reviewStart else { return .ready([]) }
        var range = StateMachine.expiryRange(from: .zero, itemsMax: Expiry.countMax)
        range.lower = start
        switch store.scan(range, at: .newest, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let page):
            var strays: [Expiry] = []
            for value in page.items.map(\.stored.bytes) {
                let expiry = try StateMachine.expiry(in: value)
                let isMarked = value.count > StateMachine.expiryFieldBytes + expiry.key.count
                if merge.isInTransit(expiry.key) {
                    // The merge may be cancelled, so the adoption must not pass this row.
                    if isMarked { continue } else { return .ready(strays) }
                }
                if !isMarked || !bounds.contains(expiry.key) { strays.append(expiry) }
            }
            if expiries.isAdopting { expiries.adoptedAt = lastVersion }
            expiries.continueReview(at: strays.first.map(row) ?? page.rest?.lower)
            return .ready(strays)
        }
    }

    /// Returns the value of `key`, and its due time if the value expires.
    ///
    /// - Parameter version: a version that the tablet has reached; nil for the newest value.
    package func getWithDue(_ key: Bytes, at version: Timestamp? = nil, blocks: PinnedBlocks)
        -> StoreRead<Result<(ReadAnswer, due: Timestamp?), ReadError>>
    {
        guard bounds.contains(key) else { return .ready(.failure(.outsideTablet)) }
        if let version, version < readFloor {
            return .ready(.failure(.historyGone(floor: readFloor)))
        }
        let row = store.get(LifetimeRow.key(of: key), at: version ?? .newest, blocks: blocks)
        switch (row, store.get(.user(key), at: version ?? .newest, blocks: blocks)) {
        case (.needs(let read), _), (_, .needs(let read)): return .needs(read)
        case (.ready(let row), .ready(let value)):
            let closed = version ?? lowestVote(writing: [key])?.previous ?? lastVersion
            let due = LifetimeRow(of: key, row?.bytes).due(of: value?.version)
            return .ready(.success((ReadAnswer(value: value, at: closed), due)))
        }
    }

    /// Decodes the value of a row.
    static func expiry(in row: Bytes) throws(KVError) -> Expiry {
        do throws(DecodingError) {
            var reader = ByteReader(row)
            return try Expiry(from: &reader)
        } catch {
            throw .damagedState("expiry: \(error)")
        }
    }
}
