package import TenonCore
import TenonDataDirectory
package import TenonNodeLoop
import TenonNodeSettings
import TenonPeers
import TenonRaft
import TenonReplica
import TenonStore
import TenonWire

/// Keeps trimmed entries on the disk while a voter or the receiver of a snapshot lacks them (Rule
/// C17). ``CatchUps`` sends them.
///
/// The archive only spares snapshots. So it is dropped whenever that is simpler or cheaper: after a
/// restart, with a new key, on a short disk, and where a snapshot is hardly larger.
package final class LogArchive {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let space: SharedSpace
    private let idle: IdleGroups

    /// The runs of one tablet, without gaps.
    private struct Shelf {
        var runs = FIFO<ArchivedRun>()
        var bytes = 0
        /// The followers that could not continue with these entries.
        var failed: [ReplicaID] = []

        var last: LogIndex? { runs.isEmpty ? nil : runs[runs.count - 1].last }
    }

    /// The bound for the index in memory, which takes 64 bytes for each run.
    private static let runsMax = 1 << 18
    /// The longest time for which followers archive for a node that has returned.
    private static let graceMax = TimeSpan.seconds(600)

    private var files: ArchiveFiles
    /// A shelf without runs is given up, and stays empty until no voter lacks entries.
    private var shelves: [TabletID: Shelf] = [:]
    /// The nodes that are silent, or may still be catching up. A follower cannot see their logs,
    /// so it allows as much time for that as the silence took.
    private var absences: [NodeID: (since: Instant, lastSilent: Instant)] = [:]
    /// The receiver of each tablet's newest snapshot, and the last entry of this snapshot.
    private var receivers: [TabletID: (follower: ReplicaID, index: LogIndex)] = [:]
    private var nextReview = Instant.zero

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ space: SharedSpace,
        _ idle: IdleGroups
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.space = space
        self.idle = idle
        files = ArchiveFiles(
            in: DataDirectory.snapshots(in: loop.dataDirectory),
            fileBytesMax: loop.configuration.store.tableBytesMax)
    }

    /// The size of all files, in bytes.
    package var bytes: Int { files.bytes }

    /// The folder of the files, if they are under the log's current key (Rule K2).
    package var currentFolder: String? { hasOutdatedKey ? nil : files.folder }

    private var hasOutdatedKey: Bool {
        files.runCount > 0 && !isPlanted(.archiveOutlivesKey)
            && files.keyring?.current != loop.folderKeys?.logKeyring?.current
    }

    // MARK: Writing

    /// Takes the entries that a replica has trimmed.
    func take(_ trimmed: Raft.Stretch, of tablet: Tablet) {
        let had = entriesThatVotersHave(in: tablet)
        guard had < trimmed.last else { return forget(tablet.id) }
        if hasOutdatedKey { giveUpAll() }
        if let shelf = shelves[tablet.id] {
            guard let last = shelf.last else { return }
            // A snapshot has replaced the log.
            if last != trimmed.previous.index { forget(tablet.id) }
        }
        let added = ArchivedRun.bytes(of: trimmed.entries, isEncrypted: false)
        // A dead voter must not take the space that its replacement needs.
        if (shelves[tablet.id]?.bytes ?? 0) + added > bytesMax(of: tablet),
            let (follower, index) = receivers[tablet.id]
        {
            release(through: max(index, tablet.status.lag(of: follower)?.match ?? index), tablet.id)
        }
        // The added entries take no further memory, because the log has just given them up.
        guard (shelves[tablet.id]?.bytes ?? 0) + added <= bytesMax(of: tablet),
            hasSpace(for: added), files.waitingBytes <= waitingBytesMax
        else { return giveUp(tablet.id) }
        reached(.entriesArchived)
        let runBytes = min(512 << 10, loop.configuration.store.tableBytesMax / 4)
        for part in trimmed.divided(bytesMax: runBytes) where part.last > had {
            let run = files.add(
                part.entries, after: part.previous, of: tablet.id, loop.folderKeys?.logKeyring)
            shelves[tablet.id, default: Shelf()].runs.append(run)
            shelves[tablet.id]?.bytes += run.bytes
        }
        startJob()
    }

    private func bytesMax(of tablet: Tablet) -> Int {
        tablet.status.diskBytes / 100 * loop.configuration.archivePercent
    }

    /// Begins to keep the entries for a follower that gets a snapshot through `index`. Its earlier
    /// absence or failure no longer counts.
    func keep(after index: LogIndex, of tablet: Tablet, for follower: ReplicaID) {
        guard !isPlanted(.archiveIgnoresSnapshot) else { return }
        tablet.perform(.snapshot(.began(to: follower, at: index)))
        receivers[tablet.id] = (follower, index)
        if shelves[tablet.id]?.runs.isEmpty == true { forget(tablet.id) }
        shelves[tablet.id]?.failed.removeAll { $0 == follower }
    }

    /// The size of the entries that the memory for writes should keep for a snapshot at most.
    private var heldBytesMax: Int { loop.configuration.writeMemoryBytesMax / 4 }

    /// Whether the archive can keep more entries of a tablet than the memory for writes should.
    func relievesLog(of tablet: Tablet) -> Bool {
        bytesMax(of: tablet) >= heldBytesMax && hasSpace(for: heldBytesMax)
            && shelves[tablet.id]?.runs.isEmpty != true
    }

    /// Whether the entries are gone with which a follower must continue after the snapshot of a
    /// large tablet.
    func hasLost(entriesAfter index: LogIndex, of tablet: Tablet, for follower: ReplicaID) -> Bool {
        bytesMax(of: tablet) >= heldBytesMax && tablet.status.trimmedIndex > index
            && tablet.status.lag(of: follower).map { $0.match < index } == true
            && !continues(tablet, after: index, for: follower)
    }

    /// Returns the last entry that this replica need not archive.
    private func entriesThatVotersHave(in tablet: Tablet) -> LogIndex {
        if let match = tablet.status.slowestCopy { return match }
        let isAway = tablet.membership.members.contains {
            absences[$0.node] != nil && !$0.isWitness
        }
        return isAway ? .zero : tablet.appliedIndex
    }

    /// The archive leaves the space for a compaction, and as much again as it takes itself.
    private func hasSpace(for added: Int) -> Bool {
        let compaction = min(space.reserve.largestStore, loop.configuration.store.mergeBytesMax)
        return files.runCount < Self.runsMax
            && files.bytes + added <= space.reserve.spareBytes - compaction
    }

    /// Entries that wait for their write take the unused memory for writes, or a quarter of it.
    private var waitingBytesMax: Int {
        let budget = loop.configuration.writeMemoryBytesMax
        return max(budget - space.writeMemoryBytes, budget / 4)
    }

    private func startJob() {
        guard let work = files.beginJob(on: loop.fileSystem) else { return }
        loop.start(.archiveChange, lane: .urgent, perform: work)
    }

    /// Continues after a job has changed the files.
    package func changed(_ outcome: JobOutcome) {
        let failure: FileError? = if case .fileFailure(let error) = outcome { error } else { nil }
        files.endJob(hasFailed: failure != nil)
        if let error = failure {
            loop.notice(.warning, .fileFailed, "the entries for absent nodes are dropped: \(error)")
            giveUpAll()
        }
        startJob()
    }

    // MARK: Dropping

    /// Notes silent nodes, and drops the entries that nobody needs. Runs at each upkeep.
    package func runUpkeep(now: Instant) {
        guard loop.configuration.archivePercent > 0 else { return }
        noteAbsences(now: now)
        if hasOutdatedKey || files.runCount > 0 && !hasSpace(for: 0) { giveUpAll() }
        guard now >= nextReview else { return }
        nextReview = now + .seconds(1)
        files.repeatRemovals()
        receivers = receivers.filter { tablets.peek($0.key)?.isLeader == true }
        for id in shelves.keys.sorted() {
            guard let tablet = tablets.peek(id) else { continue }
            let had = entriesThatVotersHave(in: tablet)
            guard had < shelves[id]?.last ?? tablet.status.trimmedIndex else {
                forget(id)
                continue
            }
            release(through: had, id)
        }
        startJob()
    }

    private func release(through index: LogIndex, _ tablet: TabletID) {
        while let run = shelves[tablet]?.runs.first, run.last <= index {
            _ = shelves[tablet]?.runs.removeFirst()
            shelves[tablet]?.bytes -= run.bytes
            files.release(run)
        }
    }

    private func noteAbsences(now: Instant) {
        let others = peers.heartbeats.peers.map(\.node)
        for node in others where !idle.isThere(node, now: now) {
            absences[node] = (absences[node]?.since ?? now, now)
        }
        guard !absences.isEmpty else { return }
        absences = absences.filter {
            now <= $1.lastSilent + min($1.lastSilent.since($1.since), Self.graceMax)
        }
    }

    /// Drops the entries of a tablet.
    func forget(_ tablet: TabletID) {
        guard var shelf = shelves.removeValue(forKey: tablet) else { return }
        for run in shelf.runs.removeAll() { files.release(run) }
        startJob()
    }

    private func giveUp(_ tablet: TabletID) {
        forget(tablet)
        shelves[tablet] = Shelf()
    }

    private func giveUpAll() {
        reached(.archiveDropped)
        shelves = shelves.mapValues { _ in Shelf() }
        files.removeAll()
        startJob()
    }

    // MARK: Reading

    /// Whether the archive and the log together have all entries after `index` for a follower.
    func continues(_ tablet: Tablet, after index: LogIndex, for follower: ReplicaID) -> Bool {
        guard let shelf = shelves[tablet.id], let first = shelf.runs.first else { return false }
        return first.previous.index <= index && shelf.last == tablet.status.trimmedIndex
            && !shelf.failed.contains(follower)
    }

    /// Notes that a follower needs a snapshot, whatever the archive has.
    func exclude(_ follower: ReplicaID, of tablet: TabletID) {
        shelves[tablet]?.failed.append(follower)
    }

    /// Starts the job that reads the first run with an entry after `index`. Returns nil if there is
    /// no such run on the disk yet.
    func beginRead(of tablet: TabletID, after index: LogIndex, for node: NodeID) -> ArchivedRun? {
        guard let runs = shelves[tablet]?.runs else { return nil }
        var low = 0
        var high = runs.count
        while low < high {
            let middle = (low + high) / 2
            if runs[middle].last > index { high = middle } else { low = middle + 1 }
        }
        guard low < runs.count, case let run = runs[low], files.isWritten(run) else { return nil }
        let path = files.path(of: run.file)
        let keyring = files.keyring
        loop.start(.archiveRead(for: node), lane: .read) { [fileSystem = loop.fileSystem] in
            let stored = try? fileSystem.open(path, .read).read(at: run.offset, count: run.bytes)
            return .archivedEntries(stored.flatMap { run.decode($0, of: tablet, keyring) })
        }
        return run
    }
}
