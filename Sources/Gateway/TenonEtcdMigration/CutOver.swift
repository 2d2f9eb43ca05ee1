package import TenonEtcd
import TenonEtcdMessages

/// Lets gateways serve the copy, once it equals an etcd that gets no more writes or renewals.
package struct CutOver {
    private let migration: Migration
    private let limits: RequestLimits
    private let acceptsLongLeases: Bool

    /// Changes nothing yet. `limits` are those with which the gateways will run.
    ///
    /// - Parameter acceptsLongLeases: whether leases pass whose next renewal would come later.
    package init(_ migration: Migration, _ limits: RequestLimits, acceptsLongLeases: Bool) {
        (self.migration, self.limits) = (migration, limits)
        self.acceptsLongLeases = acceptsLongLeases
    }

    /// Refuses unless etcd stays unchanged from `quiet` before the comparison until its end.
    /// With `fences`, etcd refuses puts afterwards, so a forgotten client notices the move.
    package func run(quiet: Duration, fences: Bool) async throws {
        let keyspace = migration.keyspace
        var checkpoint = try await migration.checkpoint(in: .following, .serving)
        if checkpoint.phase == .serving {
            guard keyspace.isClosed else { return }
            try await migration.claim()
        } else {
            try await verify(quiet: quiet, fences: fences)
            (checkpoint.phase, checkpoint.revision) = (.serving, keyspace.revision)
        }
        try await keyspace.release(revision: keyspace.revision, checkpoint: checkpoint.encoded())
    }

    private func verify(quiet: Duration, fences: Bool) async throws {
        let etcd = migration.etcd
        let revision = try await etcd.header().revision
        migration.report("waiting whether etcd stays at revision \(revision)")
        let observer = try await LeaseObserver(etcd)
        try await wait(quiet, at: revision, observer)
        if !acceptsLongLeases { try await observer.requireLongLeasesIdle() }
        async let observation: Void = observer.run()
        let comparison = try await Comparison(migration)
        guard comparison.differences == 0 else {
            throw MigrationError.refused("\(comparison.summary): run `migrate copy --restart`")
        }
        if let excess = try await comparison.excess(over: limits, migration) {
            throw MigrationError.refused(excess)
        }
        do {
            if fences { try await etcd.setFenced(true) }
            let leases = try await etcd.leases()
            try await migration.keyspace.setLeases(leases)
            await observer.stop()
            try await observation
            try await observer.requireKnown(leases)
            try await requireUnchanged(since: revision)
        } catch {
            if fences { try await etcd.setFenced(false) }
            throw error
        }
    }

    /// Waits for `quiet`, and until the leases have shown that they have no clients.
    private func wait(_ quiet: Duration, at revision: Int64, _ observer: LeaseObserver) async throws
    {
        let end = ContinuousClock.now + quiet
        while true {
            try await observer.look()
            try await requireUnchanged(since: revision)
            if .now >= end {
                guard let seconds = await observer.secondsLeft else { return }
                migration.report("waiting \(seconds) s more whether a client renews a lease")
            }
            try await Task.sleep(for: IdleLeases.pause)
        }
    }

    private func requireUnchanged(since revision: Int64) async throws {
        let now = try await migration.etcd.header().revision
        guard now != revision else { return }
        throw MigrationError.refused(
            "etcd still gets writes (revision \(revision), then \(now)): stop its clients first")
    }
}
