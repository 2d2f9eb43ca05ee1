internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The pages of a scan for which the tablets keep no history, so that a scan that stops early
/// leaves nothing behind. Without a version, each tablet chooses its newest for all its pages.
struct UnheldPages {
    /// All stored keys of a part of the range.
    typealias Page = (items: [Item], range: KeyInterval)

    /// The keys that pages have covered in one tablet, at one version.
    struct Section {
        let tablet: TabletDescriptor
        fileprivate(set) var keys: KeyInterval
        let point: ReadPoint
        /// Whether the tablet has chosen the version.
        let isChosen: Bool
    }

    /// The covered keys, in the direction of the scan.
    private(set) var sections: [Section] = []
    private let keyspace: Keyspace
    private let range: ScanRange
    private let cut: Cut?
    private let staleness: Staleness
    private let deadline: Instant
    /// The keys that no page has covered yet; nil after the last page.
    private var rest: KeyInterval?

    /// - Parameter cut: the versions of the keys. A tablet chooses in place of `newest`.
    /// - Throws: `invalid` for a range that ends before its start.
    init(
        of range: ScanRange, at cut: Cut?, staleness: Staleness = .none, in keyspace: Keyspace,
        _ deadline: Instant
    ) throws(TenonError) {
        if range.from != range.to { try Keyspace.check(from: range.from, to: range.to) }
        self.keyspace = keyspace
        self.range = range
        self.cut = cut
        self.staleness = staleness
        self.deadline = deadline
        rest = range.keys
    }

    /// Returns the next page, with at most `limit` keys; nil at the end of the range.
    mutating func next(limit: Int) async throws(TenonError) -> Page? {
        guard let left = rest, !left.isEmpty else { return nil }
        let (items, section) = try await keyspace.following { [self] () async throws(TenonError) in
            try await firstPage(of: left, limit: limit)
        }
        note(section)
        rest =
            range.isReversed
            ? KeyInterval(lower: left.lower, upper: section.keys.lower)
            : section.keys.upper.map { KeyInterval(lower: $0, upper: left.upper) }
        return (items, section.keys)
    }

    private mutating func note(_ section: Section) {
        guard let last = sections.last, last.isIn(section.tablet),
            last.point.version == section.point.version
        else { return sections.append(section) }
        sections[sections.count - 1].keys =
            range.isReversed
            ? KeyInterval(lower: section.keys.lower, upper: last.keys.upper)
            : KeyInterval(lower: last.keys.lower, upper: section.keys.upper)
    }

    private func firstPage(of left: KeyInterval, limit: Int) async throws(TenonError)
        -> ([Item], Section)
    {
        let isReversed = range.isReversed
        let tablets = try await keyspace.listedTablets(deadline)
        func overlaps(_ tablet: TabletDescriptor) -> Bool {
            tablet.overlaps(from: left.lower, to: left.upper)
        }
        guard
            let tablet = isReversed ? tablets.last(where: overlaps) : tablets.first(where: overlaps)
        else {
            throw keyspace.noTablet
        }
        let fixed =
            cut?.firstSection(of: left, isReversed: isReversed) ?? (
                keys: .everything, version: .newest
            )
        let part = range.keys.clipped(to: tablet.keys).clipped(to: fixed.keys)
        let isChosen = fixed.version == .newest
        let earlier = sections.last.flatMap { $0.isChosen && $0.isIn(tablet) ? $0.point : nil }
        var covered = left.clipped(to: part)
        var request = ScanRequest(
            from: part.lower, to: part.upper, limit: limit, isReversed: isReversed,
            at: isChosen ? earlier?.version : fixed.version, staleness: staleness)
        request.holdsHistory = false
        // Only a token has space for the successor of the longest key.
        if covered != part, let key = isReversed ? covered.upper : covered.lower {
            request.page = PageToken(key: key, version: nil, isReversed: isReversed).encoded()
        }
        let answer = try await keyspace.perform(
            .ask(.scan(request)), .clipped(to: tablet, of: keyspace.name),
            deadline: deadline)
        guard case .page(let items, let next, let point) = answer else {
            throw answer.unexpectedAnswer
        }
        if let next {
            guard let end = try? PageToken(next).key else { throw answer.unexpectedAnswer }
            if isReversed { covered.lower = end } else { covered.upper = end }
        }
        return (
            items.map { Item(key: $0.key, value: $0.value) },
            Section(tablet: tablet, keys: covered, point: point, isChosen: isChosen)
        )
    }
}

extension UnheldPages.Section {
    fileprivate func isIn(_ other: TabletDescriptor) -> Bool {
        tablet.id == other.id && tablet.generation == other.generation
    }
}
