package import TenonCore

/// The state of a node at one moment, for another thread.
///
/// The large parts share their memory with the node. So the node's event loop takes a reading
/// without visiting any tablet, and the other thread computes all sums.
package struct NodeReading: Sendable {
    /// The status without ``replicas``. It lists only the replicas that could not be opened.
    package var summary: NodeStatus
    /// The replicas, in no particular order.
    package var replicas: [ReplicaFigures]
    package var metrics: NodeMetrics
    package var directory: Directory

    package init(
        summary: NodeStatus, replicas: [ReplicaFigures], metrics: NodeMetrics, directory: Directory
    ) {
        self.summary = summary
        self.replicas = replicas
        self.metrics = metrics
        self.directory = directory
    }

    /// The complete status. - Complexity: O(replicas · log replicas).
    package var status: NodeStatus {
        var status = summary
        status.add(replicas.sorted { $0.status.tablet < $1.status.tablet })
        return status
    }
}

/// The figures of one replica.
package struct ReplicaFigures: Sendable {
    /// The committed entries that a follower of this leader lacks.
    package struct Lag: Sendable {
        package var node: NodeID
        package var entries: UInt64
        /// The time of the oldest of these entries.
        package var since: WallTime

        package init(node: NodeID, entries: UInt64, since: WallTime) {
            self.node = node
            self.entries = entries
            self.since = since
        }
    }

    package var status: NodeStatus.Tablet
    package var lags: [Lag] = []
    package var isResting = false
    package var isQuarantined = false
    package var memtableBytes: UInt64 = 0
    /// Memory of table indexes, sessions and recent changes for watches, in bytes.
    package var replicaMemoryBytes = 0
    /// Bytes of tables that compactions still have to merge.
    package var compactionBytes: UInt64 = 0
    package var writesHeld: UInt64 = 0
    /// The open transactions over tablets; 0 unless this replica leads.
    package var openTransactions: UInt64 = 0
    /// The lowest vote of these transactions; nil if there is none.
    package var oldestVote: Timestamp?
    // Counts since the replica was opened. ``NodeStatus/Counters`` describes them.
    package var storeBytesWritten: UInt64 = 0
    package var storeBytesTaken: UInt64 = 0
    package var elections: UInt64 = 0
    package var appliesDelayed: UInt64 = 0
    package var scrubbedBytes: UInt64 = 0
    package var untimelyEntries: UInt64 = 0
    package var scanSteps: UInt64 = 0
    package var purges: UInt64 = 0

    package init(_ status: NodeStatus.Tablet) { self.status = status }

    /// Returns the time since ``oldestVote``; zero without an open transaction.
    package func oldestVoteAge(at time: WallTime) -> TimeSpan {
        let voted = min(time, oldestVote?.wallTime ?? time)
        return .milliseconds(Int(time.milliseconds - voted.milliseconds))
    }
}

extension NodeStatus {
    /// Lists `replicas` before the other tablets, and adds their figures to the counters.
    package mutating func add(_ replicas: [ReplicaFigures]) {
        tablets = replicas.map(\.status) + tablets
        for replica in replicas {
            if replica.status.keyspace == .audit { auditTablet = replica.status.tablet }
            counters.addCounts(of: replica)
            counters.tabletBytesOnDisk += replica.status.bytesOnDisk
            counters.storeBytesWaiting += replica.memtableBytes + replica.compactionBytes
            counters.writesHeld += replica.writesHeld
            counters.openTransactions += replica.openTransactions
            if replica.isResting { counters.groupsResting += 1 }
        }
        let stuck = replicas.filter { $0.oldestVoteAge(at: clock.time) >= NodeStatus.stuckAge }
        guard let first = stuck.first?.status.tablet else { return }
        warn(
            .transaction,
            "a transaction has locked keys for over \(NodeStatus.stuckAge) in tablet \(first)"
                + (stuck.count > 1 ? " and \(stuck.count - 1) more" : "")
                + ": look for a tablet without a leader")
    }

    /// The age from which an open transaction is a problem. With all leaders present, a transaction
    /// ends within two seconds.
    private static let stuckAge = TimeSpan.seconds(5)
}

extension NodeStatus.Counters {
    /// Adds those figures of a replica that only rise.
    package mutating func addCounts(of replica: ReplicaFigures) {
        storeBytesWritten += replica.storeBytesWritten
        storeBytesTaken += replica.storeBytesTaken
        elections += replica.elections
        appliesDelayed += replica.appliesDelayed
        scrubbedBytes += replica.scrubbedBytes
        untimelyEntries += replica.untimelyEntries
        scanSteps += replica.scanSteps
        purges += replica.purges
    }
}
