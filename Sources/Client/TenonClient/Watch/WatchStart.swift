internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Finds the versions after which a new watch begins.
///
/// No transaction lies partly before these versions and partly behind them (Rule D5). If the keys
/// rest during the search, each tablet keeps its own version, which costs no log entry.
struct WatchStart: Sendable {
    /// The number of tablets that are asked at the same time.
    private static let width = 128

    let keyspace: Keyspace
    let range: ScanRange
    let deadline: Instant

    /// Returns a part for each tablet of the range.
    func find(atOneVersion needsOneVersion: Bool) async throws(TenonError) -> [WatchPosition.Part] {
        try await keyspace.following { () async throws(TenonError) in
            let tablets = try await keyspace.listedTablets(deadline).filter {
                $0.overlaps(from: range.from, to: range.to)
            }
            guard !tablets.isEmpty else { throw keyspace.noTablet }
            let parts = try await read(tablets, at: nil)
            let versions = parts.map(\.version)
            if versions.allSatisfy({ $0 == versions[0] }) { return parts }
            if !needsOneVersion, try await areOneInstant(versions, of: tablets) { return parts }
            return try await read(tablets, at: versions.max())
        }
    }

    private func areOneInstant(_ versions: [Version], of tablets: [TabletDescriptor])
        async throws(TenonError) -> Bool
    {
        if isPlanted(.watchStartsInsideCommit) { return true }
        let parts = tablets.map {
            InstantFinder.Part($0, ranges: [range.keys.clipped(to: $0.keys)])
        }
        return try await InstantFinder(in: keyspace, deadline).confirm(parts, readAt: versions)
    }

    /// Reads each tablet, and returns the versions of the reads. All later writes of a tablet get
    /// higher versions.
    private func read(_ tablets: [TabletDescriptor], at version: Version?)
        async throws(TenonError) -> [WatchPosition.Part]
    {
        try await tablets.mapCalls(width: Self.width) { tablet async throws(TenonError) in
            let (from, to) = tablet.part(from: range.from, to: range.to)
            var scan = ScanRequest(from: from, to: to, limit: 1, at: version)
            // No further page follows.
            scan.holdsHistory = false
            let question: RequestBody =
                range.isSingleKey ? .get(key: from, at: version) : .scan(scan)
            switch try await keyspace.perform(
                .ask(question), .clipped(to: tablet, of: keyspace.name),
                deadline: deadline)
            {
            case .value(_, let point), .page(_, _, let point):
                return WatchPosition.Part(from: from, to: to, version: point.version)
            case let other: throw other.unexpectedAnswer
            }
        }
    }
}
