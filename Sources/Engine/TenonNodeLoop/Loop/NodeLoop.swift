package import TenonCore
package import TenonDataDirectory
package import TenonNodeSettings
package import TenonWire

/// The state that all parts of a node share on its event loop: the facts that they read, and the
/// work that they leave to the end of the turn.
///
/// A part never does I/O. It appends records to ``log``, starts jobs, and fills ``effects``.
package final class NodeLoop {
    package let configuration: NodeConfiguration
    package let id: NodeID
    package let cluster: ClusterView
    package let clock: NodeClock
    /// The path of the data directory.
    package let dataDirectory: String
    /// Only jobs may call the file system.
    package let fileSystem: any FileSystem
    /// The keys that the node uses now; nil while it does not encrypt.
    package var folderKeys: FolderKeys?
    /// Whether a graceful stop is under way.
    package var isStopping = false
    /// Whether the node has lately used nearly all its processor time.
    package var isFull = false
    /// The thousandths of a core that the event loop may use.
    package var milliCores = 1_000
    /// The same if the node is full; otherwise nil.
    package var scarceMilliCores: Int? { isFull ? milliCores : nil }
    package var generator: SeededGenerator

    package var log: LogQueue
    package private(set) var jobs = JobTable()
    package var effects = Effects()
    package var schedule: TurnSchedule
    package var counters = NodeStatus.Counters()

    /// Creates the loop of a node that starts at `now`.
    package init(
        of id: NodeID, _ configuration: NodeConfiguration, dataDirectory: String,
        fileSystem: any FileSystem, cluster: ClusterView, clock: NodeClock, log: consuming LogQueue,
        generator: SeededGenerator, now: Instant
    ) {
        self.configuration = configuration
        self.cluster = cluster
        self.clock = clock
        self.id = id
        self.dataDirectory = dataDirectory
        self.fileSystem = fileSystem
        self.generator = generator
        self.log = log
        schedule = TurnSchedule(started: now)
    }

    /// Asks for another turn at once, because work is left.
    package func wantTurn() { schedule.wantsTurn = true }

    /// Writes a line to the operator's log.
    package func notice(
        _ level: Notice.Level, _ event: Notice.Event, tablet: TabletID? = nil, _ text: String
    ) {
        effects.notices.append(Notice(level, event, tablet: tablet, text))
    }

    /// Ends the process for a reason that a restart does not remove.
    package func haltForGood(_ reason: String) {
        effects.halt = reason
        effects.isHaltFinal = true
    }

    /// Starts a background job.
    ///
    /// - Parameter other: a further tablet whose folder the job uses.
    package func start(
        _ purpose: JobPurpose, lane: BackgroundJob.Lane, alsoUsing other: TabletID? = nil,
        perform: @escaping @Sendable () -> JobOutcome
    ) {
        var keys = lane == .read ? [] : [purpose.key]
        if let other, lane != .read { keys.append(.tablet(other)) }
        effects.jobs.append(
            BackgroundJob(id: jobs.add(purpose), lane: lane, keys: keys, perform: perform))
    }

    /// Removes a job that has ended, and returns its purpose.
    package func finish(_ job: JobID) -> JobPurpose { jobs.finish(job) }

    /// Releases a large value on another thread. The caller drops its own copies in this turn.
    package func free(_ value: any Sendable) {
        let waste = Waste(value)
        start(.freeMemory, lane: .read) {
            waste.value = nil
            return .done
        }
    }
}

/// A value that a job releases. The event loop may hold the job itself for longer.
///
/// `@unchecked Sendable`: only the job uses the value.
private final class Waste: @unchecked Sendable {
    var value: (any Sendable)?

    init(_ value: any Sendable) { self.value = value }
}
