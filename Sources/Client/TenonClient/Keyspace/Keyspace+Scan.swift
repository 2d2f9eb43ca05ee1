public import TenonCore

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
        self = prefix.prefixRange
        self.isReversed = isReversed
    }

    /// The keys of the range, without its direction.
    package var keys: KeyInterval { KeyInterval(lower: from, upper: to) }
}

extension Keyspace {
    /// The number of keys in a page, unless you choose another limit.
    public static let pageLimit = 1_000

    /// Reads one page of a range.
    ///
    /// All pages show one instant, so the first page asks each tablet of the range to keep its
    /// history. For a list that a user pages through, use ``page(_:limit:after:timeout:)``.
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

    /// Reads all keys with a prefix, in order.
    ///
    /// ```swift
    /// for try await item in accounts.scan(prefix: "account/") {
    ///     print(item.key, item.value.text ?? "")
    /// }
    /// ```
    /// The scan shows one instant, which includes all writes that were acknowledged before it
    /// began. It requests one page after the other, so a large range needs little memory.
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
            guard !isAtEnd, pages.range.from != pages.range.to else { return nil }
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
