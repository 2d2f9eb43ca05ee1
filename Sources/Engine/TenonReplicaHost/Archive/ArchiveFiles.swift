import TenonCore
import TenonNodeLoop
import TenonRaft

/// The files of the ``LogArchive``: the place of each new run, and the changes that wait for a job.
///
/// All tablets append to the same file. A file is removed with its last run. All files have the
/// same key, and a new key begins a new folder.
struct ArchiveFiles {
    /// A change of the disk. Changes happen in their order.
    enum Change: Sendable {
        case write(ArchivedRun, [Entry], TabletID, path: String)
        case remove(path: String)
        case removeFolder(path: String)

        var removesFolder: Bool { if case .removeFolder = self { true } else { false } }
    }

    /// The bytes after which a job takes no further write.
    private static let jobBytesMax = 1 << 20

    private let parent: String
    private let fileBytesMax: Int
    private var generation = 1
    /// The keys of the present folder; nil if it is not encrypted.
    private(set) var keyring: (any Keyring)?
    /// The size of each file, and the number of its runs that are still in use.
    private var files: [Int: (bytes: Int, runs: Int)] = [:]
    private var newestFile = 0
    private var changes = FIFO<Change>()
    /// The last runs that were added, given to a job, and written.
    private var numbers = (added: 0, given: 0, written: 0)
    /// The changes of the running job; nil without a job.
    private var running: [Change]?
    /// The folders whose removal has failed. They would delay the deletion of keys (Rule K2).
    private var leftFolders: [Change] = []
    /// The size of all files, including waiting writes.
    private(set) var bytes = 0
    /// The size of the writes that wait.
    private(set) var waitingBytes = 0
    /// The number of runs in use.
    private(set) var runCount = 0

    init(in parent: String, fileBytesMax: Int) {
        self.parent = parent
        self.fileBytesMax = fileBytesMax
    }

    var folder: String { "\(parent)/archive-\(generation)" }

    func path(of file: Int) -> String { "\(folder)/\(file)" }

    func isWritten(_ run: ArchivedRun) -> Bool { run.number <= numbers.written }

    /// Gives entries a place, and queues their write. The first run of a folder sets its key.
    mutating func add(
        _ entries: [Entry], after previous: LogPosition, of tablet: TabletID,
        _ current: (any Keyring)?
    ) -> ArchivedRun {
        if files.isEmpty { keyring = current }
        if files[newestFile]?.bytes ?? .max >= fileBytesMax { newestFile += 1 }
        let file = files[newestFile] ?? (bytes: 0, runs: 0)
        let size = ArchivedRun.bytes(of: entries, isEncrypted: keyring?.current ?? .plain != .plain)
        numbers.added += 1
        let run = ArchivedRun(
            previous: previous, last: previous.index.advanced(by: entries.count),
            number: numbers.added, file: newestFile, offset: file.bytes, bytes: size)
        files[newestFile] = (file.bytes + size, file.runs + 1)
        bytes = bytes + size
        waitingBytes = waitingBytes + size
        runCount = runCount + 1
        changes.append(.write(run, entries, tablet, path: path(of: newestFile)))
        return run
    }

    /// Notes that nobody needs a run any more.
    mutating func release(_ run: ArchivedRun) {
        guard let file = files[run.file] else { preconditionFailure("no file \(run.file)") }
        runCount -= 1
        guard runCount > 0 else { return removeAll() }
        guard file.runs == 1 else { return files[run.file] = (file.bytes, file.runs - 1) }
        files[run.file] = nil
        bytes -= file.bytes
        changes.append(.remove(path: path(of: run.file)))
    }

    /// Drops all runs, and begins a new folder.
    mutating func removeAll() {
        guard !files.isEmpty else { return }
        _ = changes.remove { !$0.removesFolder }
        changes.append(.removeFolder(path: folder))
        generation += 1
        files = [:]
        keyring = nil
        bytes = 0
        waitingBytes = 0
        runCount = 0
    }

    /// Returns the work of the next job; nil while a job runs, or if no change waits.
    mutating func beginJob(on fileSystem: any FileSystem) -> (@Sendable () -> JobOutcome)? {
        guard running == nil, !changes.isEmpty else { return nil }
        var taken = [Change]()
        var size = 0
        while !changes.isEmpty, size < ArchiveFiles.jobBytesMax {
            taken.append(changes.removeFirst())
            guard case .write(let run, _, _, _)? = taken.last else { break }
            size = size + run.bytes
            numbers.given = run.number
        }
        running = taken
        waitingBytes = waitingBytes - size
        return BackgroundJob.changingFiles { [taken, folder, keyring] () throws(FileError) in
            try ArchiveFiles.make(taken, in: folder, keyring, fileSystem)
        }
    }

    /// Notes the end of the job. After a failure, the caller drops all runs.
    mutating func endJob(hasFailed: Bool) {
        if hasFailed { leftFolders += running?.filter(\.removesFolder) ?? [] }
        running = nil
        numbers.written = numbers.given
    }

    /// Queues the failed removals of folders again.
    mutating func repeatRemovals() { changes.append(contentsOf: exchange(&leftFolders, with: [])) }

    /// Blocks the thread. Nothing is synced, because the next start removes the folder.
    private static func make(
        _ changes: [Change], in folder: String, _ keyring: (any Keyring)?,
        _ fileSystem: any FileSystem
    ) throws(FileError) {
        var open: (any File)?
        for change in changes {
            switch change {
            case .remove(let path): try fileSystem.remove(path)
            case .removeFolder(let path): try fileSystem.removeTree(path)
            case .write(let run, let entries, let tablet, let path):
                if run.offset == 0 { try fileSystem.createDirectory(folder) }
                if open?.path != path {
                    open = try fileSystem.open(path, run.offset == 0 ? .create : .readWrite)
                    // Many unwritten pages would delay the syncs of the log.
                    if run.offset > 0 { try open?.awaitWriteback(0..<run.offset) }
                }
                // Without its key, a run stays a hole, which its reader takes for damage.
                try open?.write(run.encode(entries, of: tablet, keyring) ?? [], at: run.offset)
                try open?.beginWriteback(run.offset..<run.offset + run.bytes)
            }
        }
    }
}
