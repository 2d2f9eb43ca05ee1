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

    /// Runs reads of a range at one instant: at a version, or else as a transaction. If their keys
    /// lie in too many tablets for a transaction, they read a snapshot of the whole range.
    package func reading<Value>(
        _ range: KeyInterval, at version: Version?, timeout: Duration?,
        _ body: (TransactionScope) async throws -> Value
    ) async throws -> Value {
        let deadline = endOfCall(after: timeout)
        func read(at version: Version) async throws -> Value {
            try await body(TransactionScope(self, at: version, confirmsAllReads: true, deadline))
        }
        if let version { return try await read(at: version) }
        do {
            return try await transaction(timeout: timeout, body)
        } catch let error as TenonError where error.kind == .invalid {
            let parts = CutSearch.Part.parts(of: [range], in: try await tablets(deadline))
            guard parts.count > Limits.transactionTabletsMax else { throw error }
            return try await read(at: try await newestVersion(in: [range], deadline))
        }
    }
}
