internal import TenonCore
internal import TenonDispatch

/// The sessions of a client's transactions over tablets (Rules S3, S10).
///
/// All prepares of an attempt share a session, which stays open until the attempt has ended. So
/// tasks open and close these sessions, and not the event loop.
final class TransactionSessions: Sendable {
    private let allocator: Locked<SessionAllocator>

    init(_ surroundings: Surroundings) {
        var random = surroundings
        allocator = Locked(SessionAllocator(client: ClientID(using: &random)))
    }

    /// Returns a new session; nil if a slow transaction holds back too many others.
    func open(firstIssue: Timestamp) -> Session? {
        allocator.withLock { $0.open(firstIssue: firstIssue) }
    }

    func close(_ session: Session) { allocator.withLock { $0.close(session.sequence) } }
}
