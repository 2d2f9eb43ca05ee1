import TenonCore
import TenonWire

/// The recent past of a node: events, slow operations, and points for seconds and minutes.
struct Journal {
    /// The number of events of one kind that a second may add. After the loss of a node, thousands
    /// of tablets report new leaders, which must not displace all other events.
    private static let burstMax = 8

    private(set) var events = Ring<NodeEvent>(capacity: NodeEvent.keptMax)
    private(set) var slowOperations = Ring<SlowOperation>(capacity: SlowOperation.keptMax)
    private(set) var history = Ring<HistoryPoint>(capacity: HistoryPoint.keptMax)
    private(set) var minutes = Ring<HistoryPoint>(capacity: HistoryPoint.minutesMax)
    /// The points of the minute that has not ended.
    private var openMinute: [HistoryPoint] = []
    /// The number of events of each kind since the node's start.
    private(set) var counts: [Notice.Event: UInt64] = [:]
    /// For each kind, the current second, its number of listed events, and the number of the last.
    private var bursts: [Notice.Event: (second: UInt64, listed: Int, number: Int)] = [:]
    private var listedCount = 0
    /// The totals at the last point; nil before the first reading.
    private var totals: Totals?

    mutating func add(_ notice: Notice, at time: WallTime) {
        counts[notice.event, default: 0] += 1
        // Each election changes the roles of all replicas several times. Only the log has these steps.
        guard notice.event != .roleChanged else { return }
        let second = time.milliseconds / 1_000
        let burst = bursts[notice.event].flatMap { $0.second == second ? $0 : nil }
        if let burst, burst.listed >= Journal.burstMax, listedCount - burst.number < events.count {
            return events[age: listedCount - burst.number].repeats += 1
        }
        events.append(NodeEvent(notice, at: time))
        listedCount += 1
        bursts[notice.event] = (second, (burst?.listed ?? 0) + 1, listedCount)
    }

    mutating func add(_ operation: SlowOperation) { slowOperations.append(operation) }

    /// Adds the point for the time since the last reading.
    mutating func add(_ current: Totals, at time: WallTime) {
        defer { totals = current }
        if let totals { add(current.point(since: totals, at: time)) }
    }

    mutating func add(_ point: HistoryPoint) {
        history.append(point)
        let minute = (openMinute.first ?? point).time.milliseconds / 60_000
        // While the cluster's time stands still, a minute has no end.
        if minute != point.time.milliseconds / 60_000 || openMinute.count == HistoryPoint.keptMax {
            let end = WallTime(milliseconds: (minute + 1) * 60_000)
            minutes.append(HistoryPoint(summarizing: exchange(&openMinute, with: []), at: end))
        }
        openMinute.append(point)
    }
}

/// The figures of a reading from which a ``HistoryPoint`` is computed.
struct Totals {
    private var writes = DurationHistogram()
    private var reads = DurationHistogram()
    private var refusals: UInt64 = 0
    private var unknownOutcomes: UInt64 = 0
    private let logSyncs: DurationHistogram
    private let loopTurns: DurationHistogram
    private let counters: NodeStatus.Counters
    private let uptimeMilliseconds: UInt64
    private let leaders: Int

    init(_ reading: NodeReading) {
        (logSyncs, loopTurns) = (reading.metrics.logSyncs, reading.metrics.loopTurns)
        counters = reading.summary.counters
        uptimeMilliseconds = reading.summary.uptimeMilliseconds
        leaders = reading.replicas.count { $0.status.role == "leader" }
        for keyspace in reading.metrics.keyspaces where keyspace.id?.isSystem != true {
            for kind in RequestKind.allCases where kind != .control {
                if kind.isWrite {
                    writes.add(keyspace[kind].duration)
                } else {
                    reads.add(keyspace[kind].duration)
                }
            }
            for reason in Refusal.Reason.allCases where !reason.isRedirection {
                refusals += keyspace[reason]
            }
            unknownOutcomes += keyspace.unknownOutcomes
        }
    }

    fileprivate func point(since earlier: Totals, at time: WallTime) -> HistoryPoint {
        let milliseconds = max(1, uptimeMilliseconds - earlier.uptimeMilliseconds)
        // A sum falls if a keyspace is dropped.
        func rate(_ total: (Totals) -> UInt64) -> UInt64 {
            let rise = total(self) - min(total(self), total(earlier))
            return (rise * 1_000 + milliseconds / 2) / milliseconds
        }
        func p99(_ histogram: (Totals) -> DurationHistogram) -> UInt64 {
            (histogram(self).since(histogram(earlier)).percentile(99) ?? .zero).nanoseconds / 1_000
        }
        var point = HistoryPoint(at: time)
        (point[.writes], point[.reads]) = (rate(\.writes.count), rate(\.reads.count))
        (point[.refusals], point[.unknownOutcomes]) = (rate(\.refusals), rate(\.unknownOutcomes))
        (point[.writeP99Micros], point[.readP99Micros]) = (p99(\.writes), p99(\.reads))
        (point[.logSyncP99Micros], point[.loopTurnP99Micros]) = (p99(\.logSyncs), p99(\.loopTurns))
        point[.cpuMicros] = rate(\.counters.cpuMicroseconds)
        point[.memoryMiB] = counters.memoryResidentBytes >> 20
        point[.logKiB] = rate(\.counters.logBytesWritten) >> 10
        point[.leaders] = UInt64(leaders)
        return point
    }
}
