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
        let age = try await client.clusterTime(deadline)
        repeat {
            let session = if let session = given?.session { session } else { try openSession() }
            defer { if given == nil { client.transactionSessions.close(session) } }
            let keys = with(.replacingSession(of: context, by: session))
            if let result = try await keys.attempt(
                transaction, age: age, mayBeRepeated: given != nil, deadline)
            {
                return result
            }
            given = given?.next
        } while now < deadline
        throw TenonError(
            .conflict, given == nil ? .notApplied : .unknown,
            "older transactions needed the keys until the deadline")
    }

    /// Returns the outcome of a transaction that deletes a range, if it has run on a single tablet.
    ///
    /// All parts of a split tablet inherit its sessions. So a write with the same session gets the
    /// earlier outcome. The condition of this write never holds, so it changes no key.
    private func outcomeBeforeSplit(at key: Bytes, or refusal: TenonError, _ deadline: Instant)
        async throws(TenonError) -> (Outcome, Point)
    {
        do {
            return try await commit(
                .delete(key: key, condition: .version(.newest)), .key(keyspace: name, key), deadline
            )
        } catch {
            throw error.kind == .conditionFailed ? refusal : error.withUnknownOutcome
        }
    }

    /// Asks only for the vote of the tablet that has `key`, like a client that dies in the middle
    /// of a transaction. The drill `client-kill` calls this.
    ///
    /// - Returns: whether the tablet has voted yes, and so has locked its keys.
    package func abandon(_ transaction: Transaction, afterVoteFor key: Bytes)
        async throws(TenonError) -> Bool
    {
        let deadline = endOfCall(after: nil)
        var plan = TransactionAttempt(
            transaction, age: try await client.clusterTime(deadline), mayBeRepeated: false)
        guard case .vote(let run) = plan.nextStep(among: try await tabletMap(deadline)) else {
            throw noTablet
        }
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
            route: .part(participant.tablet, participant.generation, of: name), deadline: deadline,
            context: context)
    }

    private func openSession() throws(TenonError) -> Session {
        guard let session = client.transactionSessions.open(firstIssue: client.loop.clusterTime)
        else { throw TenonError(Dispatch.windowIsFull) }
        return session
    }

    /// Runs an attempt with the session of the context. Returns nil if the attempt is lost.
    private func attempt(
        _ transaction: Transaction, age: Timestamp, mayBeRepeated: Bool, _ deadline: Instant
    )
        async throws(TenonError) -> (Outcome, Point)?
    {
        var plan = TransactionAttempt(transaction, age: age, mayBeRepeated: mayBeRepeated)
        while true {
            do throws(TenonError) {
                switch plan.nextStep(among: try await tabletMap(deadline)) {
                case .write(let tablet): return try await attempt(transaction, on: tablet, deadline)
                case .vote(let run): return try await collectVotes(run, deadline)
                case .renew: return nil
                case .recall(let key, let obstacle):
                    return try await outcomeBeforeSplit(
                        at: key, or: refusal(for: obstacle), deadline)
                case .refuse(let obstacle):
                    // An earlier request may have found the keys in fewer tablets.
                    let error = refusal(for: obstacle)
                    throw mayBeRepeated ? error.withUnknownOutcome : error
                }
            } catch {
                let failure = TransactionAttempt.Failure(error)
                guard plan.resume(after: failure) else {
                    throw plan.isOutcomeUnknown(after: failure) ? error.withUnknownOutcome : error
                }
            }
        }
    }

    private static let voteUnknown = TenonError(
        .sessionExpired, .unknown,
        "a tablet does not know its vote for this transaction: read the keys")

    /// Runs an attempt on the tablet that has all keys. Returns nil if the same session was lost by
    /// votes, before a merge of its tablets.
    @inline(__always)
    func attempt(_ transaction: Transaction, on holder: Participant, _ deadline: Instant)
        async throws(TenonError) -> (Outcome, Point)?
    {
        let (outcome, point) = try await commit(
            .transaction(transaction), .part(holder.tablet, holder.generation, of: name), deadline)
        switch TransactionRun.ending(of: transaction, answeredBy: outcome) {
        case .committed(let outcome): return (outcome, point)
        case .lost: return nil
        case .refused, .unknown: throw Keyspace.voteUnknown
        }
    }

    private func refusal(for obstacle: TransactionRun.Obstacle) -> TenonError {
        switch obstacle {
        case .noTablet: noTablet
        case .tooManyTablets(let count):
            TenonError(
                .invalid, .notApplied,
                "the keys are in \(count) tablets, but a transaction can use only "
                    + "\(Limits.transactionTabletsMax)")
        }
    }

    /// Sends all prepares, and returns as soon as the end is known; nil if the attempt is lost.
    @inline(__always)
    private func collectVotes(_ run: TransactionRun, _ deadline: Instant) async throws(TenonError)
        -> (Outcome, Point)?
    {
        let end = await client.loop.collectVotes(of: run) { call($1, to: $0, deadline) }
        switch try end.get() {
        case .committed(let outcome):
            return (outcome, Point(tablet: run.prepares[0].participant.tablet, version: .zero))
        case .lost: return nil
        case .refused(let reason): throw TenonError(refusal: reason)
        case .unknown: throw Keyspace.voteUnknown
        }
    }

    /// Returns the map of this keyspace. Waits like ``tablets(_:)`` if the keyspace is new.
    @inline(__always)
    func tabletMap(_ deadline: Instant) async throws(TenonError) -> TabletMap {
        if let map = knownTabletMap { return map }
        _ = try await tablets(deadline)
        guard let map = knownTabletMap else { throw noTablet }
        return map
    }

    /// The map of this keyspace; nil if the client's directory lacks it.
    var knownTabletMap: TabletMap? { client.loop.published.tabletMap(of: name) }
}

extension TransactionAttempt.Failure {
    init(_ error: TenonError) {
        self.init(
            hasMoved: error.kind == .moved,
            isRefusal: [.denied, .invalid, .tooLarge].contains(error.kind),
            mayHaveRun: error.outcome == .unknown, isTimeRefused: error.kind == .sessionExpired)
    }
}
