package import TenonCore
package import TenonWire

/// The check of each request for data by the cluster's role in its pair (Rules B8 to B10).
package final class SideCheck: Sendable {
    package let pairing: Pairing
    /// Copies of the facts that each request needs.
    package let isPrimary: Bool
    package let term: UInt32
    /// Writes that were first issued earlier may have run on the partner.
    private let sessionFloor: Timestamp
    private let isPaired: Bool

    init(_ pairing: Pairing) {
        self.pairing = pairing
        term = pairing.term
        isPaired = pairing.isPaired
        isPrimary =
            pairing.role == .primary
            || pairing.role == .yielding && isPlanted(.yieldingPrimaryWrites)
        sessionFloor = isPlanted(.promotionRunsOldWrites) ? .zero : pairing.takeover?.since ?? .zero
    }

    /// Whether all requests of a batch may pass.
    package func admits(_ batch: RequestBatch, at time: WallTime?) -> Bool {
        guard isPrimary, batch.kind.isWrite else { return isPrimary }
        return batch.members.allSatisfy { outcome(of: batch.body[$0.payload], at: time) == nil }
    }

    /// Returns the answer that ends a request; nil if the request may pass. On a standby, a read
    /// gets the version `readAt`.
    ///
    /// - Parameter time: the time of this node's next write.
    package func answer(to request: inout Request, readAt: Timestamp, at time: WallTime?) -> Answer?
    {
        // A backup needs every change (Rule B1).
        if case .backup = request.body { return nil }
        if request.header.trace.isReplay { return refusalOfReplay(request, at: time) }
        if isPrimary { return answerOfPrimary(to: request, at: time) }
        guard pairing.role == .standby else { return .refusal(notPrimary(to: request.body)) }
        let named = request.body.namedVersion
        guard request.body.readsValues, named?.isMark ?? (request.body.staleness == .any) else {
            return .refusal(notPrimary(to: request.body))
        }
        guard readAt > .zero else { return .refusal(Self.firstCopyRuns) }
        guard named == nil, !isPlanted(.standbyShowsPartialRound) else { return nil }
        return Self.pin(&request, to: readAt)
    }

    // MARK: The primary

    private func answerOfPrimary(to request: Request, at time: WallTime?) -> Answer? {
        if case .write(let command) = request.body {
            let point = ReadPoint(
                tablet: request.header.tablet, version: time.map(Timestamp.init) ?? .zero)
            return outcome(of: command, at: time).map { .outcome($0, at: point) }
        }
        guard !pairing.gaps.isEmpty, let version = request.body.namedVersion,
            pairing.gaps.contains(where: { $0.contains(version) })
        else { return nil }
        return .refusal(
            Refusal(
                .historyGone,
                "another cluster was the primary at version \(version): read the keys again"))
    }

    /// Returns the outcome of a write whose first issue is too early or too late (Rule B10).
    private func outcome(of command: Bytes, at time: WallTime?) -> Outcome? {
        var reader = ByteReader(command)
        guard let issue = (try? CommandHeader(from: &reader))?.session?.firstIssue else {
            return nil
        }
        if issue < sessionFloor { return .sessionExpired }
        guard isPaired else { return nil }
        let latest = time?.later(by: Pairing.issueLeadMax) ?? WallTime(milliseconds: 0)
        return issue.wallTime <= latest ? nil : .notRun(.firstIssuedAhead)
    }

    // MARK: The other roles

    /// Lets only the admitted follower write, and only above its mark (Rule B9).
    private func refusalOfReplay(_ request: Request, at time: WallTime?) -> Answer? {
        guard case .write = request.body else { return nil }
        let (run, mark) = request.header.trace.replayed
        guard pairing.role == .standby, run == pairing.run || isPlanted(.replacedFollowerWrites)
        else {
            // Or this node has older rules than the follower.
            return .refusal(Refusal(.unavailable, "this follower is not admitted"))
        }
        guard let time, Timestamp(time) > mark else {
            return .refusal(
                Refusal(
                    .unavailable, "this node's time has not passed the last round",
                    retryAfterMilliseconds: 5))
        }
        return nil
    }

    /// Lets a read use the version `mark`. Returns the answer to a probe, which needs no tablet.
    private static func pin(_ request: inout Request, to mark: Timestamp) -> Answer? {
        switch request.body {
        case .get(let key, _, let age): request.body = .get(key: key, at: mark, staleness: age)
        case .getMany(let keys, _, let age):
            request.body = .getMany(keys: keys, at: mark, staleness: age)
        case .scan(var scan):
            scan.at = mark
            request.body = .scan(scan)
        // The request has no field for a version, so the node gives the tablet the mark.
        case .lifetime: break
        default:
            // Other nodes may know a later mark. Each tablet counts as behind, so the client reads
            // all of them at the lowest mark (`StaleCut`).
            let point = ReadPoint(tablet: request.header.tablet, version: mark, age: .unknown)
            var probe = CutAnswer(point: point, isSteady: true, floor: .zero)
            probe.hasLeader = false
            probe.partners = CommitPartners(unknownThrough: mark.next)
            return .document(probe.encoded())
        }
        return nil
    }

    private static let firstCopyRuns = Refusal(
        .unavailable, "the standby has no whole copy yet: see `tenon standby status`",
        retryAfterMilliseconds: 500)

    private func notPrimary(to body: RequestBody) -> Refusal {
        guard pairing.role == .standby || pairing.role == .deposed else {
            return Refusal(
                .notPrimary, "the primary is changing: wait, or see `tenon standby status`",
                retryAfterMilliseconds: 50)
        }
        let offer =
            pairing.role == .standby && body.readsValues
            ? "; to read here, accept data of any age (--stale), and name no version" : ""
        let state = pairing.role == .standby ? "the standby" : "no longer the primary"
        return Refusal(
            .notPrimary,
            "this cluster is \(state): use the primary at \(pairing.partnerEndpoints)\(offer)")
    }
}

extension RequestBody {
    /// Whether the request can read the values of a version.
    fileprivate var readsValues: Bool {
        switch self {
        case .get, .lifetime, .getMany, .scan, .cut: true
        default: false
        }
    }

    /// The version that the client has got from an earlier answer, or from its user.
    fileprivate var namedVersion: Timestamp? {
        switch self {
        case .get(_, let at, _), .getMany(_, let at, _): at
        case .scan(let scan): scan.page.flatMap { (try? PageToken($0))?.version } ?? scan.at
        case .cut(let cut): cut.since ?? cut.at
        case .watch(let watch): watch.after
        default: nil
        }
    }
}
