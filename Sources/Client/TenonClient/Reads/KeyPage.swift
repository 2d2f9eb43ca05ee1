internal import TenonCore
internal import TenonDispatch

/// The place at which the next page of a list begins.
///
/// A cursor contains the last key of its page, and nothing else. So it never expires, and costs the
/// cluster nothing. Whoever gets the cursor can read this key.
public struct PageCursor: Hashable, Sendable, Codable, LosslessStringConvertible {
    fileprivate let key: Bytes

    fileprivate init(key: Bytes) { self.key = key }

    /// Restores a cursor from its ``description``; nil if the text is no cursor.
    public init?(_ text: String) {
        guard let key = try? Bytes(urlText: text, bytesMax: Limits.keyBytesMax) else { return nil }
        self.key = key
    }

    /// The cursor as a text that fits into a URL.
    public var description: String { key.urlText }

    /// Decodes a cursor from its text.
    public init(from decoder: any Decoder) throws {
        key = try Bytes(urlTextIn: decoder, bytesMax: Limits.keyBytesMax)
    }

    /// Encodes the cursor as its text.
    public func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }
}

/// A page of a list. Each page but the last is full.
public struct KeyPage: Hashable, Sendable {
    /// The keys with their values.
    public let items: [Item]
    /// The cursor of the next page; nil if no key follows.
    public let next: PageCursor?

    /// Creates a page, for example in a test.
    public init(items: [Item], next: PageCursor? = nil) { (self.items, self.next) = (items, next) }

    /// Returns the values, decoded from JSON.
    ///
    /// - Throws: ``TenonError/Kind/malformedValue`` if a value is not JSON of this type.
    public func values<Value: Decodable>(as type: Value.Type) throws -> [Value] {
        try items.map { try $0.value.decoded(as: type) }
    }

    /// The keys that a page must read beyond its limit. The scan can begin with the cursor's key,
    /// and a further key shows that a page follows.
    static let extraKeys = 2

    /// Returns the range that the page after `cursor` scans.
    static func rest(of range: ScanRange, limit: Int, after cursor: PageCursor?) throws(TenonError)
        -> ScanRange
    {
        try Keyspace.check(pageLimit: limit)
        guard let key = cursor?.key else { return range }
        guard range.keys.contains(key) else {
            throw TenonError(.invalid, .notApplied, "the cursor belongs to another list")
        }
        var rest = range
        if range.isReversed { rest.to = key } else { rest.from = key }
        return rest
    }

    /// Creates the page from the first keys of ``rest(of:limit:after:)``.
    ///
    /// - Parameter bytesMax: the size of the items after which the page ends early.
    init(_ scanned: [Item], limit: Int, after cursor: PageCursor?, bytesMax: Int = .max) {
        let found = scanned.filter { $0.key != cursor?.key }
        var bytes = 0
        let items = found.prefix(limit).prefix { item in
            defer { bytes += item.byteCount }
            return bytes < bytesMax
        }
        let isLast = items.count == found.count && bytes < bytesMax
        self.init(items: Array(items), next: isLast ? nil : items.last.map { .init(key: $0.key) })
    }
}

extension Item {
    fileprivate var byteCount: Int { key.count + value.bytes.count }
}

extension Keyspace {
    /// Reads a page of a list, for example for a web request.
    ///
    /// ```swift
    /// let first = try await accounts.page(ScanRange(prefix: "entry/"), limit: 20)
    /// let second = try await accounts.page(ScanRange(prefix: "entry/"), limit: 20, after: first.next)
    /// ```
    /// Each page has the newest values, of one instant. A key that exists all the time is on exactly
    /// one page.
    ///
    /// - Parameters:
    ///   - range: The keys and the direction.
    ///   - limit: The number of keys, from 1 to 10,000. Only the last page has fewer.
    ///   - cursor: ``KeyPage/next`` of the previous page, or nil for the first page.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Throws: ``TenonError/Kind/invalid`` for a cursor outside the range, and the errors of
    ///   ``get(_:at:staleness:timeout:)``.
    public func page(
        _ range: ScanRange, limit: Int, after cursor: PageCursor? = nil, timeout: Duration? = nil
    ) async throws -> KeyPage {
        try await page(range, limit: limit, after: cursor, at: nil, timeout: timeout)
    }

    /// Reads a page at a version. The page ends early after the bytes that the context allows.
    package func page(
        _ range: ScanRange, limit: Int, after cursor: PageCursor?, at version: Version?,
        timeout: Duration?
    ) async throws(TenonError) -> KeyPage {
        let scanned = try await firstItems(
            of: try KeyPage.rest(of: range, limit: limit, after: cursor),
            limit: limit + KeyPage.extraKeys, at: version, endOfCall(after: timeout)
        ) { $0.key == cursor?.key ? 0 : $0.byteCount }
        return KeyPage(scanned.items, limit: limit, after: cursor, bytesMax: readBytesMax)
    }

    static func check(scanLimit limit: Int) throws(TenonError) {
        guard limit >= 0 else {
            throw TenonError(.invalid, .notApplied, "the limit is \(limit), and must be 0 or more")
        }
    }

    static func check(pageLimit limit: Int) throws(TenonError) {
        guard (1...Limits.scanItemsMax).contains(limit) else {
            throw TenonError(
                .invalid, .notApplied,
                "the limit is \(limit), and must be from 1 to \(Limits.scanItemsMax)")
        }
    }
}
