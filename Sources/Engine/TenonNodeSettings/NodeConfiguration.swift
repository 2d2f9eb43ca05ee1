package import TenonCore
package import TenonKV
import TenonPlacement
package import TenonStore
package import TenonWire

/// A founding member of the cluster, from the `--cluster` list.
package struct ClusterMember: Hashable, Sendable {
    package var id: NodeID
    package var name: String
    /// `HOST:PORT`, with an IPv6 host in brackets.
    package var address: String
    /// The member's addresses in further networks. They are not part of the list's digest.
    package var otherAddresses: [String] = []

    package init(id: NodeID, name: String, address: String) {
        self.id = id
        self.name = name
        self.address = address
    }

    /// Returns the members of `list`, numbered in the order of their names. Every node with an
    /// equal list computes equal numbers.
    package static func ranked(_ list: [(name: String, address: String)]) -> [ClusterMember] {
        list.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
            .enumerated()
            .map { rank, member in
                ClusterMember(
                    id: NodeID(UInt32(rank + 1)), name: member.name, address: member.address)
            }
    }

    /// Returns a digest of the settings that must be equal on all founders: names, addresses, and
    /// the number of tablets.
    package static func digest(of members: [ClusterMember], tabletCount: Int) -> UInt64 {
        var digest = Digest()
        for member in members {
            digest.combine(Bytes(member.name))
            digest.combine(Bytes(member.address))
        }
        digest.combine(UInt64(tabletCount))
        return digest.value
    }
}

/// The settings of a node. ``validate()`` checks them once, before the node starts.
package struct NodeConfiguration: Sendable {
    package var name: String
    /// The founders of the cluster; empty for a node that joins.
    package var members: [ClusterMember]
    /// Whether the node joins an existing cluster, or has joined one before. Otherwise, the node is
    /// a founder.
    package var isStartedWithJoin = false
    /// The time for which empty founders wait for a member with data, before they form a cluster
    /// (Rule I1). Nil if this node must not found a cluster.
    package var foundingWait: TimeSpan? = TimeSpan.zero
    /// The address at which other nodes reach a joining node: `HOST:PORT`.
    package var address = ""
    /// The addresses of this node in further networks, which it reports to the directory.
    package var otherAddresses: [String] = []
    /// The place of the node: `key=value,…`, with the largest area first. Empty if unknown.
    package var locality = ""
    /// The largest ``tabletCount``. The first borders are two-byte keys, and only about 19,000 such
    /// keys exist between `00` and `zz`.
    package static let tabletCountMax = 16_384
    /// The number of data tablets with which a cluster starts. Their borders are spread evenly
    /// between the keys `00` and `zz`.
    package var tabletCount = 1
    /// The default distance between the current time and the history floor (Rule S4).
    package var retention = TimeSpan.seconds(60)
    /// The longest time for which a scan can hold the history floor back (Rule S4); nil for the
    /// default of ``scanRetention(tabletCount:)``.
    package var scanRetention: TimeSpan?
    /// The standard ``balanceAboveRate`` of a server: far below the capacity of a node.
    package static let standardBalanceAboveRate = 2_500
    /// The requests per second of the whole cluster from which tablets are split and moved for
    /// their load; 0 for never.
    package var balanceAboveRate = 0
    /// The time for which the load must be uneven. Only simulations change it.
    package var balancePatience: TimeSpan = LoadSteps.standardPatience
    /// The bytes that a leader keeps of a sampled key. Load never separates keys that share this
    /// many bytes. Only simulations change this bound.
    package var sampledKeyBytesMax = 256
    /// The timers of the Raft groups. They must be equal on all nodes (Rule C1).
    package var timers = Timers()
    /// The protocol versions that the node accepts from clients. Tests change this range to imitate
    /// later releases.
    package var clientProtocols = ProtocolRange.current
    /// The cluster versions with which the node can run. Tests change this range to imitate other
    /// releases.
    package var clusterVersions = ClusterVersion.oldestLive...ClusterVersion.newest
    /// Whether the node may migrate a data directory that is below ``clusterVersions`` (Rule U3).
    package var mayMigrate = false
    /// The names of the members that are lost for good, so that a migration does not wait for them.
    package var migratesWithout: [String] = []
    package var store = StoreConfiguration()
    /// The number of background jobs that the server or the simulator runs at a time.
    package var laneWidths = LaneWidths()
    /// The number of compactions at a time, unless their lane is wider. Tablets with a deep level 0
    /// get as many again.
    package var compactionTurns = 16
    /// The slices into which the node divides long work.
    package var turnBounds = TurnBounds()
    /// The standard ``workerThreshold``: work of about the time that sleeping threads need to wake.
    package static let standardWorkerThreshold = 32
    /// The commands and look-ups from which a turn uses ``Workers``, not counting those of its
    /// busiest tablet. With 0, every turn uses them.
    package var workerThreshold = standardWorkerThreshold
    /// Bytes of flushed entries that the node keeps in its log, so that a follower that was briefly
    /// away needs no snapshot. All tablets share this amount equally. A higher value needs more
    /// memory, and a lower value causes more snapshots.
    package var retainedLogBytes = 32 << 20
    /// The trimmed entries that a replica keeps on the disk for an absent voter, in percent of its
    /// tables (Rule C17). More would take longer than a snapshot. Only simulations change it.
    package var archivePercent = 50
    /// The longest expected wait with which a request may queue for its turn (Rule Q1).
    package var queueWait = TimeSpan.milliseconds(200)
    /// Whether entries are compressed on full lines. Their lengths then depend on their content.
    package var compressesLinks = false
    /// Whether a busy leader sends in batches to the followers that its quorum does not need.
    package var isThrifty = true
    /// The number of replicas from which a node's heartbeats also speak for groups with work (Rule
    /// C15). The heartbeats of fewer groups cost little. Only simulations change it.
    package var sharedHeartbeatsFrom = 8
    /// The cost of the requests that may run at once however slow the node is, in small puts.
    package var admissionWindowMin = 2_048
    /// The number of requests per connection that may wait for an answer. The node refuses further
    /// requests as `overloaded`.
    package var requestsPerConnectionMax = 8_192
    /// Bytes of requests per connection that may wait for an answer. The node refuses further
    /// requests as `overloaded`. The only request of a connection may exceed this bound.
    package var requestBytesPerConnectionMax = 128 << 20
    /// Bytes of requests that may wait for an answer on all connections together. The node refuses
    /// further requests as `overloaded`, but accepts the only request of a connection if it is
    /// small.
    package var requestBytesMax = 512 << 20
    /// Bytes of answers per connection that the client may leave unread. Above this bound, reads of
    /// the connection wait until the client reads. The last answer may exceed the bound.
    package var answerBytesPerConnectionMax = 16 << 20
    /// Bytes of unread answers on all connections together. Above this bound, all reads wait.
    package var answerBytesMax = 256 << 20
    /// Bytes of the memtables and log entries of all tablets. Near this bound, tablets flush early.
    /// At the bound, their writes wait.
    package var writeMemoryBytesMax = 1 << 30
    /// Bytes of decoded table blocks that the node caches for all its tablets.
    package var blockCacheBytes = 256 << 20
    /// Bytes of table indexes, sessions and recent changes above which the block cache and the
    /// memory for writes shrink.
    package var replicaMemoryBytes = 128 << 20
    /// Bytes of tables that the scrubber reads per second; 0 disables the scrubber. All tablets on
    /// the node share this rate by size. A higher rate finds damage sooner, and a lower rate leaves
    /// the disk to other work.
    package var scrubBytesPerSecond = 4 << 20
    /// The pause between two passes of the scrubber over the tables of a tablet.
    package var scrubInterval = TimeSpan.seconds(3_600)
    /// The pause between two scheduled comparisons of all replicas; nil for none (Rule S5). The
    /// value on the directory's leader counts.
    package var comparisonInterval: TimeSpan? = standardComparisonInterval
    package static let standardComparisonInterval = TimeSpan.days(7)
    /// The time between two full purges, which remove even the smallest garbage (Rule S13).
    package var fullPurgeInterval = TimeSpan.days(1)
    /// Bounds that decide the outcomes of writes. They belong to the cluster version (Rule S6), so
    /// only tests and simulations change them, and then on all nodes.
    package var sessions = StateMachine.Configuration()

    /// Random bytes, which become the secret of the audit log if this node creates the log. Nil for
    /// a node without TLS, which cannot sign records and therefore records nothing.
    package var auditSecret: Secret?
    /// The master key and the ciphers; nil for a node that cannot encrypt its files.
    package var keyProvider: (any KeyProvider)?
    /// Bytes of events that may wait for the audit log. The node only counts further events.
    package var auditBytesMax = 64 << 20
    /// The keyspaces that the node treats as held, because a recovery may have lost their holds.
    package var assumedHolds: [String] = []

    /// The duration from which a request counts as a slow operation.
    package var slowBound = TimeSpan.milliseconds(100)
    /// The value of ``NodeStatus/httpOrigin``.
    package var httpOrigin = ""

    /// The timers of Rule C1.
    package struct Timers: Hashable, Sendable {
        /// Time between two heartbeats.
        package var heartbeat = TimeSpan.milliseconds(50)
        /// The shortest election timeout. Each timeout is a random time up to ``electionMax``.
        package var electionMin = TimeSpan.milliseconds(500)
        package var electionMax = TimeSpan.milliseconds(1_000)
        /// The age of an unfinished log write or an unapplied commit at which a leader hands over.
        package var stallBound = TimeSpan.milliseconds(500)

        /// Creates the standard timers, multiplied by `factor`.
        package init(factor: Int = 1) {
            heartbeat = heartbeat * factor
            stallBound = stallBound * factor
            electionMin = electionMin * factor
            electionMax = electionMax * factor
        }
    }

    package init(name: String, members: [ClusterMember]) {
        self.name = name
        self.members = members
    }

    /// This node's entry in the member list.
    package var me: ClusterMember {
        guard let member = members.first(where: { $0.name == name }) else {
            preconditionFailure("\(name) is not a member: validate() was not called")
        }
        return member
    }

    /// A digest of the settings that must be equal on all founders, and must never change. If a
    /// node's digest differs, its peers and its own data directory refuse the node.
    package var memberListDigest: UInt64 {
        ClusterMember.digest(of: members, tabletCount: tabletCount)
    }

    /// Checks all settings.
    ///
    /// - Throws: ``NodeConfigurationError`` with the name of the setting and the problem.
    package func validate() throws(NodeConfigurationError) {
        if !isStartedWithJoin { try validateMembers() }
        try validateBounds()
        guard mayMigrate || migratesWithout.isEmpty else {
            throw NodeConfigurationError(
                setting: "migrate-without", problem: "it has no effect alone: add --migrate")
        }
    }

    private func validateMembers() throws(NodeConfigurationError) {
        guard members.contains(where: { $0.name == name }) else {
            throw NodeConfigurationError(
                setting: "cluster",
                problem: "the list does not name this node, \(name): add \(name)=HOST:PORT")
        }
        for (first, second) in zip(members, members.dropFirst()) where first.name == second.name {
            throw NodeConfigurationError(
                setting: "cluster", problem: "\(first.name) stands twice: name each node once")
        }
        let addresses = members.map(\.address).sorted()
        for (first, second) in zip(addresses, addresses.dropFirst()) where first == second {
            throw NodeConfigurationError(
                setting: "cluster", problem: "two nodes have the address \(first)")
        }
        for member in members {
            guard !member.name.isEmpty, member.name.utf8.count <= Limits.nameBytesMax else {
                throw NodeConfigurationError(
                    setting: "cluster",
                    problem: "a name must have 1 to \(Limits.nameBytesMax) bytes")
            }
        }
    }

    private func validateBounds() throws(NodeConfigurationError) {
        guard (1...NodeConfiguration.tabletCountMax).contains(tabletCount) else {
            throw NodeConfigurationError(
                setting: "tablets", problem: "\(tabletCount) is not between 1 and 16,384")
        }
        do {
            try sessions.validate()
        } catch {
            throw NodeConfigurationError(setting: "sessions", problem: "\(error)")
        }
        guard (.milliseconds(10)...TimeSpan.seconds(10)).contains(queueWait) else {
            throw NodeConfigurationError(setting: "queue-wait", problem: "give 10ms to 10s")
        }
        guard comparisonInterval.map(ComparisonRecord.intervals.contains) ?? true else {
            throw NodeConfigurationError(
                setting: "compare-every", problem: "give 1s to 365d, or never")
        }
        guard retention >= .milliseconds(100) else {
            throw NodeConfigurationError(setting: "retention", problem: "under 100 ms")
        }
        guard timers.electionMin.nanoseconds >= timers.heartbeat.nanoseconds * 4,
            timers.electionMax > timers.electionMin
        else {
            throw NodeConfigurationError(
                setting: "timers",
                problem: "the election timeout must be at least four heartbeats, and a range")
        }
    }
}

/// An invalid setting, with the problem.
package struct NodeConfigurationError: Error, Hashable, Sendable, CustomStringConvertible {
    package var setting: String
    package var problem: String

    package init(setting: String, problem: String) {
        self.setting = setting
        self.problem = problem
    }

    package var description: String { "--\(setting): \(problem)" }
}

extension NodeConfiguration {
    /// Returns the longest time for a scan in a cluster with `tabletCount` tablets. The default is
    /// an hour, or the time in which a client reads a GiB of each at 10 MB/s.
    package func scanRetention(tabletCount: Int) -> TimeSpan {
        scanRetention ?? .seconds(max(3_600, 100 * tabletCount))
    }
}
