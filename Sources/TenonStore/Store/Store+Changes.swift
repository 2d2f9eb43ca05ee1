package import TenonCore

/// The place of a walk through all versions of a range of keys.
package struct VersionWalk: Sendable {
    /// The prefixed key and the highest version of the next entry.
    fileprivate var key: [UInt8]
    fileprivate var version = Timestamp.newest
    fileprivate let upper: [UInt8]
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
        let supply = MemorySupply(store: number, pinned: blocks, cache: cache, readahead: .forward)
        var merge = MergeCursor(cursors(of: walk, notBefore: versions.lowerBound, supply))
        merge.seek(to: walk.key, walk.version)
        var found: [VersionedChange] = []
        var (steps, bytes, passed) = (0, 0, 0)
        while let cursor = merge.current, compareKeys(cursor.key, walk.upper) < 0 {
            guard steps < configuration.scanStepsMax, bytes < bytesMax else {
                return .ready(found)
            }
            steps += 1
            let isSameKey = cursor.key == walk.key
            // Of several entries with the same key and version, only the first counts.
            if versions.contains(cursor.version), !isSameKey || cursor.version <= walk.version {
                found.append(cursor.change)
                bytes += cursor.key.count + cursor.valueCount
            }
            passed = isSameKey && !versions.contains(cursor.version) ? passed + 1 : 0
            (walk.key, walk.version) = (cursor.key, cursor.version.previous)
            if passed < Store.stepsBeforeSeek {
                merge.advance()
            } else {
                let isTooNew = cursor.version > versions.upperBound
                walk.version = isTooNew ? versions.upperBound : .zero
                merge.seek(to: walk.key, walk.version)
            }
        }
        if merge.isBlocked, steps == 0 { return .needs(supply.missing) }
        walk.isFinished = !merge.isBlocked
        return .ready(found)
    }

    /// Returns a cursor for each source that may contain entries from `version` on, newest first.
    private func cursors(
        of walk: VersionWalk, notBefore version: Timestamp, _ supply: MemorySupply
    ) -> [EntryCursor] {
        let runs = levels.runs(walk.key, walk.upper).map { run in
            run.filter { $0.properties.newestVersion >= version }
        }
        return memtables.map { MemtableCursor($0) }
            + runs.filter { !$0.isEmpty }.map { RunCursor($0, supply) }
    }

    /// Returns the deletions of ranges that lie in the rest of `walk`, with a version in `versions`.
    /// A deletion may come in several parts.
    package func rangeDeletions(
        in walk: VersionWalk, _ versions: ClosedRange<Timestamp>
    ) -> [VersionedChange] {
        let sources = memtables.map(\.tombstones) + levels.tablesWithTombstones.map(\.tombstones)
        let parts = sources.flatMap { source in
            source.deletions[..<source.count(through: versions.upperBound)]
                .dropFirst(source.count(through: versions.lowerBound.previous))
                .compactMap { $0.clipped(from: walk.key, to: walk.upper) }
        }
        return parts.rejoined().map {
            let (from, to) = (StoreKey(prefixed: $0.lower), StoreKey(prefixed: $0.upper))
            return VersionedChange(.deleteRange(from: from.bytes, to: to.bytes), at: $0.version)
        }
    }
}

extension EntryCursor {
    /// A copy of the current entry, which keeps no block in memory.
    fileprivate var change: VersionedChange {
        let key = Bytes(Array(key.dropFirst()))
        return VersionedChange(
            isTombstone ? .delete(key: key) : .put(key: key, value: value.compacted()), at: version)
    }
}
