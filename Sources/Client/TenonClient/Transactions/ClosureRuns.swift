internal import CoreMetrics
internal import TenonCore
internal import TenonDispatch

/// Runs the closure of a transaction until a run is committed.
///
/// A run reads the newest values, and its commit checks their versions. If a run without writes
/// fails this check, the next run reads at the version of the check. That run needs no check, as long
/// as it reads the same keys. So writers cannot starve a closure that only reads these keys.
///
/// Only the first run has unconfirmed reads (Rule S18), so a former leader costs at most one run.
struct ClosureRuns {
    /// A failed check. It has locked all keys of its view at one instant, which is its version.
    private struct Moment {
        let instant: FixedInstant
        let view: TransactionView
    }

    private enum Ending {
        /// The version is nil if the run has written nothing.
        case committed(Version?)
        /// A read value had changed at this version.
        case outdated(Version)
    }

    private static let pauses = PausePolicy(shortest: .milliseconds(1), longest: .milliseconds(100))

    let keyspace: Keyspace
    let deadline: Instant

    /// Returns the result of the committed run, and the version of its writes.
    func run<Result>(_ body: (TransactionScope) async throws -> Result) async throws
        -> (result: Result, version: Version?)
    {
        var moment: Moment?
        for failures in 0... {
            let scope = TransactionScope(
                keyspace, at: moment?.instant.version, confirmsAllReads: failures > 0, deadline)
            let result: Swift.Result<Result, any Error>
            do {
                result = .success(try await body(scope))
            } catch let error as TenonError where error.kind == .historyGone && moment != nil {
                moment = nil
                continue
            } catch let error where Self.mayFollowFromReads(error) {
                result = .failure(error)
            } catch let error where scope.view.hasUnconfirmedReads && !Self.isInterruption(error) {
                continue
            }
            if keyspace.client.configuration.rerunsClosure?() == true { continue }
            let view = scope.view
            let writes = if case .success = result { view.writes } else { [Operation]() }
            if writes.isEmpty, let moment, moment.view.knowsReads(of: view),
                moment.instant.history == keyspace.client.history
            {
                return (try result.get(), nil)
            }
            // A single confirmed read of the newest values needs no check.
            let needsCheck = view.readCount > (moment == nil ? 1 : 0) || view.hasUnconfirmedReads
            let checked: FixedInstant
            switch try await commit(writes, after: view, needsCheck: needsCheck) {
            case .committed(let version): return (try result.get(), version)
            case .outdated(let version): checked = FixedInstant(version, from: keyspace.client)
            }
            Counter(label: "tenon_client_transaction_reruns_total").increment()
            var random = SeededGenerator(seed: keyspace.client.surroundings.next())
            let pause = Self.pauses.pause(after: failures, &random)
            // A run that ends at the deadline would have an unknown outcome.
            guard keyspace.now + pause * 2 < deadline else { break }
            if !writes.isEmpty || moment != nil {
                try await keyspace.client.surroundings.pause(pause)
            }
            moment = writes.isEmpty ? Moment(instant: checked, view: view) : nil
        }
        throw TenonError(
            .conflict, .notApplied, "other clients changed the read keys until the deadline")
    }

    /// Whether reads that contradict each other can be the cause of an error of the closure.
    static func mayFollowFromReads(_ error: any Error) -> Bool {
        guard let error = error as? TenonError else { return !(error is CancellationError) }
        return [.invalid, .malformedValue, .notUnique, .keyReused].contains(error.kind)
    }

    /// Whether an error states nothing about the data, unlike ``TenonError/Kind/lockLost``.
    private static func isInterruption(_ error: any Error) -> Bool {
        guard let error = error as? TenonError else { return error is CancellationError }
        return [.unavailable, .overloaded, .cancelled].contains(error.kind)
    }

    /// Commits the writes, on the condition that all read values are unchanged.
    private func commit(_ writes: [Operation], after view: TransactionView, needsCheck: Bool)
        async throws(TenonError) -> Ending
    {
        guard !writes.isEmpty || needsCheck else { return .committed(nil) }
        if !writes.isEmpty, view.needsLastingValues {
            try await keyspace.requireLastingValues(deadline)
        }
        var transaction = view.premise
        transaction.then = writes
        let added = writes.isEmpty ? [] : view.addedKeys
        // After a failure, the current versions tell a changed value from a failed addition.
        let readsConditions = !added.isEmpty && transaction.scanned.isEmpty && view.isSmall
        if readsConditions { transaction.else = transaction.conditions.map { .get(key: $0.key) } }
        let result = try await send(transaction)
        if result.succeeded { return .committed(writes.isEmpty ? nil : result.version) }
        let isUnchanged = zip(transaction.conditions, result.results).allSatisfy {
            $0.condition.holds(of: $1.storedValue)
        }
        guard !added.isEmpty, isUnchanged else { return .outdated(result.version) }
        guard let failed = try await failedAddition(among: added, in: view) else {
            return .outdated(result.version)
        }
        throw TenonError.failedAddition(failed, at: result.at)
    }

    /// Returns an addition that fails at an instant at which all reads hold. This takes a second
    /// transaction, because a read of an adjusted key would end the sharing of its lock.
    private func failedAddition(among keys: [Bytes], in view: TransactionView)
        async throws(TenonError) -> FailedAddition?
    {
        var transaction = view.premise
        transaction.then = keys.map { .get(key: $0) }
        let values = try await send(transaction).results.map(\.storedValue)
        guard values.count == keys.count else { return nil }
        transaction.then = view.writes
        return transaction.failedAddition(on: Dictionary(uniqueKeysWithValues: zip(keys, values)))
    }

    /// Sends a transaction, unless its outcome would be unknown from the start.
    private func send(_ transaction: Transaction) async throws(TenonError) -> TransactionResult {
        guard !Task.isCancelled else { throw .cancellation }
        guard keyspace.now < deadline else { throw .closureTimedOut }
        do {
            return try await keyspace.run(transaction, deadline)
        } catch  where transaction.then.allSatisfy({ if case .get = $0 { true } else { false } }) {
            throw TenonError(error.kind, .notApplied, error.message, retryAfter: error.retryAfter)
                .because(error.reason)
        }
    }
}

extension TenonError {
    static let closureTimedOut = TenonError(
        .unavailable, .notApplied, "the closure has taken longer than its timeout")
}
