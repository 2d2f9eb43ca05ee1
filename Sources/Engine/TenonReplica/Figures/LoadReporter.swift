package import TenonCore
import TenonKV
import TenonNodeSettings
import TenonPeerWire
package import TenonPlacement
import TenonRaft
package import TenonWire

/// Measures the load of the tablets that a node leads, for the directory's leader.
///
/// Only tablets with recent requests have a ``LoadMeter``, so idle tablets cost nothing.
package struct LoadReporter {
    /// The number of tablets whose keys a node samples, busiest first.
    private static let sampledMax = 8
    /// The ``busyPercent`` from which a node reports, even if it leads no tablet with requests.
    private static let idlePercent = 15

    /// The share of its processor time that the node has used lately. Only the server can measure
    /// it.
    private var busyPercent = 0
    /// The tablets that have a meter.
    private var metered: Set<TabletID> = []
    private var nextReport = Instant.zero
    /// The last report and its receiver; nil if the node had no work.
    private var last: (report: LoadReport, receiver: NodeID)?

    /// Creates a reporter that has counted no request.
    package init() {}

    /// Notes the share of its processor time that the node has used in about the last second.
    ///
    /// - Returns: whether the node now lacks processor time.
    package mutating func observe(busyPercent: Int, wasFull: Bool) -> Bool {
        self.busyPercent = busyPercent
        return LoadReport.isFull(at: busyPercent, wasFull: wasFull)
    }

    /// Counts a request that only the tablet's leader can serve.
    package mutating func count(_ body: RequestBody, on tablet: Tablet, now: Instant) {
        guard let isSampleDue = tablet.load?.count() else { return begin(tablet, now: now) }
        guard isSampleDue else { return }
        let (id, bytesMax) = (tablet.id, tablet.configuration.sampledKeyBytesMax)
        tablet.load?.sample(body, among: 1, on: id, keyBytesMax: bytesMax)
    }

    /// Counts each request of a batch.
    package mutating func count(_ batch: RequestBatch, on tablet: Tablet, now: Instant) {
        guard var meter = tablet.load.take() else { return begin(tablet, now: now) }
        for member in batch.members where meter.count() {
            meter.sample(
                batch.request(of: member).body, among: batch.members.count, on: tablet.id,
                keyBytesMax: tablet.configuration.sampledKeyBytesMax)
        }
        tablet.load = meter
    }

    private mutating func begin(_ tablet: Tablet, now: Instant) {
        guard !tablet.record.keyspace.isSystem else { return }
        metered.insert(tablet.id)
        tablet.load = LoadMeter(
            generation: tablet.generation, term: tablet.raft.term, now: now)
    }

    /// Returns the report to send now. A new leader of the directory gets the last report at once.
    package mutating func takeReport(
        for receiver: NodeID, of tablets: TabletTable, in version: ClusterVersion, now: Instant
    ) -> LoadReport? {
        if now >= nextReport {
            nextReport = now + LoadReport.interval
            let busy = version >= .safeDefaults ? min(busyPercent, 100) : nil
            last = measure(tablets, busy: busy, now: now).map { ($0, NodeID(0)) }
        }
        guard receiver != NodeID(0), last?.receiver != receiver else { return nil }
        last?.receiver = receiver
        return last?.report
    }

    private mutating func measure(_ tablets: TabletTable, busy: Int?, now: Instant) -> LoadReport? {
        var rates: [(tablet: Tablet, rate: Int)] = []
        for id in exchange(&metered, with: []).sorted() {
            guard let tablet = tablets.peek(id), var meter = tablet.load.take(),
                tablet.raft.role == .leader, meter.term == tablet.raft.term,
                meter.generation == tablet.generation
            else { continue }
            let rate = meter.endWindow(now: now)
            if let rate { rates.append((tablet, rate)) }
            guard rate != 0 else { continue }
            tablet.load = meter
            metered.insert(id)
        }
        guard !rates.isEmpty || busy ?? 0 >= LoadReporter.idlePercent else { return nil }
        rates.sort { $0.rate > $1.rate }
        let loads = rates.enumerated().map { rank, measured in
            LoadReporter.load(of: measured.tablet, rate: measured.rate, rank: rank, busy: busy)
        }
        return LoadReport(
            tablets: Array(loads.prefix(LoadReport.tabletsMax)),
            otherRate: loads.dropFirst(LoadReport.tabletsMax).reduce(0) { $0 + $1.rate },
            busyPercent: busy)
    }

    /// Returns the load of a tablet, and decides whether its meter takes samples from now on.
    private static func load(of tablet: Tablet, rate: Int, rank: Int, busy: Int?)
        -> LoadReport.Tablet
    {
        var load = LoadReport.Tablet(id: tablet.id, generation: tablet.generation, rate: rate)
        let partRateMin = LoadBook.partRateMin(threshold: tablet.configuration.balanceAboveRate)
        let (mode, bounds) = (tablet.settings.loadSplits, tablet.machine.bounds)
        let isAutomatic = mode == .auto && busy != nil
        let needsCuts = mode == .on || isAutomatic && busy ?? 0 >= LoadReport.workingPercent
        let needsPartners = isAutomatic && (!bounds.lower.isEmpty || bounds.upper != nil)
        // While the store cannot write its files, the tablet cannot be split (Rule L6).
        guard rank < sampledMax, rate >= 2 * partRateMin, needsCuts || needsPartners,
            !tablet.storeWork.isFailing
        else {
            tablet.load?.endSampling()
            return load
        }
        tablet.load?.beginSampling(rate: rate)
        guard let samples = tablet.load?.samples else { return load }
        if needsPartners { load.partners = samples.partners() }
        if needsCuts {
            // A read can begin at a future key of a sequence (Rule S15).
            load.cuts = samples.cuts().filter {
                $0.key > bounds.lower && bounds.contains($0.key)
                    && !AppendedKey.hasFutureKeys(around: $0.key, after: tablet.machine.lastVersion)
            }
        }
        return load
    }
}
