package import TenonCore
package import TenonWire

/// The search for versions at which keys in several tablets are from one instant (Rule S16).
///
///     var search = CutSearch(of: parts, for: goal, staleness: staleness, among: all, id: random)
///     while search.versions == nil {
///         …                               // send each of search.requests to its part's tablet
///         search.take(answers, after: time)
///     }
///
/// No clock takes part, because versions follow real time only within a tablet. Instead, each
/// tablet first names a version, and confirms in a second round that its keys have not changed
/// since, and that no open transaction writes them. So all keys had those values at the moment
/// between the two rounds, in which they also included every acknowledged write.
///
/// If a key has changed, the search repeats both rounds, and the leaders pause the writes of the
/// keys in between. The first attempt pauses nothing, so a tablet that is down stops no writer.
///
/// A stale search asks any replicas, and ``StaleCut`` chooses the versions.
package struct CutSearch: Sendable {
    /// Keys of one tablet.
    package struct Part: Sendable {
        package let tablet: TabletDescriptor
        /// A probe that names the keys.
        package let probe: CutRequest

        package init(_ tablet: TabletDescriptor, keys: [Bytes] = [], ranges: [KeyInterval] = []) {
            self.tablet = tablet
            probe = CutRequest(keys: keys, ranges: ranges)
        }

        /// Returns a check for keys that were read at `version`. If the checks of all parts begin
        /// after all reads, and are steady, the values are from one instant.
        package func check(since version: Timestamp) -> CutRequest {
            var check = probe
            check.since = version
            return check
        }

        /// Returns a request that keeps `version` until a scan enters this part.
        package func hold(at version: Timestamp, isReversed: Bool) -> CutRequest {
            // Unlike a probe, a check waits for no transaction.
            var hold = check(since: version)
            hold.at = version
            hold.heldPage = firstPage(at: version, isReversed: isReversed)
            return hold
        }

        /// Returns the token with which a scan enters this part, as ``ScanStep`` makes it.
        fileprivate func firstPage(at version: Timestamp, isReversed: Bool) -> Bytes? {
            guard let border = isReversed ? tablet.upper : tablet.lower else { return nil }
            return PageToken(key: border, version: version, isReversed: isReversed).encoded()
        }
    }

    /// The use of the versions.
    package enum Goal: Hashable, Sendable {
        /// A read that follows at once. Each part may have its own version, which costs no entry.
        case read
        /// All parts need the same version.
        case snapshot
        /// A scan, whose parts have one range each. The tablets keep their history for it.
        case scan(isReversed: Bool)
    }

    /// The size of a scan's versions up to which its page tokens fit into every URL, in bytes.
    private static let shortCutBytesMax = 2 << 10

    package let parts: [Part]
    /// The requests of the present round, one for each part.
    package private(set) var requests: [CutRequest] = []
    /// The version of each part; nil until the search has ended.
    package private(set) var versions: [Timestamp]?
    /// The age of the data at ``versions``.
    package private(set) var age = ReadAge.newest
    /// The number of attempts that writes have spoilt.
    package private(set) var failures = 0
    private let goal: Goal
    private let staleness: Staleness
    private let needsOneVersion: Bool
    private let tablets: [TabletDescriptor]
    private var pause: CutRequest.Pause
    /// The versions that the present round confirms; nil during a round of probes.
    private var candidates: [Timestamp]?
    private var heldPages: [Bytes?]

    /// - Parameters:
    ///   - parts: at least one, in the order of keys.
    ///   - tablets: all tablets of a directory. With them, commits in tablets without a part hold
    ///     no stale search back.
    ///   - id: a random number.
    package init(
        of parts: [Part], for goal: Goal, staleness: Staleness = .none,
        among tablets: [TabletDescriptor] = [], id: UInt64
    ) {
        precondition(!parts.isEmpty, "a search without keys")
        self.parts = parts
        self.goal = goal
        self.staleness = staleness
        self.tablets = tablets
        pause = CutRequest.Pause(search: id, number: 0, milliseconds: 0)
        heldPages = parts.map { _ in nil }
        switch goal {
        case .read: needsOneVersion = false
        case .snapshot: needsOneVersion = true
        case .scan:
            // One version can cost each tablet an entry, for which a stale scan has no leader.
            let bytes = parts.reduce(0) { $0 + Cut.bytes(ofSectionFrom: $1.tablet.lower) }
            needsOneVersion = bytes > (staleness == .none ? Self.shortCutBytesMax : Cut.bytesMax)
        }
        beginProbes()
    }

    /// The versions by keys; nil until the search has ended.
    package var cut: Cut? {
        versions.map {
            Cut(zip(parts, $0).map { Cut.Section(lower: $0.tablet.lower, version: $1) })
        }
    }

    /// Takes the answers to ``requests``, in their order.
    ///
    /// - Parameter time: the duration of the round.
    package mutating func take(_ answers: [CutAnswer], after time: TimeSpan) {
        precondition(answers.count == parts.count, "\(answers.count) of \(parts.count) answers")
        let isSteady = answers.allSatisfy(\.isSteady)
        if let candidates {
            guard isSteady || staleness != .none else { return fail(after: time) }
            versions = candidates
        } else if staleness != .none {
            let stale = StaleCut(
                answers, generations: generations, staleness: staleness,
                needsOneVersion: needsOneVersion)
            age = stale.age
            guard case .scan = goal else { return versions = stale.versions }
            beginChecks(since: nil, at: stale.versions)
        } else if failures == 0, !isSteady {
            fail(after: time)
        } else {
            let found = answers.map(\.point.version)
            let isEnough = parts.count == 1 && failures == 0 || isPlanted(.cutUnchecked)
            let chosen = needsOneVersion ? found.map { _ in found.max() ?? .zero } : found
            guard !isEnough else { return versions = chosen }
            beginChecks(since: found, at: chosen)
        }
    }

    /// Gives up an attempt, so that the next one pauses the writes.
    ///
    /// - Parameter time: the duration of a round.
    package mutating func fail(after time: TimeSpan) {
        reached(.cutSpoilt)
        failures += 1
        // The pause must outlast both rounds, and the commits for which a probe waits.
        let needed = 50 + 6 * time.wholeMilliseconds
        pause.milliseconds = UInt32(clamping: max(needed, 2 * Int(pause.milliseconds)))
        pause.number &+= UInt32(parts.count)
        beginProbes()
    }

    /// The generation of each tablet in a directory that has all parts as they are.
    private var generations: [TabletID: Generation] {
        func generations(of tablets: [TabletDescriptor]) -> [TabletID: Generation] {
            Dictionary(tablets.map { ($0.id, $0.generation) }, uniquingKeysWith: min)
        }
        let all = generations(of: tablets)
        let hasParts = parts.allSatisfy { all[$0.tablet.id] == $0.tablet.generation }
        return hasParts ? all : generations(of: parts.map(\.tablet))
    }

    private mutating func beginProbes() {
        candidates = nil
        requests = parts.indices.map(request)
    }

    private mutating func beginChecks(since found: [Timestamp]?, at chosen: [Timestamp]) {
        candidates = chosen
        for index in parts.indices {
            var check = request(for: index)
            check.since = found?[index]
            check.at = chosen[index]
            check.releasedPage = heldPages[index]
            check.heldPage = firstPage(of: index, at: chosen[index])
            heldPages[index] = check.heldPage
            requests[index] = check
        }
    }

    private func request(for index: Int) -> CutRequest {
        var request = parts[index].probe
        request.staleness = staleness
        guard failures > 0 else { return request }
        request.pause = pause
        // A tablet can have several parts.
        request.pause?.number &+= UInt32(index)
        return request
    }

    /// Returns the token with which a scan enters a part. Returns nil for the first part, which the
    /// scan reads at once.
    private func firstPage(of index: Int, at version: Timestamp) -> Bytes? {
        guard case .scan(let isReversed) = goal, index != (isReversed ? parts.count - 1 : 0)
        else { return nil }
        return parts[index].firstPage(at: version, isReversed: isReversed)
    }
}

extension CutSearch.Part {
    /// Divides a normal list of ranges among `tablets`, which are in the order of keys.
    package static func parts(of ranges: [KeyInterval], in tablets: [TabletDescriptor]) -> [Self] {
        var rest = ranges[...]
        return tablets.compactMap { tablet in
            rest = rest.drop { range in range.upper.map { $0 <= tablet.lower } ?? false }
            let inside = rest.map { $0.clipped(to: tablet.keys) }.filter { !$0.isEmpty }
            return inside.isEmpty ? nil : Self(tablet, ranges: inside)
        }
    }
}
