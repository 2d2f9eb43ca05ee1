package import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Transactions over several tablets (Rule S10).
///
/// The client asks all participants for their votes at once. It coordinates nothing: the leaders
/// end the transaction, even if the client dies.
extension Keyspace {
    /// Runs attempts until one is committed. An attempt is lost if an older transaction needs its
    /// locks. All attempts have the same age, so each transaction is the oldest in the end.
    func commitByVotes(_ transaction: Transaction, _ deadline: Instant) async throws(TenonError)
        -> (Outcome, Point)
    {
        var given = context?.session == nil ? nil : context
        if given != nil, transaction.allSteps.contains(where: { $0.key == nil }) {
            return try await outcomeBeforeSplit(of: transaction, deadline)
        }
        let age = try await clusterTime(deadline)
        repeat {
            let session = if let session = given?.session { session } else { try openSession() }
            defer { if given == nil { client.transactionSessions.close(session) } }
            let attempt = with(.replacingSession(of: context, by: session))
            do throws(TenonError) {
                if let result = try await attempt.attempt(
                    transaction, age: age, mayBeRepeated: given != nil, deadline)
                {
                    return result
                }
            } catch {
                // Another client may have run a request with the same session. But a request that
                // is refused for its content or its rights never completes that other request.
                let isRefused = [.denied, .invalid, .tooLarge].contains(error.kind)
                throw given == nil || isRefused ? error : error.withUnknownOutcome
            }
            given = given?.next
        } while ClientLoop.now < deadline
        throw TenonError(
            .conflict, given == nil ? .notApplied : .unknown,
            "older transactions needed the keys until the deadline")
    }

    private static let rangeOverTablets = TenonError(
        .invalid, .notApplied,
        "a transaction over several tablets cannot delete a range: name the keys")

    /// Returns the outcome of a transaction that deletes a range, if it has run on a single tablet.
    ///
    /// All parts of a split tablet inherit its sessions. So a write with the same session gets the
    /// earlier outcome. The condition of this write never holds, so it changes no key.
    private func outcomeBeforeSplit(of transaction: Transaction, _ deadline: Instant)
        async throws(TenonError) -> (Outcome, Point)
    {
        let read = transaction.conditions.map(\.key) + transaction.scanned.map(\.lower)
        let keys = read + transaction.allSteps.compactMap(\.lowestKey)
        let key = keys.first { !$0.isEmpty } ?? Bytes("\0")
        do {
            return try await commit(
                .delete(key: key, condition: .version(.newest)), .key(keyspace: name, key), deadline
            )
        } catch {
            throw error.kind == .conditionFailed
                ? Keyspace.rangeOverTablets : error.withUnknownOutcome
        }
    }

    /// Asks only for the vote of the tablet that has `key`, like a client that dies in the middle
    /// of a transaction. The drill `client-kill` calls this.
    ///
    /// - Returns: whether the tablet has voted yes, and so has locked its keys.
    package func abandon(_ transaction: Transaction, afterVoteFor key: Bytes)
        async throws(TenonError) -> Bool
    {
        let deadline = client.deadline(after: nil)
        let run = try divide(
            transaction, among: await tabletMap(deadline), age: await clusterTime(deadline))
        guard let part = run.prepares.first(where: { $1.part.then.contains { $0.key == key } })
        else { throw TenonError(.invalid, .notApplied, "the transaction does not write the key") }
        let session = try openSession()
        defer { client.transactionSessions.close(session) }
        let attempt = with(.replacingSession(of: context, by: session))
        let result = await client.loop.perform(attempt.call(part.1, to: part.0, deadline))
        guard case .outcome(.voted, _) = try result.get() else { return false }
        return true
    }

    private func call(_ prepare: Prepare, to participant: Participant, _ deadline: Instant) -> Call
    {
        Call(
            work: .write(.step(.prepare(prepare))),
            route: .part(participant.tablet, participant.generation), deadline: deadline,
            context: context)
    }

    /// Returns the cluster's time, and waits until a node has stated it.
    private func clusterTime(_ deadline: Instant) async throws(TenonError) -> Timestamp {
        while client.loop.clusterTime == .zero {
            try await Keyspace.pause(.milliseconds(20))
            _ = try await client.describe(deadline: deadline)
        }
        return client.loop.clusterTime
    }

    /// Lets the task sleep.
    static func pause(_ span: TimeSpan) async throws(TenonError) {
        do {
            try await Task.sleep(for: .nanoseconds(span.nanoseconds))
        } catch {
            throw TenonError(.cancelled, .notApplied, "the calling task was cancelled")
        }
    }

    private func openSession() throws(TenonError) -> Session {
        guard let session = client.transactionSessions.open(firstIssue: client.loop.clusterTime)
        else { throw TenonError(Dispatch.windowIsFull) }
        return session
    }

    /// Runs an attempt with the session of the context. Returns nil if the attempt is lost.
    ///
    /// After a split, the client divides the keys again and keeps the session. The votes then tell
    /// whether the transaction was committed before the split.
    private func attempt(
        _ transaction: Transaction, age: Timestamp, mayBeRepeated: Bool, _ deadline: Instant
    )
        async throws(TenonError) -> (Outcome, Point)?
    {
        var mayHaveRun = false
        var asked: [TabletID] = []
        while true {
            do throws(TenonError) {
                let tablets = try await tabletMap(deadline)
                // A merge can hide that a vote is missing, so a new session is the safer way.
                if !mayHaveRun, !mayBeRepeated,
                    !asked.allSatisfy(tablets.contains)
                {
                    return nil
                }
                if let tablet = tablets.onlyHolder(of: transaction) {
                    return try await attempt(transaction, on: tablet, deadline)
                }
                let run = try divide(
                    transaction, among: tablets, age: age, mayBeRepeated: mayBeRepeated)
                asked = run.prepares.map(\.participant.tablet)
                switch try await collectVotes(run, deadline).get() {
                case .committed(let outcome):
                    return (
                        outcome, Point(tablet: run.prepares[0].participant.tablet, version: .zero)
                    )
                case .lost: return nil
                case .refused(let reason): throw TenonError(.invalid, .notApplied, reason)
                case .unknown:
                    throw Keyspace.voteUnknown
                }
            } catch {
                guard error.kind == .moved else {
                    throw mayHaveRun ? error.withUnknownOutcome : error
                }
                mayHaveRun = mayHaveRun || error.outcome == .unknown
            }
        }
    }

    private static let voteUnknown = TenonError(
        .sessionExpired, .unknown,
        "a tablet does not know its vote for this transaction: read the keys")

    /// Runs an attempt on the tablet that has all keys. Returns nil if the same session was lost by
    /// votes, before a merge of its tablets.
    func attempt(_ transaction: Transaction, on holder: Participant, _ deadline: Instant)
        async throws(TenonError) -> (Outcome, Point)?
    {
        let (outcome, point) = try await commit(
            .transaction(transaction), .part(holder.tablet, holder.generation), deadline)
        switch TransactionRun.ending(of: transaction, answeredBy: outcome) {
        case .committed(let outcome): return (outcome, point)
        case .lost: return nil
        case .refused, .unknown: throw Keyspace.voteUnknown
        }
    }

    private func divide(
        _ transaction: Transaction, among tablets: TabletMap, age: Timestamp,
        mayBeRepeated: Bool = false
    ) throws(TenonError) -> TransactionRun {
        var transaction = transaction
        transaction.scanned = transaction.scanned.flatMap(tablets.parts)
        do {
            return try TransactionRun(transaction, age: age) { tablets.holder(of: $0) }
        } catch {
            throw switch error {
            case .noTablet: noTablet
            case .deletesRange: Keyspace.rangeOverTablets
            // An earlier request may have found the keys in fewer tablets.
            case .tooManyTablets(let count):
                TenonError(
                    .invalid, mayBeRepeated ? .unknown : .notApplied,
                    "the keys are in \(count) tablets, but a transaction can use only "
                        + "\(Limits.transactionTabletsMax)")
            }
        }
    }

    /// Sends all prepares, and returns as soon as the end of the attempt is known.
    private func collectVotes(_ run: TransactionRun, _ deadline: Instant) async
        -> Result<TransactionRun.Ending, TenonError>
    {
        await client.loop.collectVotes(of: run) { call($1, to: $0, deadline) }
    }
}
