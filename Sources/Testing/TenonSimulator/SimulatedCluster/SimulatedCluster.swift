package import TenonCore
internal import TenonDataDirectory
package import TenonKV
package import TenonLog
internal import TenonNode
package import TenonNodeSettings
package import TenonStore
internal import TenonWire

/// A cluster of complete nodes in one process, under virtual time.
///
/// The nodes, logs and stores are the real ones. The disks, links and clients are simulated. The
/// seed decides everything that happens.
///
/// Virtual time passes only in ``run(for:)`` and ``run(within:every:until:)``. The cluster performs
/// the effects of a node's turn as separate steps, some virtual time later:
///
/// | Effect | Performed | Reported to the node |
/// |---|---|---|
/// | log work | after half of a random delay, by the real `Log` | after the other half |
/// | job | when its lane is free, after a random delay | at once |
/// | frame to a peer | delivered in order after a random delay, or after the link has healed | |
///
/// If a node crashes before a step is performed, the work is lost. If a node crashes between
/// performance and report, the work is done, but the node does not know this.
package final class SimulatedCluster {
    package let options: ClusterOptions
    /// The length of the longest value that a fault has written, in bytes.
    var longestFaultValue = 0
    package private(set) var now = Instant(nanoseconds: 1_000_000_000)
    /// The machines, by rank: node 1 has rank 0.
    package let hosts: [SimulatedHost]
    var queue = EventQueue()
    /// The master keys of all nodes, with ``ClusterOptions/hasMasterKeys``.
    package let keyService = SimulatedKeyService()
    var generator: SeededGenerator
    /// The links between nodes. Each ordered pair of nodes has two links, for consensus and for
    /// bulk data.
    var links: [SimulatedLink] = []
    /// The directions that a network cut interrupts at the moment.
    var cuts: Set<Way> = []
    package var distances = Distances()
    var connections: [ClientLink] = []
    /// The line of each machine whose city has one.
    var lines: [NodeID: SimulatedLine] = [:]
    /// The present disturbances of the network.
    var disturbances: [(number: Int, disturbance: Disturbance)] = []
    var disturbanceCount = 0
    /// The time at which all faults will have ended; nil if that time is unknown. A limit on the
    /// bandwidth holds no frame beyond this time.
    package var faultsEnd: Instant?
    /// The keyspaces of tablets that were created during the run. All other tablets belong to the
    /// default keyspace.
    package var keyspaces: [TabletID: KeyspaceID] = [:]
    /// Observes every step.
    package var observer: (any ClusterObserver)?
    /// Runs after each turn of a node, for a check that only some scenarios need.
    var afterTurn: ((SimulatedHost) -> Void)?
    var chronicle = Chronicle()
    /// Whether every client retries, whatever its manners are. Set after all faults are healed,
    /// because every request must succeed then.
    package var areClientsPatient = false
    /// Whether ``makeDisksFast()`` has ended the slowness of all disks.
    var areDisksFast = false
    /// The number of starts of nodes so far.
    package internal(set) var startCount = 0
    /// The latest time of a clock that an operator has accepted; zero if there is none.
    var acceptedTime = Timestamp.zero
    /// The number of events so far.
    package private(set) var eventCount = 0
    private var clientCount = 0
    /// The client that ``call(_:tablet:within:)`` and the functions based on it use.
    package lazy var client = makePatientClient()

    /// Creates a cluster whose nodes are not started yet.
    package init(_ options: ClusterOptions) {
        self.options = options
        generator = SeededGenerator(seed: options.seed)
        hosts = (1...options.nodeCount + options.spareCount).map { number in
            SimulatedHost(
                id: NodeID(UInt32(number)), name: "n\(number)",
                disk: SimulatedDisk(seed: options.seed &* 31 &+ UInt64(number)),
                isJoining: number > options.nodeCount)
        }
        for host in hosts { host.disk.hasWarmPages = true }
        for from in hosts {
            for to in hosts where from.id != to.id {
                for stream in [PeerStream.consensus, .bulk] {
                    links.append(SimulatedLink(from: from, to: to, stream: stream))
                }
            }
        }
    }

    deinit {
        // A process and its client links refer to each other. This ends the reference cycle.
        for host in hosts { host.process?.clientLinks = [:] }
    }

    /// The number of founding Raft groups: the directory and the data tablets.
    package var groupCount: Int { options.tabletCount + 1 }

    package func host(_ node: Int) -> SimulatedHost { hosts[node - 1] }

    /// The highest epoch of the running nodes. Raw requests use this epoch.
    package var epoch: Epoch { hosts.compactMap { $0.node?.identity.epoch }.max() ?? .first }

    /// The right wall time, which clients use.
    package var wallTime: WallTime {
        WallTime(milliseconds: 1_700_000_000_000 + now.nanoseconds / 1_000_000)
    }

    /// The wall time that a host's clock shows.
    func wallTime(of host: SimulatedHost) -> WallTime {
        let milliseconds = Int64(wallTime.milliseconds) + host.clock.wallOffset
        return WallTime(milliseconds: UInt64(milliseconds))
    }

    /// Creates a client with its own session.
    ///
    /// - Parameter manners: the client's behaviour; nil for the behaviour in
    ///   ``ClusterOptions/clients``.
    package func makeClient(_ manners: ClientManners? = nil) -> SimulatedClient {
        clientCount += 1
        return SimulatedClient(
            self, number: clientCount, id: ClientID(using: &generator),
            manners ?? options.clients)
    }

    /// Creates a client that retries until it has an answer, as an operator's command does.
    package func makePatientClient() -> SimulatedClient {
        var manners = options.clients
        manners.singleAttempts = 0
        return makeClient(manners)
    }

    /// Creates a patient client with the certificate of a principal.
    func makePatientClient(named name: String) -> SimulatedClient {
        let client = makePatientClient()
        client.credential = Credential(
            .client(name), serial: "01", issuedAt: WallTime(milliseconds: 0))
        return client
    }

    /// The configuration with which a node of this cluster starts.
    package func configuration(of host: SimulatedHost) -> NodeConfiguration {
        let members = ClusterMember.ranked(
            hosts.prefix(options.nodeCount).map { ($0.name, "10.0.0.\($0.id):7501") })
        var configuration = NodeConfiguration(
            name: nodeName(of: host), members: host.isJoining ? [] : members)
        configuration.isStartedWithJoin = host.isJoining
        configuration.address = "10.0.0.\(host.id):7501"
        configuration.tabletCount = options.tabletCount
        configuration.retention = options.retention
        configuration.store = options.store
        configuration.retainedLogBytes = options.retainedLogBytes
        configuration.archivePercent = options.archivePercent
        configuration.writeMemoryBytesMax = options.writeMemoryBytesMax
        configuration.blockCacheBytes = options.blockCacheBytes
        if let window = options.admissionWindowMin { configuration.admissionWindowMin = window }
        configuration.sessions = options.sessions
        let threads = options.threads
        configuration.laneWidths = LaneWidths(read: threads, urgent: threads, bulk: threads)
        // Simulated turns are small. Every third node still finds some of them too small.
        configuration.workerThreshold = host.id.rawValue % 3 == 0 ? 1 : 0
        if options.hasMasterKeys { configuration.keyProvider = keyService }
        host.adjust?(&configuration)
        return configuration
    }

    // MARK: Time

    /// Lets `span` of virtual time pass.
    package func run(for span: TimeSpan) {
        let end = now + span
        while let due = queue.nextDue, due <= end { step(to: due) }
        now = end
    }

    /// Lets virtual time pass until `condition` holds. The condition is checked every `pace`, or
    /// after each event if `pace` is zero.
    ///
    /// - Returns: whether the condition became true within `span`.
    package func run(
        within span: TimeSpan, every pace: TimeSpan = .zero, until condition: () -> Bool
    ) -> Bool {
        let end = now + span
        while !condition() {
            guard let due = queue.nextDue, due <= end else {
                now = end
                return condition()
            }
            let pauseEnd = min(end, due + pace)
            while let due = queue.nextDue, due <= pauseEnd {
                step(to: due)
                if pace == .zero { break }
            }
        }
        return true
    }

    private func step(to due: Instant) {
        now = max(now, due)
        eventCount += 1
        let task = queue.removeFirst()
        guard let owner = task.owner else { return task.action() }
        guard owner.host.process === owner else { return }
        if owner.host.isPaused {
            owner.host.backlog.append(task.action)
        } else {
            task.action()
        }
    }

    /// Schedules an event that belongs to no process.
    func schedule(after delay: TimeSpan, _ action: @escaping () -> Void) {
        queue.enter(at: now + delay, action)
    }

    /// Schedules an event of a process. The event is lost if the process ends first, and waits
    /// while the process is paused.
    func schedule(
        at due: Instant, for process: SimulatedProcess, _ action: @escaping () -> Void
    ) {
        queue.enter(at: due, for: process, action)
    }

    func schedule(
        after delay: TimeSpan, for process: SimulatedProcess, _ action: @escaping () -> Void
    ) {
        schedule(at: now + delay, for: process, action)
    }

    /// Draws a delay from `range`, with equal probability.
    func draw(_ range: ClosedRange<TimeSpan>) -> TimeSpan {
        let width = range.upperBound.nanoseconds - range.lowerBound.nanoseconds + 1
        return TimeSpan(nanoseconds: range.lowerBound.nanoseconds + generator.below(width))
    }
}

/// The size and the timing of a ``SimulatedCluster``.
package struct ClusterOptions: Sendable {
    package var seed: UInt64
    package var nodeCount = 3
    /// The number of additional machines, whose nodes can join during the run.
    package var spareCount = 0
    package var tabletCount = 1
    package var retention = TimeSpan.seconds(60)
    package var retainedLogBytes = 32 << 20
    /// Without an archive, small stores reach the paths of snapshots.
    package var archivePercent = 0
    /// The bound of each node for its memtables and entries, in bytes.
    package var writeMemoryBytesMax = 1 << 30
    package var blockCacheBytes = 1 << 20
    /// The smallest window of admission; nil for that of a server.
    package var admissionWindowMin: Int?
    package var store = StoreConfiguration()
    package var log = LogConfiguration()
    package var sessions = StateMachine.Configuration()
    /// Whether a node has the whole reserve of its log on disk when it starts (Rule L6).
    package var isLogReserved = false
    /// Whether the nodes have a master key, so that encryption can be turned on.
    package var hasMasterKeys = false
    /// The percentage of drains, removals and moves that the simulated operators force (Rule R6).
    var forcedPercent: UInt64 = 100
    /// The delay of a frame in one direction.
    package var networkDelay = TimeSpan.microseconds(100)...TimeSpan.microseconds(900)
    /// The duration of a log write, including its sync.
    package var logDelay = TimeSpan.microseconds(200)...TimeSpan.milliseconds(3)
    /// The duration of a slice of a background job.
    package var jobDelay = TimeSpan.microseconds(100)...TimeSpan.milliseconds(2)
    /// The duration of a slice of a job that writes files; nil for ``jobDelay``. With a long
    /// duration, snapshots take long.
    package var bulkDelay: ClosedRange<TimeSpan>?
    package var clients = ClientManners()
    /// The threads of each lane. With more than one, the nodes also have workers.
    package var threads = 1
    /// Decides the order of the workers, and nothing else.
    package var workerSeed: UInt64 = 0
    /// The time between an event and the turn that handles the event. Events that arrive meanwhile
    /// share the turn.
    package var turnDelay = TimeSpan.microseconds(20)
    /// The time after which each node changes between full and not full; nil if capacities decide.
    package var fullSpan: TimeSpan?

    /// A cluster of three nodes, with one tablet and logs of 1 MiB.
    package init(seed: UInt64) {
        self.seed = seed
        log.segmentBytes = 128 << 10
        log.segmentsReserved = 8
        log.batchBytesMax = 32 << 10
        log.batchRecordsMax = 128
        log.zeroingStepBytes = 32 << 10
        log.forwardingStepBytes = 16 << 10
    }
}
