public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Versions that the tablets of a range keep for later reads (Rule S4).
extension Keyspace {
    /// Whether the keyspace is under a legal hold. Without a leader of the directory, any copy tells.
    package func isUnderLegalHold() async throws(TenonError) -> Bool {
        _ = try? await client.perform(.ask(.describe), .tablet(.directory), timeout: .seconds(2))
        let directory = try await client.directory(deadline: endOfCall(after: nil))
        return directory.keyspace(named: name).map { !directory.safeguards[$0.id].holds.isEmpty }
            ?? false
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
    /// A single scan needs no such version, because it shows one instant by itself.
    ///
    /// - Parameters:
    ///   - range: The keys that you will read. Without a range, it is the whole keyspace.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Throws: The same errors as ``get(_:at:staleness:timeout:)``.
    public func holdNewestVersion(
        of range: ScanRange = ScanRange(), timeout: Duration? = nil
    ) async throws -> Version {
        try Keyspace.check(from: range.from, to: range.to)
        return try await holdNewest(of: [range.keys], endOfCall(after: timeout))
    }

    func holdNewest(of ranges: [KeyInterval], _ deadline: Instant) async throws(TenonError)
        -> Version
    {
        let newest = try await newestVersion(in: ranges, deadline)
        for range in ranges {
            let keys = ScanRange(from: range.lower, to: range.upper)
            try await askAllTablets(keys.hold(at: newest), deadline)
        }
        return newest
    }

    /// Returns a version that includes each acknowledged write to the ranges; zero without ranges.
    /// Their tablets can be read at this version for a whole retention.
    ///
    /// - Parameter ranges: a normal list.
    func newestVersion(in ranges: [KeyInterval], _ deadline: Instant) async throws(TenonError)
        -> Version
    {
        for range in ranges { try Keyspace.check(from: range.lower, to: range.upper) }
        let finder = try await InstantFinder(in: self, deadline)
        guard finder.canSearch else { return try await highestVersion(in: ranges, deadline) }
        return try await following { () async throws(TenonError) in
            try await finder.snapshotVersion(
                of: CutSearch.Part.parts(of: ranges, in: try await tablets(deadline)))
        }
    }

    /// Returns the highest version of the tablets. Each acknowledged write is at or below it.
    private func highestVersion(in ranges: [KeyInterval], _ deadline: Instant)
        async throws(TenonError) -> Version
    {
        // Each probe returns a value. With a bound for the bytes, a tablet sends one at a time.
        let width = readBytesMax == .max ? Keyspace.tabletsAskedAtOnce : 1
        let versions = try await ranges.mapCalls(width: width) { range async throws(TenonError) in
            var probe = ScanRequest(from: range.lower, to: range.upper, limit: 1)
            probe.holdsHistory = false
            guard let newest = try await askAllTablets(probe, deadline).max() else {
                throw noTablet
            }
            return newest
        }
        return versions.max() ?? .zero
    }

    /// The pause between two calls of ``holdHistory(of:at:timeout:)`` for the same version. Tablets
    /// keep the version for twice this time, so a late call does no harm.
    package static let historyRenewalInterval = Duration.seconds(300)

    /// Orders all tablets of a range to keep their history at `version`.
    package func holdHistory(
        of range: ScanRange, at version: Version, timeout: Duration? = nil
    ) async throws(TenonError) {
        try await askAllTablets(range.hold(at: version), endOfCall(after: timeout))
    }

    /// The keys of a tablet that has not confirmed a hold, and the reason.
    package typealias HoldFailure = (keys: KeyInterval, error: TenonError)

    /// Renews the holds of a range. Each tablet has its own timeout, so that a failure costs no
    /// other tablet its hold.
    ///
    /// - Returns: the failures, in the order of keys.
    package func renewHistory(of range: ScanRange, at version: Version) async throws(TenonError)
        -> [HoldFailure]
    {
        try await withEachTablet(of: range, endOfCall(after: nil)) { tablet in
            do throws(TenonError) {
                _ = try await ask(tablet, range.hold(at: version), endOfCall(after: nil))
                return HoldFailure?.none
            } catch {
                guard error.kind != .moved, error.kind != .cancelled else { throw error }
                return (tablet.keys, error)
            }
        }.compactMap(\.self)
    }

    /// Renews the holds of a scan's remaining keys. A tablet that is down may return before its hold
    /// ends, so a failure is no error, and costs at most half of the time until `deadline`.
    func renewHistory(
        of keys: KeyInterval, at cut: Cut, in tablets: [TabletDescriptor], _ deadline: Instant
    ) async {
        let patience = now.halfway(to: deadline)
        let holds = tablets.map { ($0, $0.keys.clipped(to: keys)) }.filter { !$1.isEmpty }
            .flatMap { tablet, part in
                cut.clipped(to: part).sections.filter { $0.version != .newest }
                    .map {
                        (tablet, ScanRange(from: keys.lower, to: keys.upper).hold(at: $0.version))
                    }
            }
        _ = try? await holds.map(width: Keyspace.tabletsAskedAtOnce) {
            try? await ask($0.0, $0.1, patience)
        }
    }

    /// Ends this client's holds of `version`.
    package func releaseHistory(
        of range: ScanRange, at version: Version, timeout: Duration? = nil
    ) async throws(TenonError) {
        let deadline = endOfCall(after: timeout)
        var release = range.hold(at: version)
        release.holdsHistory = false
        try await askAllTablets(release, deadline)
    }

    /// Requests the first page of each tablet of a scan. Returns the versions of the pages.
    @discardableResult
    private func askAllTablets(_ scan: ScanRequest, _ deadline: Instant) async throws(TenonError)
        -> [Version]
    {
        try await withEachTablet(of: ScanRange(from: scan.from, to: scan.to), deadline) {
            try await ask($0, scan, deadline)
        }
    }

    private func ask(_ tablet: TabletDescriptor, _ scan: ScanRequest, _ deadline: Instant)
        async throws(TenonError) -> Version
    {
        var request = scan
        (request.from, request.to) = tablet.part(from: scan.from, to: scan.to)
        let answer = try await perform(
            .ask(.scan(request)), .clipped(to: tablet, of: name), deadline: deadline)
        context?.claim?.release(tablet.id)
        guard case .page(_, _, let point) = answer else { throw answer.unexpectedAnswer }
        return point.version
    }

    /// The number of tablets for which ``withEachTablet(of:_:_:)`` waits at the same time.
    private static let tabletsAskedAtOnce = 16

    /// Runs `body` for several tablets at a time, and returns the results in the order of keys.
    /// After a split or a merge, all tablets are asked again.
    ///
    /// - Parameter deadline: the end of the first wait for the list of tablets.
    func withEachTablet<Value: Sendable>(
        of range: ScanRange, _ deadline: Instant,
        _ body: @escaping @Sendable (TabletDescriptor) async throws -> Value
    ) async throws(TenonError) -> [Value] {
        var deadline = deadline
        return try await following { () async throws(TenonError) in
            let all = try await tablets(deadline).filter {
                $0.overlaps(from: range.from, to: range.to)
            }
            do {
                return try await all.map(width: Keyspace.tabletsAskedAtOnce, body)
            } catch {
                deadline = max(deadline, endOfCall(after: nil))
                throw error as? TenonError ?? TenonError(.cancelled, .unknown, "\(error)")
            }
        }
    }
}

extension ScanRange {
    fileprivate func hold(at version: Version) -> ScanRequest {
        ScanRequest(from: from, to: to, limit: 0, at: version)
    }
}
