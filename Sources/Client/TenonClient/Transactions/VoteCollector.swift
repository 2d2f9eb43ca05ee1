internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Takes the results of all prepares of an attempt, so that no prepare needs a task (Rule S10).
///
/// As soon as the end of the attempt is known, the collector cancels the other calls. It reports
/// the end once, after the last result, when no call uses the attempt's session any more.
final class VoteCollector: Sendable {
    typealias End = Result<TransactionRun.Ending, TenonError>

    private struct State {
        var run: TransactionRun
        var openCalls: Int
        var end = End.success(.unknown)
        /// Whether later results cannot change ``end``.
        var isDecided = false

        mutating func take(_ result: CallResult, from tablet: TabletID) {
            switch result {
            case .success(.outcome(let outcome, _)):
                guard let ending = run.take(outcome, from: tablet) else { return }
                (end, isDecided) = (.success(ending), true)
            case .success(let other): end = .failure(other.unexpectedAnswer)
            case .failure(let error):
                end = .failure(error)
                isDecided = TransactionAttempt.Failure(error).endsVoting
            }
        }
    }

    private let state: Locked<State>
    private let cancel: @Sendable () -> Void
    private let finish: @Sendable (End) -> Void

    init(
        _ run: TransactionRun, cancel: @escaping @Sendable () -> Void,
        finish: @escaping @Sendable (End) -> Void
    ) {
        state = Locked(State(run: run, openCalls: run.prepares.count))
        self.cancel = cancel
        self.finish = finish
    }

    /// Whether calls are open whose results cannot change the end.
    var hasNeedlessCalls: Bool { state.withLock { $0.isDecided && $0.openCalls > 0 } }

    /// Takes the only result of the prepare for `tablet`, on any thread.
    func take(_ result: CallResult, from tablet: TabletID) {
        var decides = false
        let end: End? = state.withLock { state in
            state.openCalls -= 1
            if !state.isDecided {
                state.take(result, from: tablet)
                decides = state.isDecided
            }
            return state.openCalls == 0 ? state.end : nil
        }
        if let end { finish(end) } else if decides { cancel() }
    }
}
