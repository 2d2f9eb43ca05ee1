internal import TenonCore
internal import TenonLog
internal import TenonStore

/// A number that a ``Setting`` can change in a scenario, for example the number of tablets.
package enum Dimension: String, Hashable, Sendable, CaseIterable {
    /// Data tablets at the start of the cluster.
    case tablets
    /// Additional machines, whose nodes can join later.
    case spares
    /// The length of the longest value, in bytes; see ``Stretch``.
    case valueBytes = "value-bytes"
    /// The length of every key, in bytes. Split tablets get bounds of this length, but at most
    /// ``Limits/borderBytesMax``.
    case keyBytes = "key-bytes"
    /// The size of a log segment, in MiB. A server uses 64 by default, and at least 9.
    case segmentMebibytes = "segment-mib"
    /// The number of segments of a log.
    case segments
    /// The size at which a memtable is flushed, in KiB.
    case memtableKibibytes = "memtable-kib"
    /// The log that some nodes keep for slow followers, in KiB. All other nodes keep 1 KiB.
    case unevenKibibytes = "uneven-kib"
    /// The longest time of a step of background jobs that write files, in ms. Flushes, merges and
    /// snapshots are such jobs.
    case bulkMilliseconds = "bulk-ms"
    /// The smallest window of admission. With this dimension, the quota changes during the load.
    case admissionWindow = "admission-window"
    /// The retention of old versions, in ms (Rule S4).
    case retentionMilliseconds = "retention-ms"
    /// The longest pause between two pages of a scan, in ms.
    case pageMilliseconds = "page-ms"
    /// The percentage of calls that end after the first refusal or lost connection.
    case singleAttempts = "single-attempts"
    /// The percentage of calls before which the client forgets the directory.
    case oldRoutes = "old-routes"
    /// 1 if every second client reaches the nodes only through a load balancer.
    case oneAddress = "one-address"
    /// The time for which a ``SharedClient`` gathers the gets and puts of all workloads, in ms.
    case batchMilliseconds = "batch-ms"
    /// The longest pause between orders for sites, homes and allowed cities.
    case siteMilliseconds = "site-ms"
    /// The longest pause between orders that lift `--ack city`, or bring it back.
    case liftMilliseconds = "lift-ms"
    /// 1 if clients take the time from the welcome messages of nodes, and not from a correct clock.
    case welcomedTime = "welcomed-time"
    /// The rest after the load, in seconds. Then each node restarts, and immediately receives a
    /// write. Sessions expire after two thirds of this time.
    case restSeconds = "rest-s"
    /// The longest pause between two orders that turn on encryption or change keys, in ms.
    case keyMilliseconds = "key-ms"
    /// Operations per second of all clients together.
    case operations
    /// The requests per second from which load splits and moves tablets.
    case balanceAbove = "balance-above"
    /// The longest time between two orders to merge or split a tablet, in ms; see ``Merger``.
    case mergeMilliseconds = "merge-ms"
    /// The time of the load after which the previous logic version ends, in ms; see ``Upgrader``.
    case upgradeMilliseconds = "upgrade-ms"
    /// The silence after which a node's voters are replaced, in ms; see ``RepairOutages``. A
    /// cluster without cities then has at least four nodes.
    case repairMilliseconds = "repair-ms"
    /// The same silence, but without outages of its own.
    case deadMilliseconds = "dead-ms"
    /// 1 checks each change of voters; see ``PlacementChecker``. Operators then seldom use force.
    case placementChecks = "placement-checks"
    /// The data that is imported at the start, so that a copy needs space, in KiB. The logs then
    /// have their full size from the start.
    case ballastKibibytes = "ballast-kib"
    /// The pause between two scheduled comparisons of the replicas, in seconds.
    case compareSeconds = "compare-s"
    /// The number of replicas from which a node's heartbeats speak for groups with work.
    case sharedFrom = "shared-from"
    /// The time for which a node lacks processor time, and then has enough again, in ms.
    case fullMilliseconds = "full-ms"
    /// The trimmed entries that a replica archives, in percent of its tables.
    case archivePercent = "archive-percent"
    /// The number of compactions that a node runs at a time.
    case compactionTurns = "compaction-turns"
    /// 1 divides long work into the smallest slices; see `TurnBounds`.
    case tinyTurns = "tiny-turns"
    /// The length of the load and of the faults, in seconds.
    case spanSeconds = "span-s"
    /// The threads of each lane. With more than one, the nodes also have workers.
    case threads
    /// The bandwidth of the line from each city, in kbit/s. Without cities, from each node.
    case lineKilobits = "line-kbit"
    /// The time that such a line needs for its full buffer, in ms.
    case bufferMilliseconds = "buffer-ms"
    /// The length of the values of an import that fills these lines, in bytes.
    case importBytes = "import-bytes"
    /// 1 if splits cut inside the keys of a workload. Padded keys are never cut in this way.
    case innerCuts = "inner-cuts"
    /// The founding nodes, with a digit for each city: 113 stands for cities of 1, 1 and 3 nodes.
    /// With three or more cities, the default keyspace survives the loss of one.
    case cities
    /// The founding nodes of a cluster without cities, with a digit for each host: 222 stands for
    /// three hosts with two nodes each. The nodes of a host fail together (Rule G4).
    case hosts
    /// The longest round trip between two cities, in ms. Without cities, between any two nodes.
    case roundTripMilliseconds = "round-trip-ms"
    /// The time after which each of these round trips changes, in ms.
    case rerouteMilliseconds = "reroute-ms"
    /// The largest error of clocks that keep changing, in ms; see ``ClockSkewer``.
    case skewMilliseconds = "skew-ms"
    /// 1 adds the workload of this name.
    case lifetimes, stale, ledger, payday, bookings, exports, appends, instants
}

/// The changed dimensions of a scenario. The seed draws most settings. Replay files contain the
/// setting, and `tenon-sim sweep` removes the dimensions that a failure does not need.
package struct Setting: Hashable, Sendable, CustomStringConvertible {
    private var values: [Dimension: Int] = [:]

    package init() {}

    package init(_ values: [Dimension: Int]) { self.values = values }

    package subscript(dimension: Dimension) -> Int? {
        get { values[dimension] }
        set { values[dimension] = newValue }
    }

    /// The changed dimensions, in the order of their declaration.
    package var dimensions: [Dimension] { Dimension.allCases.filter { values[$0] != nil } }

    package var description: String {
        dimensions.map { "\($0.rawValue) \(values[$0] ?? 0)" }.joined(separator: ", ")
    }

    /// The setting as lines of a replay file.
    var lines: [String] { dimensions.map { "setting \($0.rawValue) \(values[$0] ?? 0)" } }

    /// Reads the words after `setting` in a line of a replay file. Returns false if these words are
    /// not a dimension and a number.
    mutating func read(_ words: ArraySlice<String>) -> Bool {
        guard words.count == 2, let name = words.first, let text = words.last,
            let dimension = Dimension(rawValue: name), let value = Int(text), value >= 0
        else { return false }
        values[dimension] = value
        return true
    }
}

/// The effects of a setting on a scenario and on the options of a cluster.
extension Setting {
    /// The dimensions that add the workload of their name.
    static let workloads: [Dimension] = [
        .lifetimes, .stale, .ledger, .payday, .bookings, .exports, .appends, .instants,
    ]

    var hasInnerCuts: Bool { self[.innerCuts] == 1 && self[.keyBytes] == nil }

    func apply(to scenario: inout Scenario) {
        scenario.tabletCount = self[.tablets] ?? scenario.tabletCount
        scenario.spareCount = self[.spares] ?? scenario.spareCount
        scenario.operationsPerSecond = self[.operations] ?? scenario.operationsPerSecond
        if let seconds = self[.spanSeconds] { scenario.span = .seconds(seconds) }
        if let seconds = self[.restSeconds] {
            scenario.sessionWindow = .seconds(max(1, seconds * 2 / 3))
        }
        if self[.repairMilliseconds] != nil, scenario.localities.isEmpty {
            scenario.nodeCount = max(scenario.nodeCount, 4)
        }
        if let digits = self[.cities], digits > 0 {
            Setting.spread(&scenario, over: digits) { "city=c\($0),dc=d\($1)" }
        } else if let digits = self[.hosts], digits > 0 {
            Setting.spread(&scenario, over: digits) { host, _ in "host=h\(host)" }
        }
    }

    /// Puts the nodes into places, which fail as a whole. Spare machines go to the places in turn.
    ///
    /// - Parameter locality: returns the locality for the numbers of a place and of a node.
    private static func spread(
        _ scenario: inout Scenario, over digits: Int, locality: (Int, Int) -> String
    ) {
        let sizes = "\(digits)".compactMap(\.wholeNumberValue).filter { $0 > 0 }
        var places = sizes.indices.flatMap { Array(repeating: $0, count: sizes[$0]) }
        scenario.nodeCount = places.count
        places += (0..<scenario.spareCount).map { $0 % sizes.count }
        scenario.localities = places.enumerated().map { locality($1, $0) }
        scenario.mix.sites = sizes.indices.map { place in
            places.indices.filter { places[$0] == place }.map { $0 + 1 }
        }
    }

    func apply(to options: inout ClusterOptions) {
        if let mebibytes = self[.segmentMebibytes] {
            options.log = LogConfiguration(segmentBytes: mebibytes << 20)
            options.retainedLogBytes = 32 << 20
        }
        options.log.segmentsReserved = self[.segments] ?? options.log.segmentsReserved
        if let kibibytes = self[.memtableKibibytes] {
            options.store = StoreConfiguration()
            options.store.memtableBytesMax = kibibytes << 10
            options.store.tableBytesMax = kibibytes << 10
            options.store.levelBytesBase = kibibytes << 12
        }
        if let milliseconds = self[.bulkMilliseconds] {
            options.bulkDelay = .microseconds(100)...(.milliseconds(max(1, milliseconds)))
        }
        if let milliseconds = self[.retentionMilliseconds] {
            options.retention = .milliseconds(milliseconds)
        }
        if let threads = self[.threads], threads > 1 {
            // Longer turns have work for several tablets.
            (options.threads, options.turnDelay) = (threads, .microseconds(300))
        }
        options.fullSpan = self[.fullMilliseconds].map { .milliseconds(max(1, $0)) }
        options.isLogReserved = self[.ballastKibibytes] != nil
        options.forcedPercent = self[.placementChecks] == 1 ? 15 : 100
        options.hasMasterKeys = self[.keyMilliseconds] != nil
        options.admissionWindowMin = self[.admissionWindow]
        options.clients.singleAttempts = self[.singleAttempts] ?? 0
        options.clients.expectsBorders = hasInnerCuts
        options.clients.oldRoutes = self[.oldRoutes] ?? 0
        options.clients.hasBalancer = self[.oneAddress] == 1
        options.clients.takesWelcomedTime = self[.welcomedTime] == 1
        options.clients.stretch.valueBytes = self[.valueBytes] ?? 0
        options.clients.stretch.keyBytes = self[.keyBytes] ?? 0
    }
}
