import FoundationEssentials
import SwiftProtobuf
import TenonCore
import TenonEtcd
import TenonEtcdMessages

/// Stops the gateways, and makes etcd equal to the keyspace.
///
/// It carries differences instead of events, because clients may have compacted the events.
package struct RollBack {
    /// These stay within etcd's default limits of 128 operations and 1.5 MiB.
    private static let operationsMax: Int = 128
    private static let writeBytesMax: Int = 512 << 10
    private static let parallelWritesMax: Int64 = 64
    private static let revisionsPerCompaction: Int64 = 100_000
    private static let scratchKey: Data = Data("\0tenon-roll-back".utf8)

    private let migration: Migration

    /// Changes nothing yet.
    package init(_ migration: Migration) { self.migration = migration }

    /// Without `overwrites`, refuses if etcd got writes after the cut-over.
    package func run(overwrites: Bool) async throws {
        let etcd = migration.etcd
        var checkpoint = try await migration.checkpoint(
            in: .following, .serving, .rollingBack, .rolledBack)
        if checkpoint.phase == .rolledBack { return }
        if checkpoint.phase == .serving, !overwrites {
            try await requireNoWrites(after: checkpoint.revision)
        }
        try await migration.claim()
        // An interrupted cut-over leaves only its fence.
        guard checkpoint.phase != .following else { return try await etcd.setFenced(false) }
        checkpoint.phase = .rollingBack
        try await migration.save(checkpoint)
        try await etcd.setFenced(false)
        try await raiseRevision()
        let leases = try await migration.keyspace.leases()
        try await etcd.renewing(leases) {
            try await etcd.setLeases(leases)
            try await carryDifferences()
            try await verify()
        }
        // A watch from the gateway's time must list again, because etcd lacks its events.
        try await etcd.compact()
        checkpoint.phase = .rolledBack
        try await migration.save(checkpoint)
    }

    private func requireNoWrites(after revision: Int64) async throws {
        let now = try await migration.etcd.header().revision
        guard now >= revision else {
            throw MigrationError.refused(
                "etcd is older than at the cut-over: check --etcd, or give --overwrite")
        }
        var pairs = KeyPairs(migration, revision: now)
        while now > revision, let pair = try await pairs.next() {
            guard let write = Self.lateWrite(to: pair, after: revision) else { continue }
            throw MigrationError.refused(
                "etcd got a \(write) of \(Bytes(Array(pair.key))) after the cut-over, which the "
                    + "roll-back would undo: note such keys, then give --overwrite")
        }
    }

    /// Names the write that a client has sent to etcd after `revision`; nil if there is none.
    private static func lateWrite(to pair: KeyPair, after revision: Int64) -> String? {
        if let etcd = pair.etcd { return etcd.modRevision > revision ? "put" : nil }
        // The fence lets deletions pass. A key with a lease expires in etcd without any client.
        guard let kept = pair.tenon, kept.lease == 0, kept.modRevision <= revision else {
            return nil
        }
        return "deletion"
    }

    /// Clients must never see a revision twice, and only writes can raise that of a running etcd.
    private func raiseRevision() async throws {
        let (etcd, target) = (migration.etcd, migration.keyspace.revision)
        let put = EtcdRequestOp.with { $0.requestPut.key = Self.scratchKey }
        var revision = try await etcd.header().revision
        var compacted = revision
        while revision < target {
            migration.report("raising etcd's revision: \(revision) of \(target)")
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<min(target - revision, Self.parallelWritesMax) {
                    group.addTask { try await etcd.write([put]) }
                }
            }
            revision = try await etcd.header().revision
            guard revision - compacted >= Self.revisionsPerCompaction else { continue }
            try await etcd.compact()
            compacted = revision
        }
    }

    private func carryDifferences() async throws {
        var pairs = KeyPairs(migration, revision: try await migration.etcd.header().revision)
        var (operations, bytes, carried): ([EtcdRequestOp], Int, Int) = ([], 0, 0)
        while let pair = try await pairs.next() {
            if Self.isCarried(pair) { continue }
            let weight = pair.tenon?.weight ?? pair.key.count
            if operations.count == Self.operationsMax || bytes + weight > Self.writeBytesMax {
                try await migration.etcd.write(operations)
                (operations, bytes, carried) = ([], 0, carried + operations.count)
                migration.report("carried \(carried) keys back")
            }
            operations.append(Self.operation(for: pair))
            bytes += weight
        }
        try await migration.etcd.write(operations)
    }

    private func verify() async throws {
        let comparison = try await Comparison(
            migration, revision: migration.etcd.header().revision, isEqual: Self.isCarried)
        guard comparison.differences > 0 else { return }
        throw MigrationError.refused("\(comparison.summary): stop etcd's clients, and repeat")
    }

    private static func isCarried(_ pair: KeyPair) -> Bool {
        guard let etcd = pair.etcd, let tenon = pair.tenon else { return false }
        return etcd.value == tenon.value && etcd.lease == tenon.lease
            && etcd.modRevision >= tenon.modRevision
    }

    private static func operation(for pair: KeyPair) -> EtcdRequestOp {
        guard let kept = pair.tenon else { return .with { $0.requestDeleteRange.key = pair.key } }
        return .with {
            $0.requestPut = .with {
                ($0.key, $0.value, $0.lease) = (kept.key, kept.value, kept.lease)
            }
        }
    }
}
