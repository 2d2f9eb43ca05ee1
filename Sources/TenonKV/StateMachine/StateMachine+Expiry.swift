package import TenonCore
package import TenonStore

/// The end of values that have a lifetime (Rule S12).
///
/// Each write with a lifetime records an expiry as a system key. The numbers in the key are
/// big-endian, so the store sorts the rows by their due time:
///
///     key  4 · due 8 · recorded at 8 · place 2      value  expiry
///
/// A value exists until a command of the leader deletes it. So all replicas lose the value at the
/// same version, and reads need no clock.
extension StateMachine {
    private static let expiryTag: UInt8 = 4
    /// The largest size of the rows that one search returns, in bytes.
    private static let expiryBytesMax = 512 << 10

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

    func record(_ expiry: Expiry) {
        var writer = ByteWriter(capacity: 30 + expiry.key.count)
        expiry.encode(to: &writer)
        store.put(row(of: expiry), Bytes(writer.take()), at: expiry.recordedAt)
        nextExpiry = min(nextExpiry ?? .newest, expiry.due)
        expirySearchStart = expirySearchStart.map { min($0, row(of: expiry)) }
    }

    /// Deletes the values that are due and unchanged, and the rows of their expiries.
    ///
    /// A locked key keeps its row, and expires later. The open transaction relies on the value, and
    /// may write the key below this version.
    func expire(_ expiries: [Expiry], at version: Timestamp, _ run: EntryRun) {
        for expiry in expiries where expiry.due <= version {
            guard !locks.isLocked(expiry.key) || isPlanted(.expiryIgnoresLocks) else {
                reached(.expiryMetLock)
                continue
            }
            store.delete(row(of: expiry), at: version)
            // After a split, both tablets have the rows of all keys.
            guard bounds.contains(expiry.key), let current = newest(expiry.key, run.blocks),
                current.version == expiry.version || isPlanted(.expiryIgnoresVersion)
            else { continue }
            write(expiry.key, nil, at: version)
        }
    }

    /// Returns the first expiries that are due at `time`, and updates ``nextExpiry``. The result
    /// can be empty although expiries are due, so that no call takes long (Rule S9).
    ///
    /// - Throws: `damagedState` if a row is not valid.
    package func dueExpiries(at time: Timestamp, blocks: PinnedBlocks) throws(KVError)
        -> StoreRead<[Expiry]>
    {
        guard let nextExpiry else { return .ready([]) }
        var range = StateMachine.expiryRange(from: nextExpiry, itemsMax: Expiry.countMax)
        if let start = expirySearchStart, start > range.lower { range.lower = start }
        switch store.scan(range, at: .newest, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let page):
            let expiries = try page.items.map(\.stored.bytes).map(StateMachine.expiry).filter {
                !skip($0, at: time)
            }
            // If all rows of a page are deleted or skipped, the next search continues behind it.
            expirySearchStart = expiries.isEmpty ? page.rest?.lower : nil
            self.nextExpiry = expiries.first?.due ?? (page.rest == nil ? nil : nextExpiry)
            return .ready(expiries.filter { $0.due <= time })
        }
    }

    /// Leaves out an expiry that is due, but locked. It must not delay the expiries behind it.
    private func skip(_ expiry: Expiry, at time: Timestamp) -> Bool {
        guard expiry.due <= time, locks.isLocked(expiry.key), !isPlanted(.expiryIgnoresLocks)
        else { return false }
        skippedExpiry = min(skippedExpiry ?? .newest, expiry.due)
        return true
    }

    /// Lets the next search visit the skipped expiries again, because a transaction has ended.
    func revisitSkippedExpiries() {
        guard let due = skippedExpiry else { return }
        (nextExpiry, expirySearchStart, skippedExpiry) = (min(nextExpiry ?? due, due), nil, nil)
    }

    /// Returns the newest value of `key`, and its due time if the value expires.
    package func getWithDue(_ key: Bytes, blocks: PinnedBlocks)
        -> StoreRead<Result<(ReadAnswer, due: Timestamp?), ReadError>>
    {
        guard bounds.contains(key) else { return .ready(.failure(.outsideTablet)) }
        let row = store.get(LifetimeRow.key(of: key), at: .newest, blocks: blocks)
        switch (row, store.get(.user(key), at: .newest, blocks: blocks)) {
        case (.needs(let read), _), (_, .needs(let read)): return .needs(read)
        case (.ready(let row), .ready(let value)):
            let closed = lowestVote(writing: [key])?.previous ?? lastVersion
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
