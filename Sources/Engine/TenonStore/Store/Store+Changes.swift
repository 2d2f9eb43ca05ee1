package import TenonCore

/// The place of a walk through all versions of a range of keys.
package struct VersionWalk: Sendable {
    /// The prefixed key and the highest version of the next entry.
    fileprivate var key: [UInt8]
    fileprivate var version = Timestamp.newest
    fileprivate let upper: [UInt8]
    /// The prefixed key and the version of the last entry; nil if only ``upper`` ends the walk.
    fileprivate var last: (key: [UInt8], version: Timestamp)?
    package fileprivate(set) var isFinished = false

    /// Starts a walk from `lower` up to `upper`, which is not included. Nil means the end.
    package init(from lower: Bytes, to upper: Bytes?) {
        self.init(StoreRange(from: .user(lower), to: upper.map { .user($0) }), at: .newest)
    }

    /// Continues a walk through `range`, whose first key is at `version`.
    package init(_ range: StoreRange, at version: Timestamp) {
        (key, upper) = range.prefixedBounds
        self.version = version
    }

    /// Starts a walk from one version of a key through another.
    package init(
        from first: (key: Bytes, version: Timestamp), through last: (key: Bytes, version: Timestamp)
    ) {
        self.init(
            StoreRange(from: .user(first.key), to: .user(last.key.successor)), at: first.version)
        self.last = (Array(upper.dropLast()), last.version)
    }

    /// The key and the version at which another walk can continue.
    package var place: (key: Bytes, version: Timestamp) { (StoreKey(prefixed: key).bytes, version) }
}

extension Store {
    /// The number of unwanted versions of a key after which a seek skips the rest.
    private static let stepsBeforeSeek = 8

    /// Returns the next puts and deletes with a version in `versions`, in the order of keys.
    ///
    /// Below ``historyFloor``, the result lacks some replaced versions. A step ends at `bytesMax`.
    /// It can end without a change, so that no step takes long (Rule S9).
    package func changes(
        _ walk: inout VersionWalk, in versions: ClosedRange<Timestamp>, bytesMax: Int = 1 << 20,
        blocks: PinnedBlocks
    ) -> StoreRead<[VersionedChange]> {
        let supply = MemorySupply(pinned: blocks, cache: cache, readahead: .forward)
        var merge = MergeCursor(memtables, runs(of: walk, notBefore: versions.lowerBound), supply)
        merge.seek(to: walk.key, walk.version)
        var found: [VersionedChange] = []
        var (steps, bytes, passed) = (0, 0, 0)
        defer { counters.scanSteps += steps }
        while merge.isBelow(walk.upper) {
            guard steps < configuration.scanStepsMax, bytes < bytesMax else {
                return .ready(found)
            }
            steps += 1 + Store.extraSteps(for: merge.entry.key)
            let (isSameKey, version) = (merge.isOn(walk.key), merge.entry.version)
            if let last = walk.last, version < last.version, merge.isOn(last.key) { break }
            // Of several entries with the same key and version, only the first counts.
            if versions.contains(version), !isSameKey || version <= walk.version {
                found.append(merge.change)
                bytes += merge.entry.key.count + merge.entry.valueCount
            }
            passed = isSameKey && !versions.contains(version) ? passed + 1 : 0
            walk.key.copy(from: merge.entry.key)
            walk.version = version.previous
            if passed < Store.stepsBeforeSeek {
                merge.advance()
            } else {
                let isTooNew = version > versions.upperBound
                walk.version = isTooNew ? versions.upperBound : .zero
                merge.seek(to: walk.key, walk.version)
            }
        }
        if merge.state == .blocked, steps == 0 { return .needs(merge.supply.missing) }
        walk.isFinished = merge.state != .blocked
        return .ready(found)
    }

    /// Returns the runs that may contain entries from `version` on, newest first.
    private func runs(of walk: VersionWalk, notBefore version: Timestamp) -> [[Table]] {
        levels.runs(walk.key, walk.upper).map { run in
            run.filter { $0.properties.newestVersion >= version }
        }
    }

    /// The number of steps that a range deletion counts for. Each is clipped and sorted.
    private static let stepsPerDeletion = 4

    /// Returns the oldest deletions of ranges that lie in the rest of `walk`, with a version in
    /// `versions`. They are in the order of versions and keys.
    ///
    /// The batch ends with the version at which it reaches `bytesMax` or the bound of its work, so
    /// it can be cut and empty. A deletion from a table of format 1 comes in parts, with a gap for
    /// each write of its version.
    package func rangeDeletions(
        in walk: VersionWalk, _ versions: ClosedRange<Timestamp>, bytesMax: Int
    ) -> ChangeBatch {
        let tables = levels.tablesWithTombstones.filter { $0.overlaps(walk.key, walk.upper) }
        let sources = memtables.map(\.tombstones) + tables.map(\.tombstones)
        let countMax = max(1, configuration.scanStepsMax / Store.stepsPerDeletion)
        var batch = ChangeBatch(through: sources.version(ofDeletion: countMax, in: versions))
        let visited = sources.flatMap { $0.deletions(in: versions.lowerBound...batch.through) }
        counters.scanSteps += visited.count * Store.stepsPerDeletion
        var bytes = 0
        for part in visited.compactMap({ $0.clipped(from: walk.key, to: walk.upper) }).rejoined() {
            if bytes >= bytesMax, let last = batch.changes.last, last.version < part.version {
                batch.through = last.version
                break
            }
            let change = part.change
            batch.changes.append(change)
            bytes += change.byteCount
        }
        batch.isCut = batch.through < versions.upperBound
        return batch
    }
}

extension RangeTombstones {
    fileprivate func deletions(in versions: ClosedRange<Timestamp>) -> ArraySlice<RangeDeletion> {
        deletions[
            count(through: versions.lowerBound.previous)..<count(through: versions.upperBound)]
    }
}

extension [RangeTombstones] {
    /// Returns the lowest of `versions` up to which all sources together have `number` deletions;
    /// the highest if they have fewer.
    fileprivate func version(ofDeletion number: Int, in versions: ClosedRange<Timestamp>)
        -> Timestamp
    {
        func isReached(at version: Timestamp) -> Bool {
            reduce(0) { $0 + $1.deletions(in: versions.lowerBound...version).count } >= number
        }
        var (low, high) = (versions.lowerBound, versions.upperBound)
        guard isReached(at: high) else { return high }
        while low < high {
            let middle = Timestamp(low.rawValue + (high.rawValue - low.rawValue) / 2)
            if isReached(at: middle) { high = middle } else { low = middle.next }
        }
        return low
    }
}

extension RangeDeletion {
    fileprivate var change: VersionedChange {
        let to = upper == RangeDeletion.openEnd ? nil : StoreKey(prefixed: upper).bytes
        return VersionedChange(
            .deleteRange(from: StoreKey(prefixed: lower).bytes, to: to), at: version)
    }
}

extension MergeCursor {
    /// A copy of the current entry, which keeps no block in memory.
    fileprivate var change: VersionedChange {
        let key = Bytes(Array(entry.key.dropFirst()))
        return VersionedChange(
            entry.isTombstone ? .delete(key: key) : .put(key: key, value: value.compacted()),
            at: entry.version)
    }
}
