internal import TenonCore
internal import TenonDispatch

/// Bounds the memory and the time of changes and searches, which can run on a node's HTTP thread.
struct TablePace {
    /// The longest work without a pause for the other users of the thread.
    private static let workMax = TimeSpan.milliseconds(10)

    private let surroundings: Surroundings
    private let deadline: Instant
    private var workEnd: Instant
    private var operations = 0
    private var bytes = 0

    init(in scope: TransactionScope) {
        surroundings = scope.keyspace.client.surroundings
        deadline = scope.deadline
        workEnd = surroundings.now + Self.workMax
    }

    mutating func count(_ writes: [TransactionStep]) throws(TenonError) {
        operations += writes.count
        bytes += Transaction(conditions: [], then: writes.map(\.operation)).byteCount
        guard operations <= Limits.transactionOperationsMax, bytes <= Limits.transactionBytesMax
        else {
            throw TenonError(
                .tooLarge, .notApplied,
                "the records and their entries exceed the \(Limits.transactionOperationsMax) writes or "
                    + "\(Limits.transactionBytesMax >> 20) MiB of a transaction")
        }
    }

    mutating func breathe() async throws {
        guard surroundings.now >= workEnd else { return }
        guard surroundings.now < deadline else { throw TenonError.closureTimedOut }
        try await surroundings.pause(.microseconds(100))
        workEnd = surroundings.now + Self.workMax
    }
}
