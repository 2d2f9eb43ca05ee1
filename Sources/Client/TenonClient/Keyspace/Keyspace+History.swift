public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Versions that the tablets of a range keep for later reads (Rule S4).
extension Keyspace {
    /// Whether the keyspace is under a legal hold. Without a leader of the directory, any copy tells.
    package func isUnderLegalHold() async throws(TenonError) -> Bool {
        _ = try? await client.perform(.ask(.describe), .tablet(.directory), timeout: .seconds(2))
        let directory = try await client.directory(deadline: client.deadline(after: nil))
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
        var probe = ScanRequest(from: range.from, to: range.to, limit: 1)
        probe.holdsHistory = try await !canWaiveHistory(deadline)
        // Each acknowledged write is at or below the version of its tablet.
        guard let newest = try await askAllTablets(probe, deadline).max() else { throw noTablet }
        try await askAllTablets(range.hold(at: newest), deadline)
        return newest
    }

    /// The pause between two calls of ``holdHistory(of:at:timeout:)`` for the same version. Tablets
    /// keep the version for twice this time, so a late call does no harm.
    package static let historyRenewalInterval = Duration.seconds(300)

    /// Orders all tablets of a range to keep their history at `version`.
    package func holdHistory(
        of range: ScanRange, at version: Version, timeout: Duration? = nil
    ) async throws(TenonError) {
        try await askAllTablets(range.hold(at: version), client.deadline(after: timeout))
    }

    /// Ends this client's holds of `version`. On older nodes, they end only with their time.
    package func releaseHistory(
        of range: ScanRange, at version: Version, timeout: Duration? = nil
    ) async throws(TenonError) {
        let deadline = client.deadline(after: timeout)
        guard try await canWaiveHistory(deadline) else { return }
        var release = range.hold(at: version)
        release.holdsHistory = false
        try await askAllTablets(release, deadline)
    }

    private func canWaiveHistory(_ deadline: Instant) async throws(TenonError) -> Bool {
        try await client.directory(deadline: deadline).logic.inForce >= .aging
    }

    /// Requests the first page of each tablet of a scan. Returns the versions of the pages.
    @discardableResult
    private func askAllTablets(_ scan: ScanRequest, _ deadline: Instant) async throws(TenonError)
        -> [Version]
    {
        try await following { () async throws(TenonError) in
            var versions: [Version] = []
            for tablet in try await tablets(deadline)
            where tablet.overlaps(from: scan.from, to: scan.to) {
                var request = scan
                (request.from, request.to) = tablet.part(from: scan.from, to: scan.to)
                let answer = try await perform(
                    .ask(.scan(request)), .part(tablet.id, tablet.generation), deadline: deadline)
                guard case .page(_, _, let point) = answer else { throw answer.unexpectedAnswer }
                versions.append(point.version)
            }
            return versions
        }
    }
}

extension ScanRange {
    fileprivate func hold(at version: Version) -> ScanRequest {
        ScanRequest(from: from, to: to, limit: 0, at: version)
    }
}
