import TenonCore
import TenonKV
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

    var header: RequestHeader { batch.header }
    var clusterVersion: ClusterVersion { .oldestLive }
    var isWrite: Bool { batch.kind == .puts }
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

    /// Gets and puts always need a tablet.
    func checkDestination(_ requests: ClientRequests) {}

    func checkKeyspace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try Stop.ifRefused(isPlanted(.batchSkipsGate) ? nil : tablet.keyspaceGate.refusal)
    }

    /// A batch takes its place after all checks, because it could not give the place back.
    func awaitTurn(at tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try require(tablet.servesAsLeader && (!isWrite || tablet.takesWritesAtOnce))
    }

    /// Without safeguards, a plain put gets no terms and keeps no lifetime.
    func checkCommand(for tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        let bounds = tablet.bounds
        for member in batch.members {
            let command = batch.body[member.payload]
            guard let checked = try? StateMachine.validate(command, bounds: bounds),
                checked.keysRead.isEmpty
            else { throw .divided }
            if isPlanted(.batchChecksFirstPut) { return }
        }
    }

    func checkSpace(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try require(requests.space.isAmple(for: batch.members.payloadBytes, on: tablet))
    }

    /// A plain put has no participants.
    func checkParticipants(beside tablet: Tablet, _ requests: ClientRequests) {}

    func checkQuotas(of tablet: Tablet, _ requests: ClientRequests) throws(Stop) {
        try require(!tablet.sharesSessions && !requests.gate.admission.isFull(header.keyspace))
    }
}
