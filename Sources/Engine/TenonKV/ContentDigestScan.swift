package import TenonCore
package import TenonStore

/// Computes the content digest of a key interval at a version, one page at a time (Rule S5).
///
/// The digest covers the keys, values and versions that a scan at this version returns, in key
/// order. The layout of the files has no influence: replicas with different tables have equal
/// digests.
package struct ContentDigestScan: Sendable {
    /// The result of a step.
    package enum Step: Sendable {
        /// The caller loads these blocks, then calls again.
        case needs(BlockRead)
        /// The scan is not finished. The caller lets other work run, then calls again.
        case more
        /// The digest is complete.
        case done(Digest)
        /// The history floor is above the version now, so the digest cannot be computed any more.
        case historyGone(floor: Timestamp)
    }

    package let version: Timestamp
    /// The number of keys in the digest so far.
    package private(set) var itemCount: UInt64 = 0
    private var digest = Digest()
    /// The part of the interval that is not in the digest yet; nil at the end.
    private var rest: StoreRange?
    /// The largest page of a step, in bytes. Hashing a page takes well under a millisecond.
    private static let pageBytesMax = 256 << 10

    /// Starts the digest of all keys in `interval` that belong to the tablet.
    ///
    /// - Parameter version: a version that the tablet has applied: at most
    ///   ``StateMachine/lastVersion``.
    package init(of state: StateMachine, interval: KeyInterval, at version: Timestamp) {
        precondition(
            version <= state.lastVersion,
            "a digest at \(version), after the last version \(state.lastVersion)")
        self.version = version
        let inside = interval.clipped(to: state.bounds)
        guard !inside.isEmpty else { return }
        rest = StoreRange(
            from: .user(inside.lower), to: inside.upper.map { .user($0) },
            bytesMax: ContentDigestScan.pageBytesMax)
    }

    /// Adds the next page to the digest.
    package mutating func step(_ state: StateMachine, blocks: PinnedBlocks) -> Step {
        guard let range = rest else { return .done(digest) }
        guard version >= state.readFloor else { return .historyGone(floor: state.readFloor) }
        switch state.store.scan(range, at: version, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let page):
            for item in page.items {
                digest.combine(item.key.bytes)
                digest.combine(item.stored.bytes)
                digest.combine(item.stored.version.rawValue)
                itemCount += 1
            }
            rest = page.rest
            return rest == nil ? .done(digest) : .more
        }
    }
}

extension StateMachine {
    /// The version for a digest of the whole tablet that begins now (Rule S5).
    ///
    /// It lies below all open transactions, because their commits could come meanwhile. It never
    /// lies before the last merge, because digests of one version must cover the same keys. If a
    /// transaction from before that merge is open, the scan must wait for its end.
    package var digestVersion: Timestamp {
        max(closedVersion(in: bounds), isPlanted(.digestPredatesMerge) ? .zero : merge.lastVersion)
    }
}
