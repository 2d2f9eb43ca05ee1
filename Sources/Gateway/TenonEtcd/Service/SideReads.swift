import TenonClient
import TenonCore
import TenonEtcdMessages

/// Runs long reads on other threads, at the version of a completed batch.
final class SideReads {
    private static let runningMax = 32

    let memberID: UInt64
    private let service: EtcdService
    private let rows: PacedRows
    private var waiting: ArraySlice<Submission> = []
    private var running: [(caller: any EtcdCaller, task: Task<Void, Never>, isDone: Locked<Bool>)] =
        []
    private let answerBytes = Locked(0)
    private let counts: RangeCounts

    init(_ service: EtcdService, _ rows: any RowStore, memberID: UInt64, revision: Int64) {
        (self.service, self.memberID) = (service, memberID)
        self.rows = PacedRows(rows)
        counts = RangeCounts(after: revision)
    }

    /// Adds a request after whose arrival the tenure was confirmed.
    func enqueue(_ submission: Submission) { waiting.append(submission) }

    /// Begins waiting reads, and stops those whose client has left.
    func advance(on store: RevisionStore, after changes: [KeyChange]) {
        counts.note(changes)
        running.removeAll { $0.isDone.withLock { $0 } }
        for read in running where read.caller.isGone { read.task.cancel() }
        beginWaiting(on: store, runningMax: Self.runningMax)
    }

    /// Lets all reads complete by themselves. Their snapshots stay valid after the tenure.
    func detach(from store: RevisionStore) {
        beginWaiting(on: store, runningMax: .max)
        running = []
    }

    private func beginWaiting(on store: RevisionStore, runningMax: Int) {
        while running.count < runningMax, let next = waiting.popFirst() {
            let (isDone, counts, memberID) = (Locked(false), counts, memberID)
            let task = begin(on: store) { store, meter in
                defer { isDone.withLock { $0 = true } }
                guard !next.caller.isGone else { return }
                let call = KeyCall(store, meter, counts: counts)
                var response: any HeadedResponse =
                    switch next.request {
                    case .range(let range): try await call.range(range)
                    case .transaction(let transaction): try await call.transaction(transaction)
                    default: preconditionFailure("only ranges and transactions are side reads")
                    }
                response.header = store.head.header(of: memberID)
                next.caller.send(response)
            } failed: {
                next.caller.fail($0)
            }
            running.append((next.caller, task, isDone))
        }
        // A slice keeps the elements that it has dropped.
        if waiting.startIndex > waiting.count { waiting = Array(waiting)[...] }
    }

    /// Runs `read` on a snapshot of `store`, which has no staged writes. Then wakes the executor.
    @discardableResult
    func begin(
        on store: RevisionStore,
        _ read: @escaping @Sendable (RevisionStore, AnswerMeter) async throws -> Void,
        failed: @escaping @Sendable (EtcdError) -> Void
    ) -> Task<Void, Never> {
        let (version, journal) = (store.view.version, store.view.journal)
        return Task { [service, answerBytes, rows, head = store.head, index = store.index] in
            do {
                let snapshot = RevisionStore(RowView(rows, at: version), head)
                (snapshot.index, snapshot.view.journal) = (index, journal)
                try await read(snapshot, AnswerMeter(total: answerBytes))
            } catch {
                failed(EtcdError(reporting: error))
            }
            service.wake()
        }
    }

    /// Ends all reads.
    func stop() {
        for read in running { read.task.cancel() }
        for submission in waiting { submission.caller.fail(.leaderChanged) }
    }
}

extension EtcdError {
    /// Chooses the answer to a call that `error` has interrupted.
    package init(reporting error: any Error) {
        switch error {
        case let error as EtcdError: self = error
        // A commit may have succeeded before the tenure ended.
        case let problem as KeyspaceProblem where problem == .replaced: self = .timedOut
        case is TenonError, is SpaceRefusal, is CancellationError: self = .timedOut
        default: self.init(.internal, "tenon: \(error)")
        }
    }
}
