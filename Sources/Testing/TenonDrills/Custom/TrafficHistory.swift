import TenonChecker
import TenonClient
import TenonCore
import TenonWire

/// The history of an unchanged client, recorded from its traffic with the nodes.
///
/// ``ClientProxy`` reports each request before the node receives it, and each answer before the
/// client receives it. So the code under test needs no change, and a write counts as acknowledged
/// only if a node has acknowledged the write.
///
/// A client repeats a write whose answer is missing. All attempts have the same session, and count
/// as one write that began with the first attempt (Rule S3).
package final class TrafficHistory: Sendable {
    /// A connection of the client. The numbers of requests are unique only within a connection.
    struct Connection: Sendable {
        fileprivate let history: TrafficHistory
        fileprivate let number: Int
    }

    /// A request, identified across all connections.
    private struct Question: Hashable {
        var connection: Int
        var request: RequestID
    }

    /// A write, identified by its session. All attempts of a write have the same ID.
    private struct WriteID: Hashable {
        var client: ClientID
        var sequence: SequenceNumber
        /// The steps of a transaction over tablets that this write carries; empty otherwise.
        var places: [UInt16] = []
    }

    private struct Read {
        var keys: [Bytes]
        var sentAt: Instant
    }

    private struct State {
        var connectionCount = 0
        /// Reads without an answer.
        var reads: [Question: Read] = [:]
        /// Attempts of writes that have no answer yet.
        var attempts: [Question: WriteID] = [:]
        /// Writes without an outcome.
        var open: [WriteID: TrackedWrite] = [:]
        /// Writes with an outcome. Answers to their other attempts tell nothing new.
        var settled: Set<WriteID> = []
        var acknowledgedWrites = 0
        /// The latest time at which an acknowledged write was sent first.
        var latestSuccess = Instant.zero
    }

    /// The operations that have an outcome.
    let journal = DrillJournal<[HistoryOperation]>([])
    private let state = Locked(State())

    /// The number of writes that the nodes acknowledged. A transaction counts as one write.
    var acknowledgedWrites: Int { state.withLock { $0.acknowledgedWrites } }

    /// Whether a write that began after `moment` was acknowledged.
    func hasSuccess(after moment: Instant) -> Bool {
        state.withLock { $0.latestSuccess > moment }
    }

    /// Returns the recorder for a new connection.
    func connection() -> Connection {
        state.withLock { state in
            state.connectionCount += 1
            return Connection(history: self, number: state.connectionCount)
        }
    }

    /// Returns all recorded operations, in the order of their requests. Writes without an outcome
    /// have the result `unknown`.
    func operations() -> [HistoryOperation] {
        state.withLock { state in
            let unknown = state.open.values.flatMap(\.unknownOperations)
            return (journal.history + unknown).sorted { $0.sentAt < $1.sentAt }
        }
    }
}

extension TrafficHistory.Connection {
    /// Records all complete requests. Returns false if the stream is broken.
    func noteRequests(_ decoder: inout FrameDecoder) -> Bool {
        do {
            while let frame = try decoder.next() { note(request: frame) }
            return true
        } catch {
            return false
        }
    }

    func note(request frame: Frame) {
        guard frame.kind == .request, let request = try? Request(from: frame.body) else { return }
        history.note(request.body, frame.id, of: number, at: DrillClock.now)
    }

    func note(answer frame: Frame) {
        guard frame.kind == .answer, let answer = try? Answer(from: frame.body) else { return }
        history.note(answer, frame.id, of: number, at: DrillClock.now)
    }
}

extension TrafficHistory {
    fileprivate func note(
        _ request: RequestBody, _ id: RequestID, of connection: Int, at now: Instant
    ) {
        let question = Question(connection: connection, request: id)
        switch request {
        case .write(let bytes):
            var reader = ByteReader(bytes)
            guard let command = try? Command(from: &reader), let session = command.session else {
                return
            }
            var write = WriteID(client: session.client, sequence: session.sequence)
            if case .step(.prepare(let prepare)) = command.operation {
                write.places = prepare.places
            }
            state.withLock { state in
                state.attempts[question] = write
                if state.open[write] == nil, !state.settled.contains(write) {
                    state.open[write] = TrackedWrite(command.operation, sentAt: now)
                }
            }
        // Other reads accept old data, so the drill cannot judge them.
        case .get(let key, let version, let staleness) where version == nil && staleness == .none:
            note([key], question, at: now)
        case .getMany(let keys, let version, let staleness)
        where version == nil && staleness == .none:
            note(keys, question, at: now)
        default: break
        }
    }

    private func note(_ keys: [Bytes], _ question: Question, at now: Instant) {
        // Copies the keys. Otherwise, each key would keep the memory of its whole request.
        let read = Read(keys: keys.map { $0.compacted() }, sentAt: now)
        state.withLock { $0.reads[question] = read }
    }

    fileprivate func note(
        _ answer: Answer, _ id: RequestID, of connection: Int, at now: Instant
    ) {
        let question = Question(connection: connection, request: id)
        switch answer {
        case .outcome(let outcome, let point): note(outcome, point, question, at: now)
        case .value(let value, let point): note([value], point, question, at: now)
        case .values(let values, let point): note(values, point, question, at: now)
        default:
            state.withLock { state in
                state.reads[question] = nil
                state.attempts[question] = nil
            }
        }
    }

    private func note(
        _ values: [StoredValue?], _ point: ReadPoint, _ question: Question, at now: Instant
    ) {
        state.withLock { state in
            guard let read = state.reads.removeValue(forKey: question) else { return }
            let operations = zip(read.keys, values).map { key, value in
                HistoryOperation(
                    worker: question.connection, sentAt: read.sentAt, answeredAt: now,
                    action: .get(key: key), result: .ok,
                    read: value == nil ? .absent : .value(Bytes()), version: value?.version,
                    at: .init(tablet: point.tablet, version: point.version))
            }
            journal.record { $0 += operations }
        }
    }

    private func note(
        _ outcome: Outcome, _ point: ReadPoint, _ question: Question, at now: Instant
    ) {
        state.withLock { state in
            guard let id = state.attempts.removeValue(forKey: question),
                let write = state.open[id],
                let operations = write.operations(of: outcome, in: point.tablet, at: now)
            else { return }
            state.open[id] = nil
            state.settled.insert(id)
            journal.record { $0 += operations }
            guard operations.contains(where: \.isApplied) else { return }
            state.acknowledgedWrites += 1
            state.latestSuccess = max(state.latestSuccess, write.sentAt)
        }
    }
}
