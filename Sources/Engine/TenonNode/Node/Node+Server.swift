import TenonControl
package import TenonCore
import TenonDataDirectory
package import TenonNodeLoop
import TenonPeers
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
package import TenonWire

/// The state and the services of a node that only its server needs.
extension Node {
    /// Counters that the node and the server share.
    package var counters: NodeStatus.Counters {
        get { loop.counters }
        set { loop.counters = newValue }
    }

    /// Whether this node leads no tablet.
    package var leadsNothing: Bool { !tablets.all.contains(where: \.isLeader) }
    /// The disk space that deletes may need, in bytes (Rule L6).
    package var diskReserveBytes: Int { host.space.reserve.bytes }
    /// The time of the cluster; nil while unknown (Rule S2).
    package var clusterTime: WallTime? { clock.runningTime }

    /// The epoch that HTTP clients follow, which includes the term of a pair.
    package var rank: Epoch {
        gate.access.copy.side?.pairing.rank(in: identity.epoch) ?? identity.epoch
    }

    /// Returns the state and the counters of this node. - Complexity: O(tablets).
    package func status(now: Instant) -> NodeStatus { reporter.status(now: now) }

    /// Returns the state of this node, without a visit to any tablet.
    package func reading(now: Instant) -> NodeReading { reporter.reading(now: now) }

    /// Returns the reasons why a load balancer should not use this node; empty if it is ready.
    package func unreadyReasons(now: Instant) -> [String] { monitor.unreadyReasons(now: now) }

    /// Returns this node's copy of the directory, with the leaders as far as the node knows them.
    package func describe() -> Directory { control.directory.describe() }

    /// Notes a turn of the event loop, which only the server can measure.
    package func observe(turn span: TimeSpan, cpuMicroseconds: UInt64, bytesSent: Int) {
        monitor.observe(turn: span, cpuMicroseconds: cpuMicroseconds, bytesSent: bytesSent)
    }

    /// Notes the share of its processor time that the node has used in about the last second.
    ///
    /// - Parameter milliCores: the thousandths of cores that the process may use; 0 if unknown.
    package func observe(busyPercent: Int, milliCores: Int = 0) {
        loop.isFull = requests.loads.observe(busyPercent: busyPercent, wasFull: loop.isFull)
        loop.milliCores = (1...1_000).contains(milliCores) ? milliCores : 1_000
    }

    /// Notes that the node has been full for a moment. It then counts as full until a second is
    /// calm. No report has the moment, so it moves no tablet.
    package func observeSurge() { loop.isFull = true }

    /// Whether nothing waits for the store jobs of a job's tablet, so that the server may slow them.
    package func mayPause(after job: BackgroundJob) -> Bool {
        guard case .tablet(let id) = job.keys.first else { return false }
        return tablets.peek(id)?.mayPauseStoreWork ?? false
    }

    /// Replaces the server's warnings in the status, for example about certificates.
    package func setServerWarnings(_ warnings: [NodeWarning]) {
        gate.access.serverWarnings = warnings
    }

    /// Whether `member` is another member of the cluster, and answers this node.
    package func carriesTunnels(to member: NodeID, now: Instant) -> Bool {
        cluster.directory.node(member) != nil && peers.isFresh(member, now: now)
    }

    // MARK: Access and audit

    /// The rules by which this node checks requests.
    package var accessRules: AccessRules { gate.access.rules }
    /// Whether ``accessRules`` are those of the cluster. A new node has to fetch them first.
    package var knowsAccessRules: Bool { gate.access.copy.isKnown }
    /// Whether the audit log has all events of this node.
    package var isAuditDrained: Bool { gate.access.audit.isDrained }

    /// Checks a request that the server carries out itself.
    ///
    /// - Returns: the event that the server records with the outcome; nil if the request has none.
    package func admit(serverRequest request: Request, from connection: ConnectionID)
        throws(Refusal) -> AuditEvent?
    {
        try gate.access.admit(serverRequest: request, of: gate[connection])
    }

    /// Returns whether the client of an admitted request may read a key (Rule P2).
    package func readableKeys(of connection: ConnectionID) -> @Sendable (Bytes, KeyspaceID) -> Bool
    {
        gate.access.readableKeys(of: gate[connection])
    }

    /// Queues an event that the server has seen, such as a refused connection.
    package func record(_ event: AuditEvent) { gate.access.record(event) }

    /// Records the address of a tunnel's client. The target sees only the address of this node.
    package func recordTunnel(of credential: Credential, to target: NodeID) {
        gate.access.recordTunnel(of: credential, to: target)
    }

    /// Notes that the events of ``Effects/auditEvents`` are committed.
    package func auditRecorded() { gate.access.audit.batchRecorded() }

    // MARK: Keys

    /// The progress of encryption; nil if the node has no master key.
    package var encryptionStatus: EncryptionStatus? { control.keys.encryptionStatus }

    /// Answers ``SecurityRequest/checkMasterKey``.
    package func checkMasterKey() -> Answer { control.keys.checkMasterKey() }

    /// Returns the durable receipt of a complete destruction; nil if there is none.
    package func receipt(ofDestroyed keyspace: KeyspaceID) -> DestructionReceipt? {
        control.keys.receipt(ofDestroyed: keyspace)
    }
}
