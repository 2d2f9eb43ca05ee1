import TenonEtcd
import TenonEtcdMessages

/// Lets gateways serve the copy, once it equals an etcd that gets no more writes.
package struct CutOver {
    private let migration: Migration

    /// Changes nothing yet.
    package init(_ migration: Migration) { self.migration = migration }

    /// Refuses unless etcd stays unchanged from `quiet` before the comparison until its end.
    /// With `fences`, etcd refuses puts afterwards, so a forgotten client notices the move.
    package func run(quiet: Duration, fences: Bool) async throws {
        let (etcd, keyspace) = (migration.etcd, migration.keyspace)
        var checkpoint = try await migration.checkpoint(in: .following, .serving)
        if checkpoint.phase == .serving {
            guard keyspace.isClosed else { return }
            try await migration.claim()
        } else {
            try await etcd.renewing(etcd.leases()) {
                try await verify(quiet: quiet, fences: fences)
            }
            (checkpoint.phase, checkpoint.revision) = (.serving, keyspace.revision)
        }
        try await keyspace.release(revision: keyspace.revision, checkpoint: checkpoint.encoded())
    }

    private func verify(quiet: Duration, fences: Bool) async throws {
        let etcd = migration.etcd
        let revision = try await etcd.header().revision
        migration.report("waiting whether etcd stays at revision \(revision)")
        try await Task.sleep(for: quiet)
        try await requireUnchanged(since: revision)
        let comparison = try await Comparison(migration)
        guard comparison.differences == 0 else {
            throw MigrationError.refused("\(comparison.summary): run `migrate copy --restart`")
        }
        do {
            if fences { try await etcd.setFenced(true) }
            try await migration.keyspace.setLeases(etcd.leases())
            try await requireUnchanged(since: revision)
        } catch {
            if fences { try await etcd.setFenced(false) }
            throw error
        }
    }

    private func requireUnchanged(since revision: Int64) async throws {
        let now = try await migration.etcd.header().revision
        guard now != revision else { return }
        throw MigrationError.refused(
            "etcd still gets writes (revision \(revision), then \(now)): stop its clients first")
    }
}
