import TenonClient
import TenonEtcd

/// Continuous replication: applies etcd's changes, and outlasts outages of both sides.
package struct Follower {
    private static let pause = Duration.milliseconds(200)
    private static let retryPause = Duration.seconds(1)

    private let migration: Migration

    /// Changes nothing yet.
    package init(_ migration: Migration) { self.migration = migration }

    /// Returns when another step has taken the keyspace.
    package func run() async throws {
        var hasFailed = false
        while true {
            do {
                guard try await migration.keyspace.isStillOwner() else { return }
                if hasFailed { try await resume() }
                hasFailed = false
                try await Copy(migration).catchUp()
            } catch let error where Self.mayPass(error, isRepeated: hasFailed) {
                if error as? KeyspaceProblem != .replaced { migration.report("retrying: \(error)") }
                hasFailed = true
            }
            try await Task.sleep(for: hasFailed ? Self.retryPause : Self.pause)
        }
    }

    private func resume() async throws {
        try await migration.keyspace.resume()
        try await migration.etcd.connection.reconnect()
        _ = try await migration.checkpoint(in: .following)
        migration.report("following etcd again")
    }

    /// A refusal of etcd is final if a new connection with a new token gets it too.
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
