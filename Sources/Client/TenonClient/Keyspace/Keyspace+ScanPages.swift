package import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The requests of a scan's page, and the instant that all its pages share (Rule S16).
extension Keyspace {
    /// The time after which a page renews the holds of the tablets that its scan has yet to reach.
    private static let renewalInterval = TimeSpan.seconds(60)

    /// Reads a page like ``scanPage(_:limit:at:staleness:page:timeout:)``. Callers within this
    /// package get a typed error.
    ///
    /// - Parameter sharesInstant: false makes a page ask no other tablet. Without `version`, each
    ///   tablet then chooses its own. With it, the caller must hold the version.
    package func readPage(
        _ range: ScanRange, limit: Int, at version: Version? = nil, staleness: Staleness = .none,
        page: ScanToken? = nil, sharesInstant: Bool = true, timeout: Duration? = nil
    ) async throws(TenonError) -> ScanPage {
        try Keyspace.check(from: range.from, to: range.to)
        try Keyspace.check(pageLimit: limit)
        let deadline = endOfCall(after: timeout)
        let scan = ScanRequest(
            from: range.from, to: range.to, limit: limit, isReversed: range.isReversed, at: version,
            staleness: staleness)
        return try await following { () async throws(TenonError) in
            let lineage = try await lineage(
                continuing: page?.origin, of: "the page token", deadline)
            // The node judges a token that does not have the named version.
            let fitsToken = version == nil || page == nil || page?.place.token?.version == version
            guard sharesInstant, fitsToken else {
                return try await read(scan, after: page, in: lineage, at: nil, deadline)
            }
            guard let page else { return try await begin(scan, of: range, in: lineage, deadline) }
            let instant = try await instant(of: page, range, in: lineage.tablets, deadline)
            return try await read(scan, after: page, in: lineage, at: instant, deadline)
        }
    }

    /// Reads the first page of a scan. Chooses its instant, unless the scan names a version.
    private func begin(
        _ scan: ScanRequest, of range: ScanRange, in lineage: Lineage, _ deadline: Instant
    ) async throws(TenonError) -> ScanPage {
        guard lineage.tablets.count(where: { $0.overlaps(from: range.from, to: range.to) }) > 1
        else {
            // The scan keeps the version of this page, also if the tablet splits.
            let page = try await read(scan, after: nil, in: lineage, at: nil, deadline)
            let instant = ScanToken.Instant(cut: Cut(at: page.at.version))
            let next = page.next.map { ScanToken($0.place, origin: $0.origin, instant: instant) }
            return ScanPage(items: page.items, next: next, at: page.at, age: page.age)
        }
        let finder = try await InstantFinder(in: self, staleness: scan.staleness, deadline)
        if let version = scan.at {
            // A stale scan must not wait for leaders.
            guard finder.canSearch, scan.staleness == .none else {
                return try await read(scan, after: nil, in: lineage, at: nil, deadline)
            }
            let heldAt = try await client.clusterTime(deadline)
            try await finder.hold(version, for: range, in: lineage.tablets)
            let instant = ScanToken.Instant(cut: Cut(at: version), heldAt: heldAt)
            return try await read(scan, after: nil, in: lineage, at: instant, deadline)
        }
        guard finder.canSearch else {
            let version =
                scan.staleness == .none ? try await holdNewest(of: [range.keys], deadline) : nil
            let instant = version.map { ScanToken.Instant(cut: Cut(at: $0)) }
            return try await read(scan, after: nil, in: lineage, at: instant, deadline)
        }
        let heldAt = try await client.clusterTime(deadline)
        let (cut, age) = try await finder.cut(of: range, in: lineage.tablets)
        let instant = ScanToken.Instant(cut: cut, heldAt: heldAt)
        let page = try await read(scan, after: nil, in: lineage, at: instant, deadline)
        return ScanPage(
            items: page.items, next: page.next, at: page.at, age: .oldest([age, page.age]))
    }

    /// Returns the instant at which a scan continues, and renews its holds if they are due.
    private func instant(
        of token: ScanToken, _ range: ScanRange, in tablets: [TabletDescriptor], _ deadline: Instant
    ) async throws(TenonError) -> ScanToken.Instant? {
        guard let place = token.place.token, var instant = token.instant else { return nil }
        guard place.version != .newest else {
            throw TenonError(
                .unavailable, .notApplied,
                "the scan has reached a tablet that did not answer when the scan began, so the "
                    + "rest is missing: start the scan again")
        }
        let now = try await client.clusterTime(deadline)
        if let heldAt = instant.heldAt,
            now.wallTime > heldAt.wallTime.later(by: Self.renewalInterval)
        {
            await renewHistory(
                of: place.rest(of: range.keys), at: instant.cut, in: tablets, deadline)
            instant.heldAt = now
        }
        return instant
    }

    private func read(
        _ scan: ScanRequest, after token: ScanToken?, in lineage: Lineage,
        at instant: ScanToken.Instant?, _ deadline: Instant
    ) async throws(TenonError) -> ScanPage {
        let step: ScanStep
        do throws(CallError) {
            step = try ScanStep(of: scan, at: token?.place, in: lineage.tablets, cut: instant?.cut)
        } catch {
            throw TenonError(error)
        }
        let answer = try await perform(
            .ask(.scan(step.request)), .clipped(to: step.tablet, of: name),
            deadline: deadline)
        guard case .page(let items, let next, let point) = answer else {
            throw answer.unexpectedAnswer
        }
        let place = step.place(after: next)
        let rest = place?.token?.rest(of: KeyInterval(lower: scan.from, upper: scan.to))
        var kept = instant
        if let rest, let instant { kept?.cut = instant.cut.clipped(to: rest) }
        return ScanPage(
            items: items.map { Item(key: $0.key, value: $0.value) },
            next: place.map { ScanToken($0, origin: lineage.origin, instant: kept) },
            at: Point(point), age: point.age)
    }
}
