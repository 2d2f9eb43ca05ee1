package import TenonCore
package import TenonDispatch
package import TenonWire

/// The requests of backups and restores, for tools of this package (Rule B1).
extension TenonClient {
    /// Returns a directory that is at least as new as `version`, from the best of several nodes.
    package func describe(notBefore version: Timestamp) async throws(TenonError) -> Directory {
        let deadline = deadline(after: nil)
        while true {
            _ = try await describe(deadline: deadline)
            _ = try await describe(deadline: deadline)
            let newest = try await directory(deadline: deadline)
            if newest.version >= version { return newest }
            // Nodes do not announce new directories to clients. The deadline ends this loop.
            try? await surroundings.pause(.milliseconds(50))
        }
    }

    /// Reads a page from the tablet of the request's first key. If the request has further keys,
    /// the last page of the tablet leads to the next tablet.
    ///
    /// Digests come from one follower, and values from the other replicas, as long as they answer.
    package func backupPage(_ request: BackupRequest, of keyspace: KeyspaceID)
        async throws(TenonError) -> BackupPage
    {
        let deadline = deadline(after: nil)
        while true {
            let known = try await directory(deadline: deadline)
            guard let tablet = known.tablet(of: keyspace, holding: request.keys.lower) else {
                throw TenonError(.unavailable, .notApplied, "keyspace \(keyspace) has no tablet")
            }
            do throws(TenonError) {
                return try await backupPage(request, from: tablet, deadline)
            } catch {
                guard error.kind == .moved else { throw error }
            }
        }
    }

    /// Returns the last changes of a node's replicas. A silent node costs a round only a second.
    package func activity(of node: NodeID) async throws(TenonError) -> NodeActivity {
        try await perform(.ask(.activity), .node(node), timeout: .seconds(1)).value()
    }

    private func backupPage(
        _ request: BackupRequest, from tablet: TabletDescriptor, _ deadline: Instant
    ) async throws(TenonError) -> BackupPage {
        let step = BackupStep(of: request, in: tablet)
        var call = Call(
            work: .ask(.backup(step.request)), route: .part(tablet.id, tablet.generation),
            deadline: deadline)
        let copies = (tablet.voters + tablet.learners).withData.map(\.node)
        let second = copies.last { $0 != tablet.leader }
        call.avoided = copies.filter { ($0 == second) != (request.subject == .digest) }
        return step.completing(try await loop.perform(call).get().value())
    }
}

extension BackupRecord {
    /// The name of the record of a single backup, which has no schedule.
    package static let onceName = "once"
}

extension Keyspace {
    /// Reads the expiries that the first keys of a range had at `version`. The window contains the
    /// first key, and ends at the latest with its tablet. The caller needs the verb `export`.
    package func expiries(of keys: KeyInterval, at version: Version) async throws(TenonError)
        -> ExpiryWindow
    {
        guard let tablet = try await tablets(client.deadline(after: nil)).first else {
            throw noTablet
        }
        var walk = ExpiryWalk(of: keys, at: version)
        while let request = walk.request {
            walk.take(try await client.backupPage(request, of: tablet.keyspace))
        }
        return walk.window
    }

    /// This keyspace for a restore, whose calls pass while other clients are refused (Rule D2).
    package var forRestore: Keyspace {
        with(CallContext(session: nil, trace: .restore, readBytesMax: .max))
    }

    /// Returns this keyspace for the follower of a standby. Its writes lie above `mark` (Rule B9).
    package func replaying(run: UInt32, above mark: Timestamp) -> Keyspace {
        with(CallContext(session: nil, trace: .replay(run: run, above: mark), readBytesMax: .max))
    }

    /// Makes all tablets refuse the writes that were first issued before `version` (Rule S3).
    package func expireSessions(before version: Timestamp) async throws(TenonError) {
        _ = try await withEachTablet(of: ScanRange(), client.deadline(after: nil)) { tablet in
            _ = try await commit(
                .raiseSessionFloor(to: version), .part(tablet.id, tablet.generation),
                client.deadline(after: nil))
        }
    }
}
