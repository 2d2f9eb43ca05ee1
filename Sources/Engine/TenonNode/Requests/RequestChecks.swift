import TenonCore
import TenonDataDirectory
import TenonNodeLoop
import TenonPeers
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWire

/// A single request, or all requests of a batch (Rule Q8), on the way through the checks.
///
/// A batch passes only as a whole, and only if no request of it needs a refusal, a wait or a
/// record. If any check stops the batch, its requests pass the same checks again, one by one.
protocol Arrival {
    var header: RequestHeader { get }
    /// The cluster version that must be in force (Rule U1).
    var clusterVersion: ClusterVersion { get }
    var isWrite: Bool { get }
    var isForData: Bool { get }
    var isGet: Bool { get }

    /// The access rules, the safeguards and the audit log (Rule P1).
    mutating func checkRights(_ requests: ClientRequests) throws(Stop)
    /// Stops a request that the node answers without a tablet.
    func checkDestination(_ requests: ClientRequests) throws(Stop)
    /// The role of the cluster in its pair (Rules B8 to B10).
    mutating func check(_ side: SideCheck, _ requests: ClientRequests) throws(Stop)
    /// The state of the keyspace (Rule D2).
    func checkKeyspace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop)
    /// The queues and the rates of the node (Rules Q1, Q2).
    mutating func awaitTurn(at tablet: Tablet, _ requests: ClientRequests) throws(Stop)
    /// The form of a write's command, and its keys.
    mutating func checkCommand(for tablet: Tablet, _ requests: ClientRequests) throws(Stop)
    /// The space for a write in the logs and in memory (Rules L6, Q7).
    func checkSpace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop)
    /// The other tablets of a transaction (Rule S10).
    func checkParticipants(beside tablet: Tablet, _ requests: ClientRequests) throws(Stop)
    /// The quota of the keyspace, and the principal's share of the sessions (Rules Q3, Q6).
    func checkQuotas(of tablet: Tablet, _ requests: ClientRequests) throws(Stop)
}

/// The reason why an ``Arrival`` does not enter its tablet now.
enum Stop: Error {
    /// The request gets this answer, which is usually a refusal.
    case answer(Answer)
    /// The gate keeps the request until its turn, or has refused it.
    case leftToGate
    /// The requests of a batch must be checked one by one.
    case divided

    /// Stops with `refusal`, unless it is nil.
    static func ifRefused(_ refusal: Refusal?) throws(Stop) {
        if let refusal { throw .answer(.refusal(refusal)) }
    }
}

/// The list of checks. A new check belongs here, so that neither kind of ``Arrival`` can skip it.
extension ClientRequests {
    /// Runs the checks of the node, and returns the tablet of the request. Rights come first, so
    /// that no other refusal tells a stranger anything.
    func findTablet(for arrival: inout some Arrival) throws(Stop) -> Tablet {
        try arrival.checkRights(self)
        try arrival.checkDestination(self)
        try checkEpoch(of: arrival)
        if let side = access.copy.side, arrival.isForData, !arrival.header.keyspace.isSystem {
            try arrival.check(side, self)
        }
        let id = arrival.header.tablet
        guard let tablet = tablets.peek(id) else { throw .answer(.refusal(missing(id))) }
        if arrival.isGet {
            tablets.prepareForGet(tablet)
        } else if arrival.isForData {
            tablets.prepareForTraffic(tablet)
        } else {
            tablets.prepare(tablet)
        }
        return tablet
    }

    /// Runs the checks of the tablet. A request that waits for its turn is routed again afterwards.
    /// The checks of a write follow that wait, because space and quotas change meanwhile.
    func check(_ arrival: inout some Arrival, at tablet: Tablet) throws(Stop) {
        try Stop.ifRefused(tablet.routingRefusal(of: arrival.header))
        try arrival.checkKeyspace(of: tablet, self)
        try arrival.awaitTurn(at: tablet, self)
        guard arrival.isWrite else { return }
        try arrival.checkCommand(for: tablet, self)
        try arrival.checkSpace(of: tablet, self)
        try arrival.checkParticipants(beside: tablet, self)
        try arrival.checkQuotas(of: tablet, self)
    }

    /// Stops a request unless this node serves its epoch and its cluster version.
    func checkEpoch(of arrival: some Arrival) throws(Stop) {
        try Stop.ifRefused(refusal(of: arrival.header) ?? refusal(needing: arrival.clusterVersion))
    }

    /// Returns a refusal if this node serves no request of the header's epoch; nil otherwise.
    private func refusal(of header: RequestHeader) -> Refusal? {
        guard peers.isFormed else {
            return Refusal(
                .unavailable,
                peers.migrationReason
                    ?? "the cluster is not formed yet: all its nodes must be up once",
                retryAfterMilliseconds: 100)
        }
        guard header.epoch == peers.identity.epoch || isPlanted(.epochFenceOff) else {
            return Refusal(
                .wrongEpoch, "this node is in epoch \(peers.identity.epoch), not \(header.epoch)")
        }
        return nil
    }

    /// Whether clients may already rely on cluster version 7, while this node's entries still name
    /// version 6. Such a client no longer asks that an addition keeps its lifetime (Rule S12).
    var awaitsSafeDefaults: Bool {
        loop.cluster.versionInForce == .pagedTables
            && peers.identity.clusterVersion >= .safeDefaults
    }

    /// Returns a refusal for a request that needs a cluster version; nil if the version is in
    /// force.
    func refusal(needing version: ClusterVersion) -> Refusal? {
        guard version > loop.cluster.versionInForce else { return nil }
        // If the folder has the version already, this node may only lack the newest directory.
        return Refusal(
            version <= peers.identity.clusterVersion ? .unavailable : .invalid,
            "the request needs logic version \(version): see `tenon upgrade status`",
            retryAfterMilliseconds: 100)
    }

    private func missing(_ tablet: TabletID) -> Refusal {
        if let reason = replicas.inventory.damaged[tablet] {
            return Refusal(.unavailable, "tablet \(tablet) is quarantined here: \(reason)")
        }
        return Refusal(.staleDescriptor, "tablet \(tablet) is not here")
    }

    /// Returns a refusal if a prepare names a tablet that could never vote; nil otherwise. Such a
    /// transaction would keep its locks forever.
    func participantRefusal(of participants: [Participant], on tablet: Tablet) -> Refusal? {
        guard participants.contains(Participant(tablet: tablet.id, generation: tablet.generation))
        else { return Refusal(.invalid, "the transaction does not name tablet \(tablet.id)") }
        for other in participants.lazy.map(\.tablet) {
            guard let keyspace = cluster.keyspace(of: other) else {
                return Refusal(
                    .unavailable, "this node does not know tablet \(other) yet",
                    retryAfterMilliseconds: 50)
            }
            guard keyspace == tablet.keyspace, !keyspace.isSystem else {
                return Refusal(.invalid, "all keys of a transaction must be in one keyspace")
            }
        }
        return nil
    }
}
