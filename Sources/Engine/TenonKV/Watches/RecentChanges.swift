package import TenonCore

/// The latest changes of a tablet, in memory. Watches read here unless they are far behind.
///
/// - Invariant: The list has every applied change above ``start``, in the order of versions.
package struct RecentChanges {
    /// The size of a batch at which no further version is added, in bytes.
    private static let batchBytesMax = 256 << 10
    /// The number of changes that one search visits, unless a version has more (Rule S9).
    private static let visitsMax = 16_384

    /// The version up to which changes may be missing.
    package private(set) var start: Timestamp
    /// The changes. Those before `head` are removed.
    private var changes: [VersionedChange] = []
    private var head = 0
    /// The approximate size of the changes in memory.
    package private(set) var bytes = 0

    /// Starts an empty list for a tablet whose last version is `version`.
    package init(after version: Timestamp) { start = version }

    /// Adds the changes of an applied entry. Removes the oldest changes above `bytesMax`.
    package mutating func append(_ applied: [VersionedChange], bytesMax: Int) {
        for change in applied where change.version > start {
            // Only the commit of a transaction over tablets is older than the last change.
            let isNewest = changes.last.map { $0.version <= change.version } ?? true
            changes.insert(change, at: isNewest ? changes.count : place(after: change.version))
            bytes += change.byteCount
        }
        while head < changes.count, bytes > bytesMax || changes[head].version <= start {
            start = changes[head].version
            bytes -= changes[head].byteCount
            // The place can stay for long, but its value must not.
            changes[head].change = .delete(key: Bytes())
            head += 1
        }
        precondition(head < changes.count || bytes == 0, "no recent change, but \(bytes) B")
        guard head * 4 > changes.count else { return }
        changes.removeFirst(head)
        head = 0
    }

    /// Returns the first changes in `interval` above `version`, at most up to `through`. Returns
    /// nil if the list does not reach back so far.
    package func batch(in interval: KeyInterval, after version: Timestamp, through: Timestamp)
        -> ChangeBatch?
    {
        guard version >= start else { return nil }
        var batch = ChangeBatch(through: through)
        var (visits, size, last) = (0, 0, version)
        for change in changes[place(after: version)..<place(after: through)] {
            if change.version > last, size >= Self.batchBytesMax || visits >= Self.visitsMax {
                (batch.through, batch.isCut) = (last, true)
                break
            }
            (visits, last) = (visits + 1, change.version)
            guard let part = change.clipped(to: interval) else { continue }
            batch.changes.append(part)
            size += part.byteCount
        }
        batch.joinDeletions()
        return batch
    }

    /// Whether a key that `read` reads or scans may have changed above `version`. A search that
    /// would visit too many changes counts as a change.
    package func mayHaveChanged(_ read: LockRequest, after version: Timestamp) -> Bool {
        let later = changes[place(after: version)...]
        guard version >= start, later.count <= 4 * Self.visitsMax else { return true }
        let keys = read.reads.sorted()
        return later.contains { change in
            let key = change.change.key
            let index = keys.firstPlace { $0 >= key }
            let next = index < keys.count ? keys[index] : nil
            guard case .deleteRange(_, let to) = change.change else {
                return next == key || read.scanned.covers(key)
            }
            let deleted = KeyInterval(lower: key, upper: to)
            return next.map(deleted.contains) == true || read.scanned.overlaps(deleted)
        }
    }

    /// The number of changes that a search above `version` visits, approximately.
    package func visits(after version: Timestamp) -> Int {
        version < start ? 0 : min(changes.count - place(after: version), Self.visitsMax)
    }

    /// Returns the index of the first change above `version`.
    private func place(after version: Timestamp) -> Int {
        var (low, high) = (head, changes.count)
        while low < high {
            let middle = (low + high) / 2
            if changes[middle].version <= version { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

extension VersionedChange {
    /// Returns the part of the change that lies in `interval`; nil if there is none.
    package func clipped(to interval: KeyInterval) -> VersionedChange? {
        guard case .deleteRange(let from, let to) = change else {
            return interval.contains(change.key) ? self : nil
        }
        let part = KeyInterval(lower: from, upper: to).clipped(to: interval)
        guard !part.isEmpty else { return nil }
        return VersionedChange(.deleteRange(from: part.lower, to: part.upper), at: version)
    }
}
