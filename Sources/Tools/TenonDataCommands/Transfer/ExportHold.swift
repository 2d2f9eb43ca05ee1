import TenonClient
import TenonCore
import TenonTerminal

/// Keeps the history of the keys that an export has not written yet (Rule S4).
final class ExportHold: Sendable {
    private struct State {
        var rest: ScanRange
        /// The last keys whose history is gone.
        var loss: Keyspace.HoldFailure?
    }

    /// The pause after a renewal that has not reached all tablets.
    private static let retryPause = Duration.seconds(5)

    private let state: Locked<State>

    /// Creates the hold of an export that has written no key of `range`.
    init(of range: ScanRange) { state = Locked(State(rest: range)) }

    /// The keys that still need their history.
    var rest: ScanRange { state.withLock { $0.rest } }

    /// Notes that the keys below `key` are written, so that their holds can end.
    ///
    /// - Throws: `historyGone` if a later tablet has lost the history. The export would otherwise
    ///   fail only when it gets there.
    func advance(to key: Bytes) throws(TenonError) {
        let loss = state.withLock { state in
            state.rest.from = key
            return state.loss
        }
        if let loss, loss.keys.lower > key { throw loss.error }
    }

    /// Takes the failures of a renewal. Returns an error that a further attempt may avoid.
    func note(_ failures: [Keyspace.HoldFailure]) -> TenonError? {
        if let loss = failures.last(where: { $0.error.kind == .historyGone }) {
            state.withLock { $0.loss = loss }
        }
        return failures.first { $0.error.kind != .historyGone }?.error
    }

    /// Renews the hold until the task is cancelled.
    func keep(_ version: Version, in keyspace: Keyspace) async {
        while !Task.isCancelled {
            let problem: TenonError?
            do throws(TenonError) {
                problem = note(try await keyspace.renewHistory(of: rest, at: version))
            } catch {
                problem = error
            }
            guard !Task.isCancelled else { return }
            if let problem { Console.note("the history is not held: \(problem)") }
            try? await Task.sleep(
                for: problem == nil ? Keyspace.historyRenewalInterval : Self.retryPause)
        }
    }
}
