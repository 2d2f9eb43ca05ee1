import TenonCore
import TenonEtcdMessages

/// Fills a new keyspace from a snapshot. Gateways serve it only after the last check.
package struct SnapshotRestore {
    /// The revisions that a restore skips by default, because clients may have seen them.
    package static let defaultGap = HeadRow.restoreGap
    /// The start of the checkpoint during a restore. The digest of the file follows.
    private static let mark: Bytes = "snapshot "

    package let summary: SnapshotSummary
    private let source: SnapshotReader.Source

    /// Checks the whole file, and changes nothing yet.
    package init(_ source: @escaping SnapshotReader.Source) throws {
        (self.source, summary) = (source, try SnapshotReader.verify(source))
    }

    /// Whether a restore into `keyspace` runs, or was interrupted.
    package static func isIncomplete(in keyspace: KeyspaceTransfer) -> Bool {
        keyspace.checkpoint.starts(with: mark)
    }

    /// Restores the file, also after an interruption. `report` gets the number of written keys.
    package func run(
        into keyspace: KeyspaceTransfer, gap: Int64 = defaultGap, report: (Int) -> Void = { _ in }
    ) async throws {
        let checkpoint = Bytes(Self.mark.array + summary.digest.array)
        try await claim(keyspace, checkpoint)
        let revision = summary.revision + gap
        try await keyspace.load([], revision: revision, checkpoint: checkpoint)
        var reader = try SnapshotReader(source)
        while let page = try reader.nextPage() {
            try await keyspace.load(page, revision: revision, checkpoint: checkpoint)
            report(reader.summary.keys)
        }
        guard reader.summary == summary else {
            throw SnapshotProblem("the file has changed meanwhile: restore into a new keyspace")
        }
        try await keyspace.setLeases(summary.leases)
        try await keyspace.release(revision: revision, checkpoint: Bytes())
    }

    private func claim(_ keyspace: KeyspaceTransfer, _ checkpoint: Bytes) async throws {
        var isFit: Bool {
            keyspace.checkpoint.isEmpty ? keyspace.isBlank : keyspace.checkpoint == checkpoint
        }
        let refusal = SnapshotProblem("the keyspace has other data: name a new one with --keyspace")
        guard isFit else { throw refusal }
        try await keyspace.close()
        if isFit { return }
        // A client has written since the first look.
        if keyspace.checkpoint.isEmpty {
            try await keyspace.release(revision: keyspace.revision, checkpoint: Bytes())
        }
        throw refusal
    }
}
