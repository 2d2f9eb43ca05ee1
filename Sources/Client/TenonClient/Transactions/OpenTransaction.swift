package import TenonCore
internal import TenonDispatch

/// The reads and writes that a program in another language has collected for a transaction.
package struct OpenTransaction: Sendable {
    /// The stored values; nil for a key without a value.
    package var reads: [Bytes: StoredValue?]
    /// The ranges in which ``reads`` has every key with a value.
    package var scanned: [KeyInterval]
    package var writes: [Operation]

    package init(reads: [Bytes: StoredValue?], scanned: [KeyInterval], writes: [Operation]) {
        self.reads = reads
        self.scanned = scanned
        self.writes = writes
    }
}

extension Keyspace {
    /// Runs `body` as the next part of an open transaction, and commits nothing.
    ///
    /// - Returns: the further reads and writes, with all scanned ranges. A refusal that may follow
    ///   from the reads is a result, because it counts only if the caller confirms them.
    package func continuing<Value>(
        _ open: OpenTransaction, at version: Version?, timeout: Duration?,
        _ body: (TransactionScope) async throws -> Value
    ) async throws -> (result: Result<Value, TenonError>, further: OpenTransaction) {
        let deadline = endOfCall(after: timeout)
        let scope = TransactionScope(
            self, at: version, confirmsAllReads: true, deadline, view: TransactionView(open))
        let result: Result<Value, TenonError>
        do {
            result = .success(try await body(scope))
        } catch let error as TenonError where ClosureRuns.mayFollowFromReads(error) {
            result = .failure(error)
        }
        var further = scope.view.additions(to: open)
        if case .failure = result { further.writes = [] }
        if !further.writes.isEmpty, scope.view.needsLastingValues {
            try await requireLastingValues(deadline)
        }
        return (result, further)
    }

    /// Runs reads at a version, or else as a transaction.
    package func reading<Value>(
        at version: Version?, timeout: Duration?, _ body: (TransactionScope) async throws -> Value
    ) async throws -> Value {
        guard let version else { return try await transaction(timeout: timeout, body) }
        let deadline = endOfCall(after: timeout)
        return try await body(TransactionScope(self, at: version, confirmsAllReads: true, deadline))
    }
}
