internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The pages of a scan for which the tablets keep no history, so that a scan that stops early leaves
/// nothing behind. Without a version, each page has the newest values.
struct UnheldPages {
    /// All stored keys of a part of the range.
    typealias Page = (items: [Item], range: KeyInterval)

    private let keyspace: Keyspace
    private let range: ScanRange
    private let version: Version?
    private let deadline: Instant
    /// The keys that no page has covered yet; nil after the last page.
    private var rest: KeyInterval?

    /// - Throws: `invalid` for a range that ends before its start, or below logic version 4.
    init(of range: ScanRange, at version: Version?, in keyspace: Keyspace, _ deadline: Instant)
        async throws(TenonError)
    {
        if range.from != range.to { try Keyspace.check(from: range.from, to: range.to) }
        try await keyspace.client.require(.aging, for: "a scan in a transaction or page", deadline)
        (self.keyspace, self.range, self.deadline) = (keyspace, range, deadline)
        (self.version, rest) = (version, range.keys)
    }

    /// Returns the next page, with at most `limit` keys; nil at the end of the range.
    mutating func next(limit: Int) async throws(TenonError) -> Page? {
        guard let left = rest, !left.isEmpty else { return nil }
        let page = try await keyspace.following { [self] () async throws(TenonError) in
            try await firstPage(of: left, limit: limit)
        }
        rest =
            range.isReversed
            ? KeyInterval(lower: left.lower, upper: page.range.lower)
            : page.range.upper.map { KeyInterval(lower: $0, upper: left.upper) }
        return page
    }

    private func firstPage(of left: KeyInterval, limit: Int) async throws(TenonError) -> Page {
        let isReversed = range.isReversed
        let tablets = try await keyspace.tablets(deadline).filter {
            $0.overlaps(from: left.lower, to: left.upper)
        }
        guard let tablet = isReversed ? tablets.last : tablets.first else {
            throw keyspace.noTablet
        }
        let part = tablet.part(from: range.from, to: range.to)
        var covered = left.clipped(to: KeyInterval(lower: part.from, upper: part.to))
        var request = ScanRequest(
            from: part.from, to: part.to, limit: limit, isReversed: isReversed, at: version)
        request.holdsHistory = false
        // Only a token has space for the successor of the longest key.
        request.page = (isReversed ? covered.upper : covered.lower).map {
            PageToken(key: $0, version: nil, isReversed: isReversed).encoded()
        }
        let answer = try await keyspace.perform(
            .ask(.scan(request)), .part(tablet.id, tablet.generation), deadline: deadline)
        guard case .page(let items, let next, _) = answer else { throw answer.unexpectedAnswer }
        if let next {
            guard let end = try? PageToken(next).key else { throw answer.unexpectedAnswer }
            if isReversed { covered.lower = end } else { covered.upper = end }
        }
        return (items.map { Item(key: $0.key, value: $0.value) }, covered)
    }
}
