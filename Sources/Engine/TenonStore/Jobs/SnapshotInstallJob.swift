internal import TenonCore

extension Store {
    /// Returns a job that replaces the content of this store by the snapshot of `receiver`, in one
    /// atomic step. Returns nil while another job runs. The receiver must be complete.
    ///
    /// After ``install(_:)``, the memtables are empty, and ``flushed`` is the record of the
    /// snapshot. The caller then resets its log to this record, and drops writes that it made
    /// meanwhile. Until then, and if the job throws, the store is unchanged.
    package func installSnapshotJob(_ receiver: SnapshotReceiver) -> (any StoreJob)? {
        precondition(
            receiver.isComplete && receiver.folder.path == folder.incoming.path,
            "a snapshot in \(receiver.folder.path) that is not complete, or not of \(directory)")
        guard jobsOut.isEmpty else { return nil }
        return SnapshotInstallJob(receiver.manifest, makeContext(for: .snapshotInstall))
    }
}

/// Links the received tables under new numbers, and writes a manifest that names only these tables.
///
/// The job copies no data, because each file only gets a second name. After a crash, the store has
/// either the old or the new content. The next open removes the other files.
///
/// Unchecked: only one thread at a time runs the job (``StoreJob``).
final class SnapshotInstallJob: StoreJob, @unchecked Sendable {
    private enum Phase {
        case begin
        case link
        case switchManifest
        case removeReplaced
        case over
    }

    private var context: JobContext
    private let snapshot: SnapshotManifest
    private var phase = Phase.begin
    /// The received manifest, with the table numbers of the sender.
    private var received = Manifest()
    /// The tables to link, with their levels. The last table is linked first.
    private var waiting: [(level: Int, entry: TableDescription)] = []
    /// The linked tables, by level.
    private var opened: [[Table]] = Array(repeating: [], count: StoreConfiguration.levelsMax)
    private var nextTable: TableNumber
    private var result = StoreJobResult(kind: .snapshotInstall)

    let kind = StoreJobKind.snapshotInstall
    var isUrgent: Bool { true }

    init(_ snapshot: SnapshotManifest, _ context: JobContext) {
        self.snapshot = snapshot
        self.context = context
        nextTable = context.firstTable
    }

    func runSlice() throws(StoreError) -> StoreJobProgress {
        do throws(StoreError) {
            return try step()
        } catch {
            phase = .over
            if case .manifestFailed = error { throw error }
            let numbers = context.firstTable.rawValue..<nextTable.rawValue
            context.folder.discard(numbers.map { TableNumber($0).fileName })
            throw error
        }
    }

    private func step() throws(StoreError) -> StoreJobProgress {
        switch phase {
        case .begin:
            try begin()
            phase = .link
        case .link:
            // A slice links a single table, because opening a table reads from the disk.
            if let next = waiting.popLast() {
                try link(next.entry, level: next.level)
            } else {
                phase = .switchManifest
            }
        case .switchManifest:
            try switchManifest()
            phase = .removeReplaced
        case .removeReplaced:
            removeReplaced()
            phase = .over
            return .finished(result)
        case .over: preconditionFailure("a slice of a snapshot's installation that is over")
        }
        return .more
    }

    private func begin() throws(StoreError) {
        try context.found()
        let folder = context.folder.incoming
        let path = folder.path(of: Manifest.fileName)
        guard let manifest = try Manifest.read(from: folder) else {
            throw .damaged(file: path, reason: "missing")
        }
        let files = manifest.tables.sorted { $0.number < $1.number }.map { SnapshotFile($0) }
        guard files == Array(snapshot.files.dropLast()), manifest.flush == snapshot.flush else {
            throw .damaged(file: path, reason: "names other files than the snapshot has")
        }
        received = manifest
        for (level, entries) in manifest.levels.enumerated() {
            // The list is reversed below, because `step()` takes tables from its end.
            for entry in entries { waiting.append((level, entry)) }
        }
        waiting.reverse()
    }

    private func link(_ entry: TableDescription, level: Int) throws(StoreError) {
        var own = entry
        own.number = nextTable
        nextTable = nextTable.next
        let source = context.folder.incoming.path(of: SnapshotFile(entry).receivedName)
        let target = context.folder.path(of: own.number.fileName)
        try context.folder.unreferenced { fileSystem throws(FileError) in
            if try fileSystem.exists(target) { try fileSystem.remove(target) }
            try fileSystem.link(source, to: target)
        }
        opened[level].append(try Table(own, in: context.folder))
    }

    private func switchManifest() throws(StoreError) {
        for run in opened.dropFirst() {
            for index in run.indices.dropFirst()
            where compareKeys(run[index - 1].upper, run[index].lower) > 0 {
                throw .damaged(
                    file: context.folder.incoming.path, reason: "tables of a level overlap")
            }
        }
        let levels = Levels(opened)
        var manifest = context.manifest
        manifest.number += 1
        manifest.nextTable = nextTable
        manifest.levels = levels.entries
        manifest.flush = received.flush
        manifest.historyFloor = max(received.historyFloor, context.floor)
        try manifest.write(to: context.folder)
        result.content = (manifest, levels)
        result.replaced = Array(context.levels.tables.joined())
    }

    private func removeReplaced() {
        let names = result.replaced.map(\.number.fileName)
        result.filesLeft = context.folder.removeUnreferenced(names)
        if !context.folder.incoming.removeUnreferencedTree() { result.filesLeft += 1 }
    }
}
