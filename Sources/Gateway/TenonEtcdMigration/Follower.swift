import TenonClient
import TenonCore
import TenonEtcd

/// Continuous replication: copies etcd, applies its changes, and outlasts outages of both sides.
package struct Follower {
    /// The progress of the copy.
    private struct Position: Equatable {
        let revision: Int64
        let checkpoint: Bytes
    }

    private static let pause = Duration.milliseconds(200)
    private static let retryPause = Duration.seconds(1)

    private let migration: Migration

    /// Changes nothing yet.
    package init(_ migration: Migration) { self.migration = migration }

    /// Returns when another step has taken the keyspace. Calls `completed` after the first copy.
    ///
    /// A failure before the copy has begun is final, so that a wrong option shows at once.
    package func run(restart: Bool, completed: () -> Void) async throws {
        let copy = Copy(migration)
        try await copy.begin(restart: restart)
        // The leases are a separate step, so that new revisions cannot hide their refusal.
        guard try await persist(in: copy.completeKeys), try await persist(in: copy.copyLeases)
        else { return }
        completed()
        while try await persist(in: copy.catchUp) { try await Task.sleep(for: Self.pause) }
    }

    /// Repeats `work` until it succeeds. Returns false if another step has taken the keyspace.
    ///
    /// A refusal is final if a new connection with a new token gets it too, without any progress.
    private func persist(in work: () async throws -> Void) async throws -> Bool {
        var hasFailed = false
        var lastRefusal: Position?
        while true {
            do {
                guard try await migration.keyspace.isStillOwner() else { return false }
                if hasFailed { try await resume() }
                try await work()
                return true
            } catch let error where Self.mayPass(error, isRepeated: lastRefusal == position) {
                if error as? KeyspaceProblem != .replaced { migration.report("retrying: \(error)") }
                hasFailed = true
                lastRefusal = Self.mayPass(error, isRepeated: true) ? nil : position
            }
            try await Task.sleep(for: Self.retryPause)
        }
    }

    private var position: Position {
        Position(revision: migration.keyspace.revision, checkpoint: migration.keyspace.checkpoint)
    }

    private func resume() async throws {
        try await migration.keyspace.resume()
        try await migration.etcd.connection.reconnect()
        _ = try await migration.checkpoint(in: .copying, .following)
        migration.report("following etcd again")
    }

    private static func mayPass(_ error: any Error, isRepeated: Bool) -> Bool {
        switch error {
        case MigrationError.unreachable: true
        case MigrationError.etcd: !isRepeated
        case let error as TenonError:
            [.unavailable, .overloaded].contains(error.kind) || !isRepeated
        default: error as? KeyspaceProblem == .replaced
        }
    }
}
