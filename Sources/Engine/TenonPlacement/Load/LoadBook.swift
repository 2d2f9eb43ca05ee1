package import TenonCore

/// The load of tablets and nodes, as the directory's leader knows it from each ``LoadReport``.
///
/// The book is only in memory. A new leader of the directory fills its own book within a second.
package struct LoadBook: Sendable {
    /// The recent load of a tablet.
    struct Entry: Sendable {
        /// The last report of the tablet.
        var latest: LoadReport.Tablet
        /// The sender of that report.
        var node: NodeID
        fileprivate var reportedAt: Instant
        /// The rates of the last reports in this generation, oldest first.
        fileprivate var rates: [Int] = []

        /// The mean rate, in requests per second. After a split, the rate is at first an estimate.
        var rate: Int { rates.isEmpty ? latest.rate : rates.reduce(0, +) / rates.count }
    }

    /// The number of reports whose mean is the rate of a tablet.
    private static let ratesMax = 4
    /// The age at which a report no longer counts.
    private static let ageMax = TimeSpan.seconds(3)
    /// The time for which a tablet keeps its place after its load has ended. So the next burst finds
    /// the tablets where the last burst has put them.
    package static let afterglow = TimeSpan.seconds(60)

    /// The requests per second of the whole cluster from which load counts; 0 for never.
    private var threshold = 0
    /// Whether the load has reached the threshold, and has not fallen below half of it since.
    package private(set) var isBusy = false
    private var entries: [TabletID: Entry] = [:]
    /// The sum of each node's last report, and the part of that sum without entries.
    private var nodes: [NodeID: (rate: Int, otherRate: Int, reportedAt: Instant)] = [:]
    private var placedUntil: [TabletID: Instant] = [:]
    /// The same for the tablets whose leaders have much work.
    private var neededUntil: [TabletID: Instant] = [:]
    private(set) var processors = ProcessorBook()
    /// The time by which all nodes have reported; nil before the first report.
    private var completeAt: Instant?

    package init() {}

    /// Returns the requests per second that each part of a split needs. A smaller difference between
    /// two nodes causes no step.
    package static func partRateMin(threshold: Int) -> Int { max(1, threshold / 32) }

    /// ``partRateMin(threshold:)`` for the threshold in force.
    var partRateMin: Int { LoadBook.partRateMin(threshold: threshold) }

    // MARK: Events

    /// Takes the report of a node.
    ///
    /// - Parameter threshold: the setting `--balance-above` of the directory's leader.
    package mutating func take(
        _ report: LoadReport, from node: NodeID, threshold: Int, now: Instant
    ) {
        self.threshold = threshold
        let completeAt = self.completeAt ?? now + LoadBook.ageMax
        self.completeAt = completeAt
        nodes[node] = (
            report.tablets.reduce(report.otherRate) { $0 + $1.rate }, report.otherRate, now
        )
        updateBusy(now: now)
        processors.expire(at: LoadBook.ageMax, now: now)
        if let percent = report.busyPercent { processors.take(percent, from: node, now: now) }
        let isWorking = report.busyPercent ?? 100 >= LoadReport.workingPercent
        // The other rate now contains the tablets that are no longer among the busiest.
        if report.otherRate > 0 {
            let listed = Set(report.tablets.map(\.id))
            entries = entries.filter { $0.value.node != node || listed.contains($0.key) }
        }
        for tablet in report.tablets {
            var rates: [Int] = []
            if let known = entries[tablet.id] {
                guard known.latest.generation <= tablet.generation else { continue }
                if known.latest.generation == tablet.generation { rates = known.rates }
            }
            entries[tablet.id] = Entry(
                latest: tablet, node: node, reportedAt: now,
                rates: rates.suffix(LoadBook.ratesMax - 1) + [tablet.rate])
            // Until all nodes have reported, the cluster may be busy. A new leader of the directory
            // must not undo the work of its predecessor meanwhile.
            guard tablet.rate * 16 >= partRateMin, isBusy || now < completeAt else { continue }
            placedUntil[tablet.id] = isBusy ? now + LoadBook.afterglow : completeAt
            if isWorking { neededUntil[tablet.id] = placedUntil[tablet.id] }
        }
    }

    /// Divides the rate of a tablet that was split, so that the planner need not wait for reports.
    mutating func divide(_ split: LoadSplit, newTablet: TabletID, now: Instant) {
        guard let whole = entries[split.tablet], whole.latest.generation == split.generation else {
            return
        }
        let below = whole.rate * split.cut.percentBelow / 100
        for (id, rate) in [(split.tablet, below), (newTablet, whole.rate - below)] {
            entries[id] = Entry(
                latest: LoadReport.Tablet(id: id, generation: split.generation.next, rate: rate),
                node: whole.node, reportedAt: now)
            placedUntil[id] = now + LoadBook.afterglow
            neededUntil[id] = placedUntil[id]
        }
    }

    /// Forgets old reports.
    mutating func expire(now: Instant) {
        entries = entries.filter { now < $0.value.reportedAt + LoadBook.ageMax }
        placedUntil = placedUntil.filter { now < $0.value }
        neededUntil = neededUntil.filter { now < $0.value }
        processors.expire(at: LoadBook.ageMax, now: now)
        updateBusy(now: now)
    }

    private mutating func updateBusy(now: Instant) {
        nodes = nodes.filter { now < $0.value.reportedAt + LoadBook.ageMax }
        // Tidy: a sum has no order.
        let total = nodes.values.reduce(0) { $0 + $1.rate }
        isBusy = threshold > 0 && (isBusy ? total * 2 : total) >= threshold
    }

    // MARK: Answers

    /// The recent load of a tablet; nil without a recent report.
    subscript(tablet: TabletID) -> Entry? { entries[tablet] }

    /// Returns the requests per second of a node's tablets that have no entry.
    func otherRate(of node: NodeID) -> Int { nodes[node]?.otherRate ?? 0 }

    /// Whether load decides the leader and the borders of a tablet. The balance of counts and
    /// automatic merges leave such a tablet alone, or they would undo the steps for load.
    package func isPlacedByLoad(_ tablet: TabletID, now: Instant) -> Bool {
        // A new leader of the directory would wait for `LoadSteps.patience` again.
        if tablet == .directory { return isBusy }
        return placedUntil[tablet].map { now < $0 } ?? false
    }

    /// Whether the borders of a tablet buy processor time: it has load, on a node with much work.
    package func needsBorders(_ tablet: TabletID, now: Instant) -> Bool {
        neededUntil[tablet].map { now < $0 } ?? false
    }

    /// Whether a node has no processor time left.
    package func isFull(_ node: NodeID) -> Bool { processors.isFull(node, for: .zero) }

    /// Whether the transactions between neighbouring tablets cost more than their leaders gain by
    /// sharing the load.
    package func isSlowedByBorders(_ neighbours: [TabletID]) -> Bool {
        let members = Set(neighbours)
        var (all, parts) = (0, 0)
        var led: [NodeID: Int] = [:]
        for entry in neighbours.compactMap({ entries[$0] }) {
            let inner = entry.latest.partners.filter { members.contains($0.tablet) }
            all += entry.rate
            parts += entry.rate * min(100, inner.reduce(0) { $0 + $1.percent }) / 100
            led[entry.node, default: 0] += entry.rate
        }
        // Tidy: a maximum has no order.
        guard parts >= partRateMin, let busiest = led.values.max() else { return false }
        // Without the borders, two parts would be one transaction.
        let crossing = parts / 2
        let local = all - parts
        let costPercent = (local + crossing * RequestSample.crossingFactor) * 100 / (all - crossing)
        let leadersPercent = all * 100 / busiest
        // Three voters repeat each write, so many leaders gain only a third of their number. No
        // gain makes up for a threefold cost, and noise must not pass for a cost.
        let gainPercent = min(leadersPercent, max(200, leadersPercent / 3))
        return costPercent >= min(max(125, gainPercent), 300)
    }
}
