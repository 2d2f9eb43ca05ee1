package import TenonChecker
internal import TenonCore
internal import TenonWire

extension Check {
    /// No record of an aging load is lost, and no retired record returns. This also holds for reads
    /// at old versions (Rules S4 and S13).
    package static let recordsExact = Check("no record is lost or returns")
}

/// The size of an aging load, in records.
package struct AgingSize: Sendable {
    var live: Int
    var perWrite: Int

    package init(live: Int = 48, perWrite: Int = 3) {
        self.live = live
        self.perWrite = perWrite
    }
}

extension AgingLoad.Kind {
    /// The name in scenarios and keys. Tablets are split at the names of the general workloads, and
    /// such a name lies between any two of these names.
    package var workloadName: String {
        switch self {
        case .queue: "queue"
        case .dailySet: "replaced-set"
        case .sessions: "short-sessions"
        case .window: "window"
        }
    }
}

/// Runs an ``AgingLoad`` in the first tablet. One client writes, and another client scans all
/// records, at the newest version or at an old version.
///
/// The writer repeats each write until it has the outcome (Rule S3). So the content at each version
/// is known exactly.
final class AgingWorkload: Workload {
    let clientCount = 2
    let load: AgingLoad

    private static let writer = 0
    private static let valueBytes = 200

    private let tablet: TabletID
    private let writerID: ClientID
    private let recordsPerWrite: Int
    private var draws: SeededGenerator
    /// The write whose outcome is not known yet.
    private var pending: RequestBody?
    /// The version of each write.
    private var versions: [Timestamp] = []
    /// The newest version that a node has refused, because it is below the history floor.
    private var refused = Timestamp.zero
    private var reads: [(version: Timestamp, records: [Int?])] = []

    init(_ kind: AgingLoad.Kind, _ parameters: WorkloadParameters) {
        let room = KeyRoom.rooms(of: kind.workloadName, in: parameters)[0]
        load = AgingLoad(
            kind, prefix: room.prefix, liveCount: parameters.agingSize.live,
            valueBytes: AgingWorkload.valueBytes)
        (tablet, recordsPerWrite) = (room.tablet, parameters.agingSize.perWrite)
        writerID = ClientID(high: parameters.seed, low: 1)
        draws = SeededGenerator(seed: parameters.seed)
    }

    /// The live records after all acknowledged writes.
    var live: Range<Int> { load.live(after: versions.count * recordsPerWrite) }

    func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment) -> WorkloadCall?
    {
        guard place == AgingWorkload.writer else { return moment.isClosing ? nil : nextRead() }
        if pending == nil, !moment.isClosing {
            let steps = load.steps(writing: live.upperBound..<live.upperBound + recordsPerWrite)
            // A session of the client would be replaced at each repetition.
            let number = SequenceNumber(UInt64(versions.count + 1))
            let session = Session(
                client: writerID, sequence: number,
                firstIssue: max(Timestamp(moment.wallTime), versions.last ?? .zero),
                lowWaterMark: number)
            let write = Operation.transaction(Transaction(conditions: [], then: steps))
            pending = .write(command: Bytes(Command(operation: write, session: session).encoded()))
        }
        return pending.map { WorkloadCall($0, tablet: tablet) }
    }

    /// Returns a scan, or nil for a pause. Old reads prefer the versions near the history floor.
    private func nextRead() -> WorkloadCall? {
        guard draws.happens(percent: 50) else { return nil }
        let readable = versions.filter { $0 > refused }
        let older = Array(readable.prefix(readable.count / 2))
        let scan = ScanRequest(
            from: load.keys.lower, to: load.keys.upper, limit: Limits.scanItemsMax,
            at: older.isEmpty || draws.happens(percent: 30) ? nil : draws.pick(older))
        return WorkloadCall(.scan(scan), tablet: tablet)
    }

    func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        switch (call.body, result) {
        case (.write, .answer(.outcome(.transaction(let version, true, _), _))):
            versions.append(version)
            pending = nil
        case (.scan(let scan), .answer(.page(let items, let next, let point))):
            precondition(next == nil, "the records need more than a page of \(items.count) keys")
            let records = items.map { load.record(key: $0.key, value: $0.value.bytes) }
            reads.append((scan.at ?? point.version, records))
        case (.scan(let scan), .notApplied(let refusal?)) where refusal.reason == .historyGone:
            refused = scan.at ?? refused
        default: break
        }
    }

    func failures(in sections: KeySections) -> [CheckFailure] {
        // The previous read in the order of versions. A session that it missed has expired.
        var previous: (written: Int, records: Set<Int?>) = (0, [])
        for (version, records) in reads.sorted(by: { $0.version < $1.version }) {
            let expected = certainRecords(at: version)
            let violation = load.violation(in: records, expected: expected) {
                $0 < expected.lowerBound
                    && ($0 >= previous.written || previous.records.contains($0))
            }
            if let violation { return [CheckFailure(.recordsExact, "at \(version), \(violation)")] }
            previous = (expected.upperBound, Set(records))
        }
        return []
    }

    /// The records that a read must find: the live records, and the sessions that are not due.
    private func certainRecords(at version: Timestamp) -> Range<Int> {
        // A due time is exact only to a millisecond.
        let kept = TimeSpan.milliseconds(Int(AgingLoad.lifetime.wholeMilliseconds) - 1)
        let retiredUpTo = load.kind == .sessions ? version.earlier(by: kept) : version
        return load.live(after: written(upTo: retiredUpTo)).lowerBound..<written(upTo: version)
    }

    private func written(upTo version: Timestamp) -> Int {
        versions.count { $0 <= version } * recordsPerWrite
    }
}
