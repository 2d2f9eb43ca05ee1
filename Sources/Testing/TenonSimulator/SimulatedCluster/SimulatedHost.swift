package import TenonCore
internal import TenonDataDirectory
internal import TenonLog
package import TenonNode
internal import TenonNodeLoop
package import TenonNodeSettings
package import TenonWire

/// A machine of a ``SimulatedCluster``. The disk remains when the process ends.
package final class SimulatedHost {
    /// The number of the machine, from 1. It stays the same if another node uses the machine.
    package let id: NodeID
    /// The node that uses the machine; 0 if there is none. A founder has the number of its machine.
    /// A node that joins gets its number from the directory.
    package internal(set) var nodeID: NodeID
    package let name: String
    /// The disk of the machine. A fault can exchange the disk while no process runs.
    package var disk: SimulatedDisk
    package internal(set) var process: SimulatedProcess?
    package internal(set) var isPaused = false
    /// The start or the end of the last pause, whichever is later; zero without a pause.
    var frozenAt = Instant.zero
    /// Whether the power is cut. Peers and clients then get no sign that their connections are
    /// gone.
    var isDark = false
    /// The reason why the last process ended by itself, or could not start.
    package internal(set) var endReason: String?
    /// Whether the last process ended because its node was removed from the cluster.
    var hasEndedAsRemoved = false
    /// The messages of all processes of this machine to the operator.
    package internal(set) var notices: [Notice] = []
    /// The last 16 slow operations.
    package internal(set) var slowOperations: [SlowOperation] = []
    package var clock = HostClock()
    /// The unsynced data that remains if the disk crashes in the middle of an operation
    /// (``SimulatedDisk/crashAfter(operations:)``). Nil if only the process dies.
    package var survivalInWrite: Survival?
    /// The earliest time at which new disk work can begin.
    package var diskStallsUntil = Instant.zero
    /// The time that each write of the log takes in addition.
    package var logSlowness = TimeSpan.zero
    /// The limit for requests of clients; nil if they take no processor time.
    package var capacity: HostCapacity?
    /// The only address at which other nodes reach the machine; nil if addresses do not matter.
    package var address: String?
    /// Changes the configuration before each start.
    package var adjust: ((inout NodeConfiguration) -> Void)?
    /// Events that have arrived while the process is paused.
    var backlog: [() -> Void] = []

    /// Whether the machine's node joins an existing cluster, and is not a founder.
    package internal(set) var isJoining: Bool
    /// Whether the machine's node joins as a witness (Rule C7).
    package var isWitness = false
    /// Whether an MTU black hole stops each link of this host at its first long frame.
    package var losesLongPackets = false
    /// Whether all frames with access rules for this host are lost.
    package var missesRules = false
    /// The events that the node has passed on for the audit log. A test confirms each batch itself.
    package var auditBatches: [[AuditEvent]] = []
    /// The number of nodes that were removed from this machine.
    package internal(set) var lives = 0

    init(id: NodeID, name: String, disk: SimulatedDisk, isJoining: Bool) {
        self.id = id
        self.isJoining = isJoining
        nodeID = isJoining ? NodeID(0) : id
        self.name = name
        self.disk = disk
    }

    package static let directory = "/node"
    /// The number by which faults name the machine.
    var number: Int { Int(id.rawValue) }
    package var isRunning: Bool { process != nil }
    package var node: Node? { process?.node }

    /// Whether a message to the operator contains `text`.
    package func noticed(_ text: String) -> Bool { notices.contains { $0.text.contains(text) } }
}

/// A running process of a node, with all state that a crash loses.
package final class SimulatedProcess {
    unowned let host: SimulatedHost
    package let node: Node
    let log: Log
    /// The open data folder, which holds the lock of the folder.
    let folder: DataDirectory
    var isTurnScheduled = false
    var timerDue = Instant.distantFuture
    /// The log work that has been ordered and not performed.
    var logWork: LogWork?
    /// The time at which the thread of each lane is free again.
    var laneFree: [BackgroundJob.Lane: Instant] = [:]
    /// The lanes that have several threads.
    var wideLanes: [BackgroundJob.Lane: JobLane] = [:]
    var jobOrder = JobOrderCheck()
    /// The jobs that wait for a slow disk, in the order in which the node started them.
    var slowJobs: [BackgroundJob] = []
    /// Jobs that write files and that a test holds back; nil if no test holds back jobs.
    var heldWritingJobs: [() -> Void]?
    var clientLinks: [ConnectionID: ClientLink] = [:]
    var nextConnection: UInt64 = 1

    init(host: SimulatedHost, node: Node, log: Log, folder: DataDirectory) {
        self.host = host
        self.node = node
        self.log = log
        self.folder = folder
    }
}

/// A direction between two machines. Clients have number 0.
struct Way: Hashable {
    var from: NodeID
    var to: NodeID
    static let clients = NodeID(0)
}
