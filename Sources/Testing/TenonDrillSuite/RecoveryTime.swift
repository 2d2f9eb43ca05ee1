import TenonChecker
import TenonCore

/// The write RTO: the time from a fault until writes flow again. Writes *flow* if nearly all of
/// them succeed, and no tablet has a long pause.
///
/// Writes can stop long after the fault, for example when a log becomes full. Such an interruption
/// counts from its own start, and the write RTO is the longest interruption.
enum RecoveryTime {
    /// The shortest time for which writes must flow.
    static let windowMin = TimeSpan.seconds(1)
    /// The smallest bound for the pause between two successful writes on a tablet.
    static let pauseMin = TimeSpan.milliseconds(100)
    /// The bound for the pause, as a multiple of a tablet's usual interval between writes. The load
    /// is random: with 200 tablets, some tablet always waits for 100 ms.
    static let intervalsMax = 20
    /// The smallest share of successful writes among all writes that end in the window, in percent.
    static let successPercentMin = 99

    /// Returns the bound for the pause between two successful writes on a tablet. The usual time
    /// between them is `interval`.
    private static func pauseMax(at interval: TimeSpan) -> TimeSpan {
        max(pauseMin, interval * intervalsMax)
    }

    /// Returns the time for which writes must flow. The usual time between two writes on a tablet
    /// is `interval`.
    static func window(at interval: TimeSpan) -> TimeSpan {
        max(windowMin, pauseMax(at: interval) * 2)
    }

    /// Returns the longest time from `fault`, or from a later stop, until writes flow on all
    /// tablets. Returns nil if writes never flow, or if a tablet stops for good.
    ///
    /// - Parameter end: the end of the load; nil for the end of the last write.
    /// - Complexity: O(n log n) for n operations, and O(n) for each later stop of a whole window.
    static func afterFault(
        at fault: Instant, until end: Instant? = nil, in history: [HistoryOperation],
        tablets: Set<TabletID>
    ) -> TimeSpan? {
        var endings = Endings(history)
        let interval = endings.interval(before: fault, tabletCount: tablets.count)
        guard let end = end ?? endings.last,
            var flowsAt = endings.firstFlow(from: fault, interval: interval, tablets)
        else { return nil }
        var longest = flowsAt.since(fault)
        let rest = flowsAt..<max(flowsAt, end)
        for stop in endings.stops(in: rest, longerThan: pauseMax(at: interval), tablets) {
            longest = max(longest, stop.period.length)
            // Short stops count singly. The handovers of a rolling restart are not one outage.
            guard stop.period.length >= window(at: interval) else { continue }
            if stop.isFinal { return nil }
            guard stop.period.lowerBound >= flowsAt else { continue }
            let next = endings.firstFlow(from: stop.period.upperBound, interval: interval, tablets)
            // Just before the end of the load, writes have no time to show that they flow.
            if next == nil, stop.period.upperBound + window(at: interval) * 3 < end { return nil }
            flowsAt = next ?? end
            longest = max(longest, flowsAt.since(stop.period.lowerBound))
        }
        return longest
    }

    /// A period without a successful write on a tablet.
    private struct Stop {
        var period: Range<Instant>
        /// Whether the tablet has no later successful write.
        var isFinal: Bool
    }

    /// The writes of a history, in the order in which they ended.
    private struct Endings {
        /// The end of each write, and its tablet; nil instead of the tablet if the write failed.
        private var moments: [(at: Instant, tablet: TabletID?)] = []

        init(_ history: [HistoryOperation]) {
            moments = history.compactMap { operation in
                guard operation.isWrite, let at = operation.answeredAt else { return nil }
                let isSuccess = operation.result == .ok
                return (at, isSuccess ? operation.at?.tablet : nil)
            }.sorted { $0.at < $1.at }
        }

        var last: Instant? { moments.last?.at }

        var successes: [Instant] { moments.compactMap { $0.tablet == nil ? nil : $0.at } }

        /// Returns the usual time between two successful writes on a tablet; zero if there were too
        /// few before the fault.
        func interval(before fault: Instant, tabletCount: Int) -> TimeSpan {
            let before = successes.prefix { $0 < fault }
            guard let first = before.first, before.count > 1 else { return .zero }
            return fault.since(first) * tabletCount / before.count
        }

        /// Returns the stops that begin within `period`, in the order of their starts.
        func stops(
            in period: Range<Instant>, longerThan pauseMax: TimeSpan, _ tablets: Set<TabletID>
        ) -> [Stop] {
            var latest = Dictionary(uniqueKeysWithValues: tablets.map { ($0, period.lowerBound) })
            var stops: [Stop] = []
            for case (let at, let tablet?) in moments where at >= period.lowerBound {
                guard let last = latest[tablet] else { continue }
                latest[tablet] = at
                // After the end of the load, missing writes are no stop.
                if min(at, period.upperBound).since(last) > pauseMax {
                    stops.append(Stop(period: last..<at, isFinal: false))
                }
            }
            for last in latest.values where period.upperBound.since(last) > pauseMax {
                stops.append(Stop(period: last..<period.upperBound, isFinal: true))
            }
            return stops.sorted { $0.period.lowerBound < $1.period.lowerBound }
        }

        /// Returns the start of the first window in which writes flow; nil if there is none.
        mutating func firstFlow(
            from begin: Instant, interval: TimeSpan, _ tablets: Set<TabletID>
        ) -> Instant? {
            guard let last else { return nil }
            let (pauseMax, window) = (pauseMax(at: interval), window(at: interval))
            var earliest = begin
            // A window can start only at the beginning or at a successful write.
            for start in [begin] + successes where start >= earliest && start + window <= last {
                guard let next = obstacle(from: start, to: start + window, pauseMax, tablets)
                else { return start }
                earliest = next
            }
            return nil
        }

        /// The first write at or after the last start. Later searches begin here, because starts
        /// only increase.
        private var cursor = 0

        /// Returns nil if writes flow from `start` to `end`. Otherwise, returns the next time at
        /// which a window can begin. All windows before this time fail for the same reason.
        mutating func obstacle(
            from start: Instant, to end: Instant, _ pauseMax: TimeSpan, _ tablets: Set<TabletID>
        ) -> Instant? {
            while cursor < moments.count, moments[cursor].at < start { cursor += 1 }
            var latest: [TabletID: Instant] = [:]
            for tablet in tablets { latest[tablet] = start }
            var count = 0
            var successCount = 0
            var place = cursor
            while place < moments.count, moments[place].at < end {
                let moment = moments[place]
                count += 1
                if let tablet = moment.tablet {
                    successCount += 1
                    if moment.at.since(latest[tablet] ?? start) > pauseMax {
                        return Instant(nanoseconds: moment.at.nanoseconds - pauseMax.nanoseconds)
                    }
                    latest[tablet] = moment.at
                }
                place += 1
            }
            guard latest.values.allSatisfy({ end.since($0) <= pauseMax }) else {
                return Instant(nanoseconds: end.nanoseconds - pauseMax.nanoseconds)
            }
            let isFlowing = successCount * 100 >= count * successPercentMin
            return isFlowing ? nil : Instant(nanoseconds: start.nanoseconds + 1)
        }
    }
}
