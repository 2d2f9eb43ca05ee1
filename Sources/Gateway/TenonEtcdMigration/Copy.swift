import FoundationEssentials
import SwiftProtobuf
import TenonEtcd
import TenonEtcdMessages

/// Copies etcd's keys at one revision, and then the events of each later revision.
package struct Copy {
    private static let writeBytesMax: Int = 1 << 20
    private static let writeKeysMax: Int = 1_000

    private let migration: Migration

    /// Changes nothing yet.
    package init(_ migration: Migration) { self.migration = migration }

    /// Begins or continues the copy. With `restart`, it first erases an earlier copy.
    package func run(restart: Bool) async throws {
        try await begin(restart: restart)
        try await completeKeys()
        try await copyLeases()
    }

    /// Continues from the checkpoint until the keyspace has etcd's keys.
    func completeKeys() async throws {
        let checkpoint = try await migration.checkpoint(in: .copying, .following)
        if checkpoint.phase == .copying { try await load(from: checkpoint) }
        try await catchUp()
    }

    /// Replaces the leases of the keyspace with those of etcd.
    func copyLeases() async throws {
        try await migration.keyspace.setLeases(migration.etcd.leases())
    }

    /// Takes the keyspace, and stores the first checkpoint unless a copy can continue.
    func begin(restart: Bool) async throws {
        let keyspace = migration.keyspace
        if try Checkpoint.read(from: keyspace) == nil {
            guard keyspace.isBlank else {
                throw MigrationError.refused(
                    "the keyspace has data: name a new one with --keyspace")
            }
        } else if restart {
            _ = try await migration.checkpoint(in: .copying, .following, .rolledBack)
        } else {
            _ = try await migration.checkpoint(in: .copying, .following)
            return try await migration.claim()
        }
        let header = try await migration.etcd.header()
        try await migration.claim()
        try await keyspace.erase()
        try await migration.save(
            Checkpoint(phase: .copying, cluster: header.clusterID, revision: header.revision))
    }

    private func load(from start: Checkpoint) async throws {
        var (checkpoint, copied) = (start, 0)
        var pages = EtcdPages(migration.etcd, revision: start.revision, from: start.nextKey)
        while var rest = try await pages.next()?[...] {
            while !rest.isEmpty {
                let piece = Array(rest.prefix(Self.countOfOneWrite(rest.lazy.map(\.weight))))
                rest.removeFirst(piece.count)
                checkpoint.nextKey = piece[piece.count - 1].successor
                try await migration.keyspace.load(
                    piece, revision: start.revision, checkpoint: checkpoint.encoded())
                copied += piece.count
                migration.report("copied \(copied) keys of revision \(start.revision)")
            }
        }
        checkpoint.phase = .following
        try await migration.keyspace.load(
            [], revision: start.revision, checkpoint: checkpoint.encoded())
    }

    /// Applies the events up to etcd's current revision. Every revision has an event.
    func catchUp() async throws {
        let (keyspace, target) = (migration.keyspace, try await migration.etcd.header().revision)
        guard target >= keyspace.revision else {
            throw MigrationError.refused(
                "etcd is older than its copy: run `migrate copy --restart`")
        }
        guard target > keyspace.revision else { return }
        var request = EtcdWatchRequest()
        request.createRequest = .with {
            ($0.key, $0.rangeEnd) = (RemoteEtcd.zero, RemoteEtcd.zero)
            ($0.startRevision, $0.fragment) = (keyspace.revision + 1, true)
        }
        var held: [EtcdEvent] = []
        try await migration.etcd.connection.current.exchange(
            "Watch/Watch", request, staysOpen: true
        ) {
            (answer: EtcdWatchResponse) in
            guard answer.compactRevision == 0 else { throw MigrationError.compacted }
            guard !answer.canceled else { throw MigrationError.etcd(answer.cancelReason) }
            held += answer.events
            // The last revision of a fragment can continue in the next answer.
            let open = answer.fragment ? held.last?.kv.modRevision : nil
            let whole = held.prefix { $0.kv.modRevision != open }
            try await apply(whole)
            held.removeFirst(whole.count)
            guard held.reduce(0, { $0 + $1.kv.weight }) <= EtcdConnection.answerBytesMax else {
                throw MigrationError.answerTooLarge
            }
            migration.report("at revision \(keyspace.revision) of \(answer.header.revision)")
            return keyspace.revision < target
        }
        guard keyspace.revision >= target else { throw MigrationError.unreachable("a watch ended") }
    }

    private func apply(_ events: ArraySlice<EtcdEvent>) async throws {
        var rest = events
        while let first = rest.first {
            // Some releases of etcd omit the deletions of the revision at which they compacted.
            guard first.kv.modRevision == migration.keyspace.revision + 1 else {
                throw MigrationError.compacted
            }
            let last = rest[rest.startIndex + Self.countOfOneWrite(rest.lazy.map(\.kv.weight)) - 1]
            let piece = Array(rest.prefix { $0.kv.modRevision <= last.kv.modRevision })
            rest.removeFirst(piece.count)
            try await migration.keyspace.apply(piece, checkpoint: migration.keyspace.checkpoint)
        }
    }

    /// How many of the first items go into one write; at least one.
    private static func countOfOneWrite(_ weights: some Sequence<Int>) -> Int {
        var (count, bytes) = (0, 0)
        for weight in weights.prefix(writeKeysMax) where bytes < writeBytesMax {
            (count, bytes) = (count + 1, bytes + weight)
        }
        return count
    }
}
