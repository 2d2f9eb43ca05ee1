import TenonCore
import TenonKV
import TenonNodeLoop
import TenonReplica
import TenonRequestGate
import TenonWaiting
import TenonWire

/// All requests of a batch, with one route, one admission and one waiter (Rule Q8).
///
/// No check of a batch refuses, queues or records a request.
struct WholeBatch: Arrival {
    let batch: RequestBatch
    let client: ClientConnection
    /// The keys that the checked commands read when they are applied.
    private(set) var reads = BatchReads()

    init(_ batch: RequestBatch, of client: ClientConnection) {
        self.batch = batch
        self.client = client
    }

    var header: RequestHeader { batch.header }
    var clusterVersion: ClusterVersion { .oldestLive }
    var isWrite: Bool { batch.kind.isWrite }
    var isForData: Bool { true }
    var isGet: Bool { !isWrite }

    private func require(_ condition: Bool) throws(Stop) { if !condition { throw .divided } }

    func checkRights(_ requests: ClientRequests) throws(Stop) {
        // A trace belongs to a single request.
        try require(!header.trace.exists)
        try require(
            requests.access.admitsUnrecorded(batch, of: client.caller)
                || isPlanted(.batchSkipsRules))
    }

    /// Gets and writes always need a tablet.
    func checkDestination(_ requests: ClientRequests) {}

    func check(_ side: SideCheck, _ requests: ClientRequests) throws(Stop) {
        try require(side.admits(batch, at: requests.loop.clock.time))
    }

    func checkKeyspace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try Stop.ifRefused(isPlanted(.batchSkipsGate) ? nil : tablet.keyspaceGate.refusal)
    }

    /// A batch takes its place after all checks, because it could not give the place back.
    func awaitTurn(at tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try require(tablet.servesAsLeader && (!isWrite || tablet.takesWritesAtOnce))
    }

    /// Without safeguards, a command gets no terms.
    mutating func checkCommand(for tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        // The node would have to rewrite the additions.
        try require(batch.kind == .puts || !requests.awaitsSafeDefaults)
        let bounds = tablet.bounds
        for member in batch.members {
            let command = batch.body[member.payload]
            if !reads.append(ifPlain: command, in: bounds) {
                reads.append(try check(command, for: tablet, requests))
            }
            if isPlanted(.batchChecksFirstPut) { return }
        }
    }

    /// Returns the keys that the command reads.
    private func check(_ command: Bytes, for tablet: Tablet, _ requests: ClientRequests)
        throws(Stop) -> [KeyRead]
    {
        guard let checked = try? StateMachine.validate(command, bounds: tablet.bounds) else {
            throw .divided
        }
        // The audit log records each range deletion.
        try require(!checked.deletesRange || isPlanted(.batchHidesRangeDeletion))
        try require(!checked.keepsLifetime || tablet.adoptionRefusal(of: checked) == nil)
        if !checked.participants.isEmpty {
            try require(requests.participantRefusal(of: checked.participants, on: tablet) == nil)
        }
        return checked.keysRead
    }

    func checkSpace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try require(requests.space.isAmple(for: batch.members.payloadBytes, on: tablet))
    }

    /// The check of the commands has included their participants.
    func checkParticipants(beside tablet: Tablet, _ requests: ClientRequests) {}

    func checkQuotas(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try require(!tablet.sharesSessions && !requests.gate.admission.isFull(header.keyspace))
    }
}
