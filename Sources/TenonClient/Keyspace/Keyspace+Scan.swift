public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// A range of keys, and the direction of a scan.
public struct ScanRange: Hashable, Sendable {
    /// The first key.
    public var from: Bytes
    /// The end of the range, which is not included; nil means the end of the keyspace.
    public var to: Bytes?
    /// Whether the scan returns keys in descending order.
    public var isReversed: Bool

    /// Creates the range from `from` up to `to`, which is not included.
    public init(from: Bytes = Bytes(), to: Bytes? = nil, isReversed: Bool = false) {
        self.from = from
        self.to = to
        self.isReversed = isReversed
    }

    /// Creates the range of all keys with this prefix.
    public init(prefix: some BytesConvertible, isReversed: Bool = false) {
        let from = prefix.tenonBytes
        self.init(from: from, to: from.prefixSuccessor, isReversed: isReversed)
    }
}

extension Keyspace {
    /// The number of keys in a page, unless you choose another limit.
    public static let pageLimit = 1_000

    /// Reads one page of a range.
    ///
    /// Use pages if another process continues the scan later, for example a web request for the
    /// next page of a list. Otherwise, ``scan(prefix:isReversed:at:staleness:timeout:)`` is
    /// simpler.
    ///
    /// - Parameters:
    ///   - range: The keys and the direction.
    ///   - limit: The largest number of keys, from 1 to 10,000. A page can have fewer keys.
    ///   - version: If set, the page has the values that were current at this version.
    ///   - staleness: As for ``get(_:at:staleness:timeout:)``. Pass the same value for each page.
    ///   - page: ``ScanPage/next`` of the previous page, or nil for the first page.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Throws: ``TenonError/Kind/invalid`` for an empty range or a token of another scan,
    ///   ``TenonError/Kind/historyGone`` for a token of another cluster or of a dropped keyspace,
    ///   and the errors of ``get(_:at:staleness:timeout:)``.
    public func scanPage(
        _ range: ScanRange = ScanRange(), limit: Int = Keyspace.pageLimit,
        at version: Version? = nil, staleness: Staleness = .none, page: ScanToken? = nil,
        timeout: Duration? = nil
    ) async throws -> ScanPage {
        try await readPage(
            range, limit: limit, at: version, staleness: staleness, page: page, timeout: timeout)
    }

    /// Reads a page like ``scanPage(_:limit:at:staleness:page:timeout:)``. Callers within this
    /// package get a typed error.
    package func readPage(
        _ range: ScanRange, limit: Int, at version: Version? = nil, staleness: Staleness = .none,
        page: ScanToken? = nil, timeout: Duration? = nil
    ) async throws(TenonError) -> ScanPage {
        try Keyspace.check(from: range.from, to: range.to)
        guard (1...Limits.scanItemsMax).contains(limit) else {
            throw TenonError(
                .invalid, .notApplied,
                "the limit is \(limit), and must be from 1 to \(Limits.scanItemsMax)")
        }
        let deadline = client.deadline(after: timeout)
        return try await following { () async throws(TenonError) in
            try await self.page(of: range, limit, version, staleness, page, deadline)
        }
    }

    private func page(
        of range: ScanRange, _ limit: Int, _ version: Version?, _ staleness: Staleness,
        _ page: ScanToken?, _ deadline: Instant
    ) async throws(TenonError) -> ScanPage {
        let lineage = try await lineage(continuing: page?.origin, of: "the page token", deadline)
        let tablet = try Keyspace.tablet(of: range, page, in: lineage.tablets)
        let part = tablet.part(from: range.from, to: range.to)
        var request = ScanRequest(
            from: part.from, to: part.to, limit: limit, isReversed: range.isReversed, at: version,
            staleness: staleness)
        if case .within(_, let token)? = page?.place { request.page = token }
        let answer = try await perform(
            .ask(.scan(request)), .part(tablet.id, tablet.generation), deadline: deadline)
        guard case .page(let items, let next, let point) = answer else {
            throw answer.unexpectedAnswer
        }
        let place = next.map { .within(tablet.id, token: $0) } ?? Keyspace.border(of: tablet, range)
        return ScanPage(
            items: items.map { Item(key: $0.key, value: $0.value) },
            next: place.map { ScanToken($0, origin: lineage.stamp) },
            at: Point(point), age: point.age)
    }

    /// Reads all keys with a prefix, in order.
    ///
    /// ```swift
    /// for try await item in accounts.scan(prefix: "account/") {
    ///     print(item.key, item.value.text ?? "")
    /// }
    /// ```
    /// The scan requests one page after the other, so a large range needs little memory.
    ///
    /// - Parameters:
    ///   - prefix: The prefix of the keys.
    ///   - isReversed: Whether the keys come in descending order.
    ///   - version: If set, the scan returns the values that were current at this version.
    ///   - staleness: As for ``get(_:at:staleness:timeout:)``.
    ///   - timeout: The longest time for each page.
    public func scan(
        prefix: some BytesConvertible, isReversed: Bool = false, at version: Version? = nil,
        staleness: Staleness = .none, timeout: Duration? = nil
    ) -> Scan {
        scan(
            ScanRange(prefix: prefix, isReversed: isReversed), at: version, staleness: staleness,
            timeout: timeout)
    }

    /// Reads all keys from `from` up to `to`, which is not included, in order.
    ///
    /// The parameters are those of ``scan(prefix:isReversed:at:staleness:timeout:)``.
    public func scan(
        from: some BytesConvertible, to: some BytesConvertible, isReversed: Bool = false,
        at version: Version? = nil, staleness: Staleness = .none, timeout: Duration? = nil
    ) -> Scan {
        let range = ScanRange(from: from.tenonBytes, to: to.tenonBytes, isReversed: isReversed)
        return scan(range, at: version, staleness: staleness, timeout: timeout)
    }

    /// Reads all keys of a range, in order. Without a range, it reads the whole keyspace.
    ///
    /// Each request returns up to `pageLimit` keys. The other parameters are those of
    /// ``scan(prefix:isReversed:at:staleness:timeout:)``.
    public func scan(
        _ range: ScanRange = ScanRange(), pageLimit: Int = Keyspace.pageLimit,
        at version: Version? = nil, staleness: Staleness = .none, timeout: Duration? = nil
    ) -> Scan {
        Scan(
            pages: ScanPages(
                keyspace: self, range: range, limit: pageLimit, version: version,
                staleness: staleness, timeout: timeout))
    }

    /// Returns a version at which you can read several tablets as they were at one moment.
    ///
    /// The version includes every write to the range that was acknowledged before the call. The
    /// tablets keep its history for ten minutes, even if the retention of the keyspace is shorter.
    /// The bound is the nodes' `--scan-retention`.
    ///
    /// ```swift
    /// let version = try await accounts.holdNewestVersion()
    /// for try await item in accounts.scan(at: version) { print(item.key) }
    /// ```
    /// The call sends two requests to each tablet of the range. For a few keys, see
    /// <doc:ReadConsistency>.
    ///
    /// - Parameters:
    ///   - range: The keys that you will read. Without a range, it is the whole keyspace.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Throws: The same errors as ``get(_:at:staleness:timeout:)``.
    public func holdNewestVersion(
        of range: ScanRange = ScanRange(), timeout: Duration? = nil
    ) async throws -> Version {
        try Keyspace.check(from: range.from, to: range.to)
        let deadline = client.deadline(after: timeout)
        let versions = try await points(of: range, deadline).map(\.version)
        guard let newest = versions.max() else { throw noTablet }
        try await holdHistory(of: range, at: newest, deadline)
        return newest
    }

    /// Returns the current version of each tablet of a range, in the order of keys. Every write
    /// that was acknowledged before the call is at or below the version of its tablet.
    private func points(
        of range: ScanRange, _ deadline: Instant
    ) async throws(TenonError) -> [Point] {
        try await following { () async throws(TenonError) in
            var points: [Point] = []
            for tablet in try await tablets(deadline)
            where tablet.overlaps(from: range.from, to: range.to) {
                points.append(try await point(of: tablet, range, deadline))
            }
            return points
        }
    }

    /// The pause between two calls of ``holdHistory(of:at:timeout:)`` for the same version. Tablets
    /// keep the version for twice this time, so a late call does no harm.
    package static let historyRenewalInterval = Duration.seconds(300)

    /// Orders all tablets of a range to keep their history at `version` for later reads (Rule S4).
    package func holdHistory(
        of range: ScanRange, at version: Version, timeout: Duration? = nil
    ) async throws(TenonError) {
        try await holdHistory(of: range, at: version, client.deadline(after: timeout))
    }

    private func holdHistory(
        of range: ScanRange, at version: Version, _ deadline: Instant
    ) async throws(TenonError) {
        try await following { () async throws(TenonError) in
            for tablet in try await tablets(deadline)
            where tablet.overlaps(from: range.from, to: range.to) {
                let part = tablet.part(from: range.from, to: range.to)
                let request = ScanRequest(
                    from: part.from, to: part.to, limit: 0, at: version)
                _ = try await client.perform(
                    .ask(.scan(request)), .part(tablet.id, tablet.generation), deadline: deadline)
            }
        }
    }

    private func point(
        of tablet: TabletDescriptor, _ range: ScanRange, _ deadline: Instant
    ) async throws(TenonError) -> Point {
        let part = tablet.part(from: range.from, to: range.to)
        let answer = try await client.perform(
            .ask(.scan(ScanRequest(from: part.from, to: part.to, limit: 1))),
            .part(tablet.id, tablet.generation), deadline: deadline)
        guard case .page(_, _, let point) = answer else { throw answer.unexpectedAnswer }
        return Point(point)
    }

    /// Returns the tablet that contains the next page.
    private static func tablet(
        of range: ScanRange, _ page: ScanToken?, in tablets: [TabletDescriptor]
    ) throws(TenonError) -> TabletDescriptor {
        let found: TabletDescriptor? =
            switch page?.place {
            case .within(let id, let token):
                Keyspace.place(of: token).map {
                    Keyspace.tablet(at: $0, range.isReversed, in: tablets)
                } ?? tablets.first { $0.id == id }
            case .border(let key): Keyspace.tablet(at: key, range.isReversed, in: tablets)
            case nil where range.isReversed:
                Keyspace.tablet(at: range.to, true, in: tablets)
            case nil: Keyspace.tablet(at: range.from, false, in: tablets)
            }
        guard let found, found.overlaps(from: range.from, to: range.to) else {
            throw TenonError(.invalid, .notApplied, "the page token does not fit the range")
        }
        return found
    }

    /// Returns the key at which a node's token continues. After a split, this key can be in another
    /// tablet. Returns nil for an invalid token, which the node refuses.
    private static func place(of token: Bytes) -> Bytes? {
        do throws(DecodingError) {
            return try PageToken(token).key
        } catch {
            return nil
        }
    }

    /// Returns the tablet in which a scan continues. A forward scan continues at `key`, and a
    /// reversed scan right below `key`. Nil means the end of the keyspace.
    private static func tablet(
        at key: Bytes?, _ isReversed: Bool, in tablets: [TabletDescriptor]
    ) -> TabletDescriptor? {
        guard let key else { return tablets.last }
        return isReversed
            ? tablets.last { $0.lower < key } : tablets.last { $0.lower <= key }
    }

    /// Returns the place at which a scan continues after `tablet`; nil if the range ends there.
    private static func border(of tablet: TabletDescriptor, _ range: ScanRange) -> ScanToken.Place?
    {
        if range.isReversed {
            return tablet.lower > range.from ? .border(tablet.lower) : nil
        }
        guard let upper = tablet.upper else { return nil }
        if let to = range.to, to <= upper { return nil }
        return .border(upper)
    }
}

/// The pages of a scan. Each page is requested when you ask for it.
public struct ScanPages: AsyncSequence, Sendable {
    /// One page of keys.
    public typealias Element = ScanPage
    /// The error of a failed request.
    public typealias Failure = any Error

    let keyspace: Keyspace
    let range: ScanRange
    let limit: Int
    let version: Version?
    let staleness: Staleness
    let timeout: Duration?

    /// Returns an iterator that starts at the first page.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(pages: self) }

    /// The iterator of the pages.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let pages: ScanPages
        private var token: ScanToken?
        private var isAtEnd = false

        init(pages: ScanPages) { self.pages = pages }

        /// Requests the next page. Returns nil after the last one.
        public mutating func next() async throws -> ScanPage? {
            guard !isAtEnd else { return nil }
            let page = try await pages.keyspace.scanPage(
                pages.range, limit: pages.limit, at: pages.version, staleness: pages.staleness,
                page: token, timeout: pages.timeout)
            token = page.next
            isAtEnd = page.next == nil
            return page
        }
    }
}

/// The keys of a scan with their values, in order.
public struct Scan: AsyncSequence, Sendable {
    /// A key and its value.
    public typealias Element = Item
    /// The error of a failed request.
    public typealias Failure = any Error

    /// The same scan as a sequence of pages.
    public let pages: ScanPages

    /// Returns an iterator that starts at the first key.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(pages: pages.makeAsyncIterator())
    }

    /// The iterator of the keys.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private var pages: ScanPages.AsyncIterator
        private var items: [Item] = []
        private var place = 0

        init(pages: ScanPages.AsyncIterator) { self.pages = pages }

        /// Returns the next key, or nil after the last one.
        public mutating func next() async throws -> Item? {
            while place == items.count {
                guard let page = try await pages.next() else { return nil }
                items = page.items
                place = 0
            }
            place += 1
            return items[place - 1]
        }
    }
}
