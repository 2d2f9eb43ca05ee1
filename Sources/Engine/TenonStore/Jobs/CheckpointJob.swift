internal import TenonCore

extension Store {
    /// Returns a job that makes a checkpoint in the new folder `directory`: hard links to all
    /// tables, and a manifest. Returns nil before the first flush, and while another job holds the
    /// manifest.
    ///
    /// A checkpoint contains only flushed data, so the caller flushes the memtable first if
    /// necessary. ``StoreJobResult/snapshot`` names the last log entry of the checkpoint.
    ///
    /// The folder is a complete store, which can be opened, or sent by a ``SnapshotReader``. The
    /// job first removes an existing folder of the same name. The caller removes the folder after
    /// use. When the job ends, the content of the folder is durable, but the folder's own name is
    /// not.
    package func checkpointJob(to directory: String) -> (any StoreJob)? {
        guard isManifestFree, flushed != nil else { return nil }
        return CheckpointJob(to: directory, makeContext(for: .checkpoint))
    }

    /// Returns a job that makes a checkpoint for a new tablet, with `record` as the flush record.
    /// When the job ends, the content and the name of the folder are durable. The job writes the
    /// manifest last, because a folder without a manifest does not count as a store.
    package func splitJob(to directory: String, record: FlushRecord) -> (any StoreJob)? {
        guard isManifestFree, flushed != nil else { return nil }
        return CheckpointJob(to: directory, makeContext(for: .split), record: record)
    }
}

/// Links the tables of a store into another folder, some tables in each slice.
///
/// Unchecked: only one thread at a time runs the job (``StoreJob``).
final class CheckpointJob: StoreJob, @unchecked Sendable {
    private enum Phase {
        case begin
        case link
        case over
    }

    private var context: JobContext
    private let target: StoreFolder
    private let tables: [TableDescription]
    /// The flush record for a new tablet; nil for a checkpoint of the same tablet.
    private let record: FlushRecord?
    private var phase = Phase.begin
    private var linked = 0

    var kind: StoreJobKind { record == nil ? .checkpoint : .split }
    var isUrgent: Bool { true }

    /// Maximum number of links that a slice creates.
    private static let linksPerSlice = 64

    init(to directory: String, _ context: JobContext, record: FlushRecord? = nil) {
        self.context = context
        self.record = record
        target = StoreFolder(
            fileSystem: context.folder.fileSystem, path: directory, keyring: context.folder.keyring)
        tables = context.manifest.tables.sorted { $0.number < $1.number }
    }

    func runSlice() throws(StoreError) -> StoreJobProgress {
        do throws(StoreError) {
            return try step()
        } catch {
            phase = .over
            // If this fails, the next checkpoint to the same folder removes the files.
            _ = target.removeUnreferencedTree()
            // The store's own manifest is unchanged, so a failed write of the checkpoint's manifest
            // must not end the process.
            if case .manifestFailed(let cause) = error { throw StoreError(unreferenced: cause) }
            throw error
        }
    }

    private func step() throws(StoreError) -> StoreJobProgress {
        switch phase {
        case .begin:
            try target.unreferenced { fileSystem throws(FileError) in
                try fileSystem.removeTree(target.path)
                try fileSystem.createDirectory(target.path)
            }
            phase = .link
        case .link:
            guard linked < tables.count else {
                phase = .over
                return .finished(try finish())
            }
            try linkSome()
        case .over: preconditionFailure("a slice of a checkpoint that is over")
        }
        return .more
    }

    private func linkSome() throws(StoreError) {
        let end = min(tables.count, linked + CheckpointJob.linksPerSlice)
        for table in tables[linked..<end] {
            let name = table.number.fileName
            try target.unreferenced { fileSystem throws(FileError) in
                try fileSystem.link(context.folder.path(of: name), to: target.path(of: name))
            }
        }
        linked = end
    }

    private func finish() throws(StoreError) -> StoreJobResult {
        guard let flushed = context.manifest.flush else {
            preconditionFailure("a checkpoint of a store that never flushed")
        }
        var copy = context.manifest
        copy.flush = record ?? flushed
        let manifest = try copy.write(to: target)
        if record != nil {
            try target.unreferenced { fileSystem throws(FileError) in
                try fileSystem.syncDirectory(target.parentPath)
            }
            return StoreJobResult(kind: .split)
        }
        guard tables.count < SnapshotManifest.filesMax else {
            throw .tooManyTables(tables.count)
        }
        var files = tables.map { SnapshotFile($0) }
        files.append(
            SnapshotFile(
                name: Manifest.fileName, bytes: manifest.count, checksum: CRC32C(manifest)))
        var result = StoreJobResult(kind: .checkpoint)
        result.snapshot = SnapshotManifest(files: files, flush: flushed)
        return result
    }
}
