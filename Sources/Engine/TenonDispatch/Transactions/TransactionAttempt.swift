package import TenonCore
package import TenonWire

/// The decisions of a client for one session of a transaction (Rules S10, M4).
///
/// After a split or a merge, the client divides the keys again and keeps the session. The answers
/// then tell whether the transaction was committed before. The library and the simulator both do:
///
///     repeat {
///         switch attempt.nextStep(among: tablets) { … }    // an ending leaves the loop
///     } while attempt.resume(after: failure)
///     attempt.isOutcomeUnknown(after: failure)
package struct TransactionAttempt: Sendable {
    /// The next work of the client.
    package enum Step: Sendable {
        /// Send the transaction as one write, because this tablet has all keys.
        case write(to: Participant)
        /// Send the prepares.
        case vote(TransactionRun)
        /// Begin an attempt with a new session. This attempt never runs.
        case renew
        /// The transaction cannot run now, but an earlier request may have run in a single tablet.
        /// Ask the tablet of the key for the outcome of the session.
        case recall(key: Bytes, TransactionRun.Obstacle)
        /// The transaction cannot run.
        case refuse(TransactionRun.Obstacle)
    }

    /// The failure of a request.
    package struct Failure: Sendable {
        fileprivate let hasMoved: Bool
        fileprivate let isRefusal: Bool
        fileprivate let mayHaveRun: Bool
        fileprivate let isTimeRefused: Bool

        /// - Parameters:
        ///   - hasMoved: whether the key range of the tablet has changed.
        ///   - isRefusal: whether the cause is the request's content, or the caller's rights.
        ///   - isTimeRefused: whether a tablet has refused the first issue of the session.
        package init(hasMoved: Bool, isRefusal: Bool, mayHaveRun: Bool, isTimeRefused: Bool = false)
        {
            (self.hasMoved, self.isRefusal, self.mayHaveRun) = (hasMoved, isRefusal, mayHaveRun)
            self.isTimeRefused = isTimeRefused
        }

        /// Whether the answers to the other prepares are of no use any more. A tablet that has
        /// forgotten a session leaves it to them to tell the end of an earlier request.
        package var endsVoting: Bool { hasMoved || !mayHaveRun && !isTimeRefused }
    }

    private let transaction: Transaction
    private let age: Timestamp
    private let mayBeRepeated: Bool
    /// Whether the requests of an earlier step may have committed the transaction.
    private var mayHaveRun = false
    /// Whether a tablet has refused the session's time, and no request can have got its vote.
    private var needsNewSession = false
    private var asked: [Participant] = []

    /// - Parameters:
    ///   - age: the time of the first attempt.
    ///   - mayBeRepeated: whether other requests may have the same session, by an idempotency key.
    package init(_ transaction: Transaction, age: Timestamp, mayBeRepeated: Bool) {
        (self.transaction, self.age, self.mayBeRepeated) = (transaction, age, mayBeRepeated)
    }

    /// Divides the keys among the tablets that the client knows now.
    package mutating func nextStep(among tablets: TabletMap) -> Step {
        if needsNewSession { return .renew }
        // A merge can hide that a vote is missing, so a new session is the safer way.
        guard mayHaveRun || mayBeRepeated || asked.allSatisfy({ tablets.contains($0.tablet) })
        else {
            return .renew
        }
        if let holder = tablets.onlyHolder(of: transaction) { return .write(to: holder) }
        do throws(TransactionRun.Obstacle) {
            let run = try TransactionRun(
                transaction, age: age, holder: tablets.holder, parts: tablets.parts)
            // A tablet that refuses this step may have voted in an earlier one, and the tablet that
            // refused then may vote now. So no refusal shows any longer that a vote is missing.
            if !asked.isEmpty, !isPlanted(.refusedVotesForgotten) { mayHaveRun = true }
            asked = run.prepares[0].prepare.participants
            return .vote(run)
        } catch {
            guard mayBeRepeated, error != .noTablet, transaction.deletesRange else {
                return .refuse(error)
            }
            let read = transaction.conditions.map(\.key) + transaction.scanned.map(\.lower)
            let keys = read + transaction.allSteps.compactMap(\.lowestKey)
            return .recall(key: keys.first { !$0.isEmpty } ?? Bytes("\0"), error)
        }
    }

    /// Takes the failure that has ended a step. Returns whether another step follows.
    package mutating func resume(after failure: Failure) -> Bool {
        mayHaveRun = mayHaveRun || failure.mayHaveRun
        needsNewSession = failure.isTimeRefused && !mayHaveRun && !mayBeRepeated
        return failure.hasMoved || needsNewSession
    }

    /// Whether the transaction may have run, although the attempt has ended with `failure`.
    ///
    /// Another client may have run a request with the same session. But a request that is refused
    /// for its content or its rights never completes that other request.
    package func isOutcomeUnknown(after failure: Failure) -> Bool {
        mayHaveRun || failure.mayHaveRun || mayBeRepeated && !failure.isRefusal
    }
}
