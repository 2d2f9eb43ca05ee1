import TenonCore
import TenonKV
import TenonStore

/// The digests by which the replicas of a tablet are compared (Rule S5).
struct ReplicaDigests {
    private var history = DigestHistory()
    /// The leader's last question, if this replica has not applied the entry yet.
    private var question: (index: LogIndex, from: NodeID)?
    /// The last entry at which this leader has asked the other replicas for their digests.
    private var lastAsked = LogIndex.zero
    /// The digest of the tablet's content, for `tenon verify` and the scheduled comparison.
    var content = ContentDigest()

    /// Notes the digest of the log up to an applied entry.
    mutating func note(_ index: LogIndex, _ digest: UInt64) { history.note(index, digest) }

    func digest(at index: LogIndex) -> UInt64? { history.digest(at: index) }

    /// Calls `body` with the digests after `index`, newest first.
    func forEach(after index: LogIndex, _ body: (LogIndex, UInt64) -> Void) {
        history.forEach(after: index, body)
    }

    /// Keeps a question until its entry is applied. A newer question replaces an older one.
    mutating func ask(at index: LogIndex, from node: NodeID) { question = (index, node) }

    /// Removes the question if its entry is at or before `index`, the entry that is being applied.
    ///
    /// - Returns: the node that asked, if the question is about exactly this entry.
    mutating func takeQuestion(at index: LogIndex) -> NodeID? {
        guard let asked = question, asked.index <= index else { return nil }
        question = nil
        return asked.index == index ? asked.from : nil
    }

    /// Whether the leader has applied entries since the last comparison of digests.
    func isComparisonDue(applied: LogIndex) -> Bool { applied > lastAsked }

    mutating func compared(at index: LogIndex) {
        precondition(index > lastAsked, "digests compared at \(index) after \(lastAsked)")
        lastAsked = index
    }

    /// Forgets all log digests and the question, because the replica's data now comes from a
    /// snapshot.
    mutating func restart() {
        history = DigestHistory()
        question = nil
    }
}

/// The log digests at the last applied entries. Replicas are compared at an entry that all of them
/// have applied.
///
/// - Invariant: the indexes rise from the oldest digest to the newest.
private struct DigestHistory {
    private static let capacity = 4_096
    private var ring: [(index: LogIndex, digest: UInt64)] = []
    private var next = 0
    private var newest: LogIndex?

    mutating func note(_ index: LogIndex, _ digest: UInt64) {
        if let newest {
            precondition(index > newest, "a digest at \(index) after the digest at \(newest)")
        }
        newest = index
        if ring.count < DigestHistory.capacity {
            ring.append((index, digest))
        } else {
            ring[next] = (index, digest)
        }
        next = (next + 1) % DigestHistory.capacity
    }

    func digest(at index: LogIndex) -> UInt64? {
        ring.last { $0.index == index }?.digest
    }

    func forEach(after index: LogIndex, _ body: (LogIndex, UInt64) -> Void) {
        var position = next
        for _ in ring.indices {
            position = (position == 0 ? ring.count : position) - 1
            guard ring[position].index > index else { return }
            body(ring[position].index, ring[position].digest)
        }
    }
}

/// The digest of a tablet's content at one version, which takes many turns to compute.
struct ContentDigest {
    /// The version of the last complete digest; zero before the first.
    private(set) var version = Timestamp.zero
    private(set) var digest: UInt64 = 0
    private var scan: ContentDigestScan?
    private var blocks = PinnedBlocks()
    /// Whether blocks for the scan are being read.
    private var isWaiting = false
    private var scannedVersion = Timestamp.zero
    /// The start of the last scan, and whether the scan pauses between its pages.
    private var start: (at: Instant, isSlow: Bool)?
    /// The time until which other replicas may still compute the last complete digest.
    private var othersEnd = Instant.zero
    /// The end of the present pause of the scan.
    private(set) var pauseEnd: Instant?

    /// The tagged field of a request for a slow scan: tag 0xC0, without a value.
    static let slowMark: Bytes = [0xC0, 0, 0, 0, 0]
    /// The pause after each page, which allows 10 MiB/s.
    private static let pause = TimeSpan.milliseconds(25)
    /// The time after which a scan no longer pauses, because it delays the removal of garbage.
    private static let slowTimeMax = TimeSpan.seconds(600)
    /// The longest wait of a scheduled scan for open transactions. Others wait for ``slowTimeMax``.
    private static let scheduledWaitMax = TimeSpan.seconds(30)
    /// The time in which `tenon verify` collects the digests.
    private static let collectionTime = TimeSpan.seconds(60)
    /// The wait for the other replicas, as a multiple of the time of this replica's scan.
    private static let othersFactor = 3

    var isScanning: Bool { scan != nil }
    /// Whether the last scan has reached its end.
    var isComplete: Bool { scan == nil && start != nil && version == scannedVersion }

    /// Whether `tenon verify` may still need the last scan.
    func servesOperator(now: Instant) -> Bool {
        start.map {
            !$0.isSlow && (isScanning || now < max(othersEnd, $0.at + Self.collectionTime))
        }
            ?? false
    }

    /// Returns the version that the history floor must not pass, because replicas digest it for
    /// `tenon verify`; nil if there is none. A large tablet takes longer than the retention.
    func heldVersion(now: Instant) -> Timestamp? {
        start?.isSlow == false && (isScanning || now < othersEnd) ? scannedVersion : nil
    }

    enum Step {
        /// These blocks must be read first; see ``add(_:)``.
        case needs(BlockRead)
        case more
        case done
        /// There is nothing to do now.
        case idle
    }

    /// Starts a scan, and drops the scan under way.
    mutating func begin(over machine: StateMachine, isSlow: Bool, now: Instant) {
        start = (now, isSlow)
        pauseEnd = nil
        scannedVersion = machine.digestVersion
        scan = ContentDigestScan(of: machine, interval: machine.bounds, at: scannedVersion)
        blocks = PinnedBlocks()
        isWaiting = false
    }

    /// Drops the scan under way. The next request for a digest begins a new scan.
    mutating func giveUp() {
        scan = nil
        pauseEnd = nil
        blocks = PinnedBlocks()
    }

    /// Drops the scan and the last digest, because the store has other content or other keys.
    mutating func restart() { self = ContentDigest() }

    mutating func add(_ loaded: LoadedBlocks) {
        blocks.add(loaded)
        isWaiting = false
    }

    /// Adds the next page to the digest.
    mutating func step(_ machine: StateMachine, now: Instant) -> Step {
        guard var scan, !isWaiting, now >= pauseEnd ?? .zero else { return .idle }
        pauseEnd = nil
        guard machine.closedVersion(in: machine.bounds) >= scannedVersion else {
            return awaitTransactions(now: now)
        }
        switch scan.step(machine, blocks: blocks) {
        case .needs(let read):
            isWaiting = true
            self.scan = scan
            return .needs(read)
        case .more:
            blocks = PinnedBlocks()
            self.scan = scan
            guard let start, start.isSlow, now < start.at + Self.slowTimeMax else { return .more }
            pauseEnd = now + Self.pause
            return .idle
        case .done(let digest):
            self.digest = digest.value
            version = scannedVersion
            othersEnd = now + now.since(start?.at ?? now) * Self.othersFactor
            giveUp()
            return .done
        case .historyGone:
            giveUp()
            return .idle
        }
    }

    /// Pauses the scan, because a transaction from before the last merge is still open.
    private mutating func awaitTransactions(now: Instant) -> Step {
        if let start, now < start.at + (start.isSlow ? Self.scheduledWaitMax : Self.slowTimeMax) {
            pauseEnd = now + Self.pause
        } else {
            giveUp()
        }
        return .idle
    }
}
