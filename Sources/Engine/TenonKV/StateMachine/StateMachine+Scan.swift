package import TenonCore
package import TenonStore

/// A client's request for a page of a scan.
package struct TabletScan: Hashable, Sendable {
    /// The requested keys, which may extend beyond the tablet.
    package var interval: KeyInterval
    package var isReversed: Bool
    /// The largest number of items in the page, up to ``Limits/scanItemsMax``. 0 counts as 1.
    package var limit: Int
    /// The largest size of the page, in bytes of keys and values. A single item may be larger.
    package var bytesMax: Int
    /// The version of the read; nil for the newest. A version in the page token has precedence.
    package var version: Timestamp?
    /// The token of the previous page; nil for the first page.
    package var pageToken: Bytes?

    package init(
        _ interval: KeyInterval, isReversed: Bool = false, limit: Int = Limits.scanItemsMax,
        bytesMax: Int = Limits.scanBytesMax, version: Timestamp? = nil, pageToken: Bytes? = nil
    ) {
        self.interval = interval
        self.isReversed = isReversed
        self.limit = limit
        self.bytesMax = bytesMax
        self.version = version
        self.pageToken = pageToken
    }
}

/// A page of a scan.
package struct ScanAnswer: Hashable, Sendable {
    /// A key with its value.
    package struct Item: Hashable, Sendable {
        package var key: Bytes
        package var value: StoredValue
    }

    fileprivate var rows = PageRows()
    /// The version of the read (Rule S7).
    package var at: Timestamp
    /// The token for the next page, an encoded ``PageToken``; nil at the end of the interval. An
    /// empty page can have a token, too: after many deleted keys, or at the end of the tablet.
    package var pageToken: Bytes?

    /// The number of items.
    package var count: Int { rows.count }

    /// The item at `index`. Its key and value are slices of the page.
    package subscript(index: Int) -> Item {
        Item(key: rows.key(at: index), value: rows.value(at: index))
    }

    /// All items as an array.
    ///
    /// - Complexity: O(items).
    package var items: [Item] { rows.indices.map { self[$0] } }
}

extension StateMachine {
    /// Returns a page of a scan. The server keeps no state between pages. The token contains key
    /// and version, so all pages of a tablet show the same version.
    ///
    /// At the tablet's border, the token leads to the next tablet, which chooses its newest
    /// version. A request without any key of this tablet fails as `outsideTablet`.
    package func scan(
        _ request: TabletScan, blocks: PinnedBlocks
    ) -> StoreRead<Result<ScanAnswer, ReadError>> {
        switch place(of: request) {
        case .failure(let error): return .ready(.failure(error))
        case .success(let place):
            let inside = place.interval.clipped(to: place.bounds)
            guard !inside.isEmpty else {
                // A request for another tablet must not look like an empty page.
                guard place.interval.isEmpty else { return .ready(.failure(.outsideTablet)) }
                return .ready(.success(ScanAnswer(at: place.point.shown)))
            }
            let range = StoreRange(
                from: .user(inside.lower), to: inside.upper.map { .user($0) },
                reversed: request.isReversed,
                itemsMax: min(max(1, request.limit), Limits.scanItemsMax),
                bytesMax: min(max(1, request.bytesMax), Limits.scanBytesMax))
            switch store.scan(range, at: place.point.time, blocks: blocks) {
            case .needs(let read): return .needs(read)
            case .ready(let page):
                return .ready(.success(answer(page, place, isReversed: request.isReversed)))
            }
        }
    }

    /// The rest of the interval and the version, after the page token is decoded.
    private struct ScanPlace {
        var interval: KeyInterval
        /// The keys that the page may cover: those of the tablet in which the scan has begun.
        var bounds: KeyInterval
        var point: ReadVersion
    }

    private func place(of request: TabletScan) -> Result<ScanPlace, ReadError> {
        var interval = request.interval
        var version = request.version
        var bounds = bounds
        if let bytes = request.pageToken {
            guard let token = PageToken.decoded(bytes), token.isReversed == request.isReversed,
                token.key >= interval.lower, interval.upper.map({ token.key <= $0 }) ?? true
            else { return .failure(.badToken) }
            if request.isReversed { interval.upper = token.key } else { interval.lower = token.key }
            version = token.version ?? request.version
            bounds = bounds.clipped(to: merge.seams.formerTablet(of: token))
        }
        return point(of: version, floor: readFloor(in: interval.clipped(to: bounds))).map {
            ScanPlace(interval: interval, bounds: bounds, point: $0)
        }
    }

    private func answer(
        _ page: StorePage, _ place: ScanPlace, isReversed: Bool
    ) -> ScanAnswer {
        let token: Bytes?
        if let rest = page.rest {
            let bound = isReversed ? rest.upper?.bytes : rest.lower.bytes
            token = bound.map {
                PageToken(key: $0, version: place.point.shown, isReversed: isReversed).encoded()
            }
        } else {
            token = borderToken(of: place.interval, in: place.bounds, isReversed: isReversed)
        }
        return ScanAnswer(rows: page.rows, at: place.point.shown, pageToken: token)
    }

    /// Returns a token for the neighbor tablet if `interval` continues there, otherwise nil.
    /// `interval` overlaps this tablet.
    private func borderToken(of interval: KeyInterval, in bounds: KeyInterval, isReversed: Bool)
        -> Bytes?
    {
        let border: Bytes
        if isReversed {
            guard interval.lower < bounds.lower else { return nil }
            border = bounds.lower
        } else {
            guard let upper = bounds.upper, interval.upper.map({ $0 > upper }) ?? true else {
                return nil
            }
            border = upper
        }
        return PageToken(key: border, version: nil, isReversed: isReversed).encoded()
    }
}

extension PageToken {
    /// Returns nil if the bytes are not a valid token.
    fileprivate static func decoded(_ bytes: Bytes) -> PageToken? {
        do throws(DecodingError) {
            return try PageToken(bytes)
        } catch {
            return nil
        }
    }
}
