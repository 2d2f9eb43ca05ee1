package import TenonCore

/// The state of a node, as the node measures it.
package struct NodeStatus: Hashable, Sendable {
    package var node: NodeID
    package var name: String
    package var cluster: ClusterID
    package var boot: BootNumber
    package var epoch: Epoch
    package var uptimeMilliseconds: UInt64 = 0
    /// `serving`, `forming`, `stopping`, …
    package var state: String
    /// The protection of connections: ``NodeStatus/mutualTLS`` or ``NodeStatus/insecure``.
    package var security = NodeStatus.insecure
    /// The progress of encryption at rest; nil if the node has no master key.
    package var encryption: EncryptionStatus?
    /// Nil if the node has no master key, or if its program does not check the key.
    package var masterKey: MasterKeyHealth?
    /// The problems that the node sees by itself, such as a full disk or an old certificate.
    package var problems: [NodeWarning] = []
    /// The reasons why a load balancer should not use the node; empty if the node is ready.
    package var unreadyReasons: [String] = []
    /// The version of the node's program.
    package var release = Release.version
    /// The newest cluster version that the node's program knows.
    package var programLogic = ClusterVersion.newest
    /// The cluster version in the node's data folder. Older programs refuse the folder (Rule U1).
    package var folderLogic = ClusterVersion.first
    /// The oldest protocol version among the connected clients; 0 without clients.
    package var clientProtocol: UInt16 = 0
    /// The start of the node's HTTP addresses, such as `https://10.0.0.1:7601`; empty for none.
    package var httpOrigin = ""
    /// The tablet of the audit log; 0 if this node has no replica of it.
    package var auditTablet = TabletID(0)
    package var counters = Counters()
    package var peers: [Peer] = []
    package var tablets: [Tablet] = []
    package var clock = Clock()

    package static let mutualTLS = "mutual TLS 1.3"
    package static let insecure = "NONE (--insecure)"

    /// The replicas with the data of users: all except those of the directory and the audit log.
    package var dataTablets: [Tablet] {
        tablets.filter { $0.tablet != .directory && $0.tablet != auditTablet }
    }

    /// The live data and the garbage of all replicas. - Complexity: O(tablets).
    package var space: ReplicaSpace { ReplicaSpace(sumOf: tablets.compactMap(\.space)) }

    package init(
        node: NodeID, name: String, cluster: ClusterID, boot: BootNumber, epoch: Epoch,
        state: String
    ) {
        self.node = node
        self.name = name
        self.cluster = cluster
        self.boot = boot
        self.epoch = epoch
        self.state = state
    }

    /// Counters since the start of the process, and gauges of the current state.
    package struct Counters: Hashable, Sendable {
        /// Syncs of the write-ahead log.
        package var logSyncs: UInt64 = 0
        package var logBytesWritten: UInt64 = 0
        package var logSegmentsUsed: UInt64 = 0
        package var logSegmentsTotal: UInt64 = 0
        /// The size of all log files, in bytes.
        package var logBytesReserved: UInt64 = 0
        package var tabletBytesOnDisk: UInt64 = 0
        package var storeBytesWritten: UInt64 = 0
        package var diskFreeBytes: UInt64 = 0
        package var memoryResidentBytes: UInt64 = 0
        package var cpuMicroseconds: UInt64 = 0
        /// The longest turn of the event loop.
        package var longestTurnMicroseconds: UInt64 = 0
        /// The most processor time that a turn of the event loop used. If a long turn used little
        /// processor time, the loop waited for a processor or for the kernel.
        package var longestTurnCPUMicroseconds: UInt64 = 0
        package var clientConnections: UInt64 = 0
        package var requests: UInt64 = 0
        package var elections: UInt64 = 0
        package var snapshotsSent: UInt64 = 0
        package var snapshotsInstalled: UInt64 = 0
        /// The most memory that snapshots in transfer have used at one time, in bytes.
        package var snapshotBytesHeldMax: UInt64 = 0
        /// Log entries that were missing when the node started (Rule L7).
        package var damagedEntries: UInt64 = 0
        /// Committed entries that were applied late, because the blocks that they read were not
        /// loaded in advance.
        package var appliesDelayed: UInt64 = 0
        /// Bytes of tables that the scrubber has checked.
        package var scrubbedBytes: UInt64 = 0
        /// 0 if fault injection is disabled. With `--enable-fault-injection`, 1 plus the number of
        /// faults in force.
        package var faultInjection: UInt64 = 0
        /// Attempts to hand over leadership because this node's clock was wrong (Rule S2).
        package var clockHandOvers: UInt64 = 0
        /// The number of times that the agreed clock stopped after a step (Rule S2).
        package var clockStops: UInt64 = 0
        /// Entries that this node did not acknowledge, because their versions were too far ahead
        /// (Rule S2).
        package var untimelyEntries: UInt64 = 0
        /// Lost log entries that other nodes have returned (Rule L7).
        package var entriesRepaired: UInt64 = 0
        /// Tablets that had lost log entries and are whole again (Rule L7).
        package var tabletsRepaired: UInt64 = 0
        /// Lost stores that were rebuilt from a snapshot (Rule L7).
        package var storesRebuilt: UInt64 = 0
        /// Consensus messages that this node forwarded between other nodes (Rule C8).
        package var messagesRelayed: UInt64 = 0
        /// Idle groups at the moment, led or followed by this node (Rule C9).
        package var groupsResting: UInt64 = 0
        /// Bytes of answers that clients have not read yet, and of blocks that are loaded for
        /// further answers.
        package var answerBytes: UInt64 = 0
        /// Bytes of memtables, and of tables that compactions still have to merge.
        package var storeBytesWaiting: UInt64 = 0
        /// Bytes of keys and values that the stores have accepted.
        package var storeBytesTaken: UInt64 = 0
        /// Block reads that found the block in the block cache.
        package var cacheHits: UInt64 = 0
        /// Block reads that did not find the block in the block cache.
        package var cacheMisses: UInt64 = 0
        /// Writes that wait at the moment until the stores have merged more tables.
        package var writesHeld: UInt64 = 0
        /// Open transactions over tablets, counted in each tablet that this node leads.
        package var openTransactions: UInt64 = 0
        /// Bytes of all memtables, and of all log entries in memory.
        package var writeMemoryBytes: UInt64 = 0
        /// Connections that were refused because of TLS or a certificate.
        package var connectionsRefused: UInt64 = 0
        /// Requests that the access rules denied.
        package var requestsDenied: UInt64 = 0
        /// The time until the node's certificate or its authority expires, in seconds.
        package var certificateSecondsLeft: UInt64 = 0
        /// Bytes of events that wait for the audit log.
        package var auditBytesWaiting: UInt64 = 0
        /// Events that the node dropped because too many were waiting.
        package var auditEventsLost: UInt64 = 0
        /// The size of the file system with the data folder.
        package var diskSizeBytes: UInt64 = 0
        /// Bytes for clients and other nodes, without the overhead of TLS and TCP.
        package var networkBytesSent: UInt64 = 0
        /// The energy that the machine's processors have used; 0 if the machine does not report it.
        package var energyMicrojoules: UInt64 = 0
        /// Served reads and writes in the keyspaces of users.
        package var operations: UInt64 = 0
        /// 1 while the node's disk or network is so slow that the node may soon fail, otherwise 0.
        package var predictedFailure: UInt64 = 0
        /// The free space below which the node takes only reads and deletes (Rule L6).
        package var diskReserveBytes: UInt64 = 0
        /// 1 while the disk has less than this reserve, otherwise 0.
        package var diskShort: UInt64 = 0
        /// Entries that scans have visited, including tombstones and old versions.
        package var scanSteps: UInt64 = 0
        /// Rewrites of tables that have removed garbage (Rule S13).
        package var purges: UInt64 = 0
        /// Memory of table indexes, sessions and recent changes for watches.
        package var replicaMemoryBytes: UInt64 = 0
        /// The part of this memory that does not fit into `--memory-bytes`.
        package var memoryExcessBytes: UInt64 = 0

        package init() {}

        /// The counters in their order on the wire. New counters must be added at the end. A reader
        /// ignores unknown counters and sets missing counters to zero.
        static var fields: [any WritableKeyPath<Counters, UInt64> & Sendable] {
            [
                \.logSyncs, \.logBytesWritten, \.logSegmentsUsed, \.logSegmentsTotal,
                \.logBytesReserved, \.tabletBytesOnDisk, \.storeBytesWritten, \.diskFreeBytes,
                \.memoryResidentBytes, \.cpuMicroseconds, \.longestTurnMicroseconds,
                \.clientConnections, \.requests, \.elections, \.snapshotsSent,
                \.snapshotsInstalled, \.snapshotBytesHeldMax, \.damagedEntries,
                \.appliesDelayed, \.scrubbedBytes, \.faultInjection, \.clockHandOvers,
                \.clockStops, \.untimelyEntries, \.entriesRepaired, \.tabletsRepaired,
                \.storesRebuilt, \.messagesRelayed, \.groupsResting,
                \.answerBytes, \.longestTurnCPUMicroseconds, \.storeBytesWaiting,
                \.storeBytesTaken, \.cacheHits, \.cacheMisses, \.writesHeld, \.writeMemoryBytes,
                \.connectionsRefused, \.requestsDenied, \.certificateSecondsLeft,
                \.auditBytesWaiting, \.auditEventsLost, \.diskSizeBytes, \.networkBytesSent,
                \.energyMicrojoules, \.operations, \.predictedFailure, \.openTransactions,
                \.diskReserveBytes, \.diskShort, \.scanSteps, \.purges, \.replicaMemoryBytes,
                \.memoryExcessBytes,
            ]
        }
    }

    /// The agreed clock, as this node knows it (Rule S2).
    package struct Clock: Hashable, Sendable {
        /// `agreed`, or a description of the problem.
        package var state: String
        /// The time of the cluster; 0 if unknown.
        package var time: WallTime
        /// The distance of the node's own clock from the agreed clock; positive if the own clock is
        /// ahead.
        package var errorMilliseconds: Int64
        /// The step of the clocks that stopped the agreed clock; 0 if the agreed clock runs.
        package var stepMilliseconds: Int64
        /// The number of clocks that this node knows at the moment, including its own.
        package var known: UInt32
        /// The number of clocks in the cluster.
        package var members: UInt32
        /// The distance by which ``time`` is ahead of the clocks, after they were set back.
        package var aheadMilliseconds: UInt64 = 0

        /// Whether the time stands still. All releases begin such a ``state`` with the same word.
        package var isStopped: Bool { state.starts(with: "stopped") }
        /// Whether the time is known and passes.
        package var isRunning: Bool { !isStopped && !state.starts(with: "unknown") }

        package init(
            state: String = "unknown", time: WallTime = WallTime(milliseconds: 0),
            errorMilliseconds: Int64 = 0, stepMilliseconds: Int64 = 0, known: UInt32 = 0,
            members: UInt32 = 0, aheadMilliseconds: UInt64 = 0
        ) {
            self.state = state
            self.time = time
            self.errorMilliseconds = errorMilliseconds
            self.stepMilliseconds = stepMilliseconds
            self.known = known
            self.members = members
            self.aheadMilliseconds = aheadMilliseconds
        }
    }

    /// The connection to another node.
    package struct Peer: Hashable, Sendable {
        package var node: NodeID
        package var isConnected: Bool
        /// The last measured round trip; 0 if there was none yet.
        package var roundTripMicroseconds: UInt64
        /// The reason why the node is not connected; empty if it is connected.
        package var problem: String
        /// Whether the node has answered a recent heartbeat. A connection can be open, and still
        /// lose all messages.
        package var isAnswering = false
        /// The node that forwards messages to the node (Rule C8); 0 for none.
        package var relay = NodeID(0)
        /// The bytes per second that the node has confirmed lately.
        package var bytesPerSecond: UInt64 = 0
        /// The bytes for the node that wait, or are not confirmed yet.
        package var queuedBytes: UInt64 = 0
        /// Whether data has waited for the line for a while.
        package var isFull = false

        package init(
            node: NodeID, isConnected: Bool, roundTripMicroseconds: UInt64, problem: String
        ) {
            self.node = node
            self.isConnected = isConnected
            self.roundTripMicroseconds = roundTripMicroseconds
            self.problem = problem
        }
    }

    /// A replica on this node.
    package struct Tablet: Hashable, Sendable {
        package var tablet: TabletID
        /// `leader`, `follower`, `candidate`, …
        package var role: String
        package var term: UInt64 = 0
        /// The node that leads the tablet; 0 if unknown.
        package var leader: NodeID = NodeID(0)
        /// The index of the first entry in the replica's log.
        package var first: UInt64 = 0
        /// The index of the last entry in the replica's log.
        package var last: UInt64 = 0
        package var commit: UInt64 = 0
        package var applied: UInt64 = 0
        /// The index up to which the store is flushed to tables.
        package var flushed: UInt64 = 0
        package var lastVersion: Timestamp = .zero
        package var historyFloor: Timestamp = .zero
        /// The oldest version at which a running scan reads; 0 without scans. The history floor
        /// stays below this version.
        package var oldestScan: Timestamp = .zero
        package var logDigest: UInt64 = 0
        /// The digest of the data at ``contentDigestVersion``; 0 if none was computed (Rule S5).
        package var contentDigest: UInt64 = 0
        package var contentDigestVersion: Timestamp = .zero
        package var bytesOnDisk: UInt64 = 0
        /// `whole`, or a description of the problem.
        package var health: String = "whole"
        /// The number of remembered outcomes of writes (Rule S3).
        package var sessions: UInt64 = 0
        package var keyspace = KeyspaceID.default
        /// The requests to this replica in the last second.
        package var requestsPerSecond: UInt32 = 0
        /// The live data and the garbage; nil if the node does not report them.
        package var space: ReplicaSpace?

        package init(tablet: TabletID, role: String) {
            self.tablet = tablet
            self.role = role
        }
    }
}
