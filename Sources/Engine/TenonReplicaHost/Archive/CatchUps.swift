package import TenonCore
package import TenonNodeLoop
import TenonPeers
import TenonRaft
import TenonReplica

/// Sends the entries of the ``LogArchive`` to followers for which Raft wants a snapshot (Rule C17).
///
/// The entries travel in ordinary appends, and the follower acknowledges them as usual. Raft
/// continues by itself when the follower has reached the log.
package final class CatchUps {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let idle: IdleGroups
    private let archive: LogArchive
    private let pace: SnapshotPace

    private struct Follower: Hashable {
        let tablet: TabletID
        let replica: ReplicaID
        let node: NodeID
    }

    private struct CatchUp {
        let follower: Follower
        /// The runs that were sent, but are not both acknowledged and applied yet.
        var unapplied: [ArchivedRun] = []
        /// The follower's position at its last progress.
        var reached = (match: LogIndex.zero, applied: LogIndex.zero)
        /// The time since which an answer is due.
        var waitsSince: Instant
        var sentAt: Instant
        /// The repetitions since the last progress.
        var repetitions = 0
    }

    /// The number of tablets that catch up at a time on a node.
    private static let perNodeMax = 8
    /// The bytes of a tablet that its follower may have to keep in memory.
    private static let unappliedBytesMax = 4 << 20
    /// The time after which unanswered entries are sent again.
    private static let patience = TimeSpan.seconds(3)
    /// The repetitions after which a follower gets a snapshot.
    private static let repetitionsMax = 4

    private var running: [CatchUp] = []
    private var waiting: [Follower] = []
    private var known: Set<Follower> = []
    private var mayBeginMore = false
    /// The run that a job reads for each node.
    private var reads: [NodeID: (follower: Follower, run: ArchivedRun)] = [:]
    /// The bytes of all runs that were sent.
    package private(set) var sentBytes: UInt64 = 0

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ idle: IdleGroups,
        _ archive: LogArchive, _ pace: SnapshotPace
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.idle = idle
        self.archive = archive
        self.pace = pace
    }

    var isEmpty: Bool { known.isEmpty }

    /// Takes a follower that needs trimmed entries. Returns false if it needs a snapshot.
    func take(_ replica: ReplicaID, of tablet: Tablet) -> Bool {
        guard let node = tablet.node(of: replica), let lag = tablet.status.lag(of: replica),
            !tablet.membership.isWitness(replica),
            archive.continues(tablet, after: lag.possibleMatch, for: replica)
        else { return false }
        let follower = Follower(tablet: tablet.id, replica: replica, node: node)
        guard known.insert(follower).inserted else { return true }
        waiting.insert(follower, at: tablet.id == .directory ? 0 : waiting.count)
        mayBeginMore = true
        return true
    }

    /// Sends the unacknowledged runs again, because the previous link to `node` may have lost them.
    package func linkUp(_ node: NodeID) {
        for index in running.indices where running[index].follower.node == node {
            let match = running[index].reached.match
            running[index].unapplied.removeAll { $0.last > match }
        }
    }

    /// Continues every follower as far as possible.
    func continueAll(now: Instant) {
        if exchange(&mayBeginMore, with: false) {
            waiting.removeAll { follower in
                let count = running.count { $0.follower.node == follower.node }
                guard count < Self.perNodeMax else { return false }
                running.append(CatchUp(follower: follower, waitsSince: now, sentAt: now))
                return true
            }
        }
        running = running.compactMap { catchUp in
            var catchUp = catchUp
            if advance(&catchUp, now: now) { return catchUp }
            known.remove(catchUp.follower)
            mayBeginMore = true
            loop.wantTurn()
            return nil
        }
    }

    /// Returns false at the end of a catch-up.
    private func advance(_ catchUp: inout CatchUp, now: Instant) -> Bool {
        let follower = catchUp.follower
        guard let tablet = tablets.peek(follower.tablet),
            let lag = tablet.status.lag(of: follower.replica)
        else { return false }
        // New entries come first, but must not fill the link for ever.
        let mayYield = now.since(catchUp.sentAt) < Self.patience
        let hasSpace =
            !lag.isLogFull && peers.takesOldEntries(of: tablet.id, to: follower.node, mayYield)
        note(lag, in: &catchUp, isHeldUp: !hasSpace, now: now)
        if catchUp.repetitions > Self.repetitionsMax {
            archive.exclude(follower.replica, of: tablet.id)
        }
        guard idle.isThere(follower.node, now: now),
            archive.continues(tablet, after: lag.possibleMatch, for: follower.replica)
        else {
            // Raft asks again when the follower answers.
            tablets.touch(tablet)
            tablet.perform(.snapshot(.failed(to: follower.replica)))
            return false
        }
        // Relayed messages arrive in any order.
        let window = peers.entryRelay(to: follower.node) == nil ? Self.unappliedBytesMax : 1
        guard hasSpace, reads[follower.node] == nil, pace.allowsSend,
            catchUp.unapplied.reduce(0, { $0 + $1.bytes }) < window
        else { return true }
        let sent = max(lag.match, catchUp.unapplied.last?.last ?? .zero)
        reads[follower.node] = archive.beginRead(of: tablet.id, after: sent, for: follower.node)
            .map { (follower, $0) }
        return true
    }

    /// Notes the follower's progress. Without progress, the unacknowledged runs are sent again.
    private func note(_ lag: Raft.Lag, in catchUp: inout CatchUp, isHeldUp: Bool, now: Instant) {
        if catchUp.reached != (lag.match, lag.applied) {
            catchUp.reached = (lag.match, lag.applied)
            catchUp.unapplied.removeAll { $0.last <= min(lag.match, lag.applied) }
            catchUp.waitsSince = now
            catchUp.repetitions = 0
        } else if isHeldUp || catchUp.unapplied.isEmpty {
            catchUp.waitsSince = now
        } else if now.since(catchUp.waitsSince) > Self.patience + peers.heartbeats.slack {
            reached(.archivedEntriesRepeated)
            catchUp.unapplied.removeAll { $0.last > lag.match }
            catchUp.waitsSince = now
            catchUp.repetitions = catchUp.repetitions + 1
        }
    }

    /// Sends the entries that a job has read.
    package func jobFinished(for node: NodeID, _ outcome: JobOutcome, now: Instant) {
        guard let (follower, run) = reads.removeValue(forKey: node),
            case .archivedEntries(let entries) = outcome
        else { preconditionFailure("a read of the archive for node \(node) gave \(outcome)") }
        guard let index = running.firstIndex(where: { $0.follower == follower }),
            let tablet = tablets.peek(follower.tablet),
            let lag = tablet.status.lag(of: follower.replica), lag.match < run.last
        else { return }
        guard let entries else {
            reached(.archiveFoundDamaged)
            return archive.exclude(follower.replica, of: tablet.id)
        }
        let stretch = Raft.Stretch(previous: run.previous, entries: entries)
        guard let append = tablet.status.append(of: stretch, to: follower.replica) else { return }
        reached(.archivedEntriesSent)
        _ = peers.send(append, to: node)
        running[index].unapplied.append(run)
        running[index].sentAt = now
        sentBytes += UInt64(run.bytes)
        pace.sent(run.bytes, of: tablet, to: node, among: peers, now: now)
    }
}
