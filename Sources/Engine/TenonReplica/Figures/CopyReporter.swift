package import TenonCore
package import TenonPlacement
import TenonRaft
import TenonStore

/// Makes this node's ``CopyReport`` for the directory's leader. An idle node sends one report in
/// ten seconds.
package struct CopyReporter {
    private static let interval = TimeSpan.milliseconds(500)
    /// The time after which the receiver gets everything again, because messages can be lost.
    private static let repeatInterval = TimeSpan.seconds(10)
    /// The time without an answer after which a new voter counts as unreached.
    private static let silenceMax = TimeSpan.seconds(3)
    /// A number is reported again when it has changed by this part.
    private static let precision = 8

    /// The number of tablets that a look measures in turns, besides those with news.
    private static let tabletsPerLook = 128

    /// Whether the next look measures all tablets, because the receiver lacks some sizes.
    private var isIncomplete = true
    /// The tablets with a new leader or key range since the last look.
    private var changed: Set<TabletID> = []
    /// The place in the table at which the next turn of tablets begins.
    private var nextPlace = 0
    private var nextLook = Instant.zero
    private var lastLook = Instant.zero
    private var nextRepeat = Instant.zero
    private var receiver = NodeID(0)
    /// The numbers that the ``receiver`` has.
    private var told: (space: Int?, sizes: [TabletID: Int]) = (nil, [:])
    /// For each moving tablet, the last entries of its slowest new voter and of its leader, as of the
    /// last look.
    private var matches: [TabletID: (voter: LogIndex, leader: LogIndex)] = [:]

    /// Creates a reporter that has sent no report.
    package init() {}

    /// Lets the next report have the size of a tablet that is led here, if the size is new.
    package mutating func noteChange(of tablet: TabletID) {
        guard !isIncomplete else { return }
        changed.insert(tablet)
        if changed.count > CopyReport.tabletsMax {
            isIncomplete = true
            changed = []
        }
    }

    /// Whether ``report(to:space:of:targets:now:copied:reaches:)`` should be called.
    package func isDue(for node: NodeID, now: Instant) -> Bool {
        node != NodeID(0) && (now >= nextLook || node != receiver)
    }

    /// Returns the report for `node`; nil if it has no news.
    ///
    /// - Parameter copied: the tablets whose snapshots have advanced since a time.
    /// - Complexity: O(tablets) once in ``repeatInterval``, and otherwise O(changes).
    package mutating func report(
        to node: NodeID, space: Int?, of tablets: TabletTable,
        targets: [TabletID: MemberTarget], now: Instant,
        copied: (_ since: Instant) -> [TabletID],
        reaches: (NodeID) -> Bool
    ) -> CopyReport? {
        if node != receiver || now >= nextRepeat {
            receiver = node
            told = (nil, [:])
            nextRepeat = now + Self.repeatInterval
            isIncomplete = true
        }
        var report = CopyReport()
        report.spaceBytes = space
        for tablet in takeDue(of: tablets) where tablet.raft.role == .leader {
            var needs = SpaceNeeds()
            needs.add(tablet.store)
            let bytes = needs.largestStore
            guard report.sizes.count < CopyReport.tabletsMax,
                Self.differs(bytes, from: told.sizes[tablet.id])
            else { continue }
            told.sizes[tablet.id] = bytes
            report.sizes.append(CopyReport.Size(tablet: tablet.id, bytes: bytes))
        }
        isIncomplete = report.sizes.count == CopyReport.tabletsMax
        report.advancing = copied(lastLook)
        watch(targets, of: tablets, reaches, &report, now: now)
        lastLook = now
        nextLook = now + Self.interval
        let isSpaceNew = space.map { Self.differs($0, from: told.space) } ?? false
        guard
            isSpaceNew || !report.sizes.isEmpty || !report.advancing.isEmpty
                || !report.unreached.isEmpty
        else { return nil }
        told.space = space
        return report
    }

    /// Returns the tablets that this look measures.
    private mutating func takeDue(of tablets: TabletTable) -> [Tablet] {
        let news = exchange(&changed, with: []).sorted()
        guard !isIncomplete, tablets.count > Self.tabletsPerLook else { return tablets.all }
        let first = nextPlace < tablets.count ? nextPlace : 0
        nextPlace = first + Self.tabletsPerLook
        return news.compactMap(tablets.peek) + tablets.all[first...].prefix(Self.tabletsPerLook)
    }

    /// Adds the state of the new voters that the tablets wait for.
    private mutating func watch(
        _ targets: [TabletID: MemberTarget], of tablets: TabletTable,
        _ reaches: (NodeID) -> Bool, _ report: inout CopyReport, now: Instant
    ) {
        let earlier = exchange(&matches, with: [:])
        for id in targets.keys.sorted().prefix(CopyReport.tabletsMax / 2) {
            guard let tablet = tablets.peek(id), tablet.raft.role == .leader else { continue }
            let coming = targets[id]?.voters.filter {
                !tablet.raft.membership.incoming.contains($0)
            }
            guard let coming, !coming.isEmpty else { continue }
            let followers = tablet.raft.followers.filter { coming.contains($0.member) }
            let match = followers.map(\.match).min() ?? .zero
            matches[id] = (match, tablet.raft.lastPosition.index)
            // A node can answer although it cannot make the replica, or has removed it.
            let hasSilent = followers.contains {
                $0.state != .snapshot && now >= $0.heardAt + Self.silenceMax
            }
            // A relay carries entries, but no snapshot.
            if hasSilent || !coming.allSatisfy({ reaches($0.node) }) { report.unreached.append(id) }
            // A voter that only follows the newest writes has nothing left to copy.
            if let before = earlier[id], match > before.voter, match < before.leader {
                report.advancing.append(id)
            }
        }
    }

    private static func differs(_ number: Int, from told: Int?) -> Bool {
        told.map { abs(number - $0) > $0 / precision } ?? true
    }
}
