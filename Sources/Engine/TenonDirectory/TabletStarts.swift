import TenonCore
import TenonPlacement
import TenonWire

/// Gives a new tablet other first members if the chosen ones elect no leader (Rule R7).
///
/// The old members may still form a group, so their tablet is deleted, and the keys get a tablet
/// with a new number. No write is lost: clients learn of a tablet only after the directory has
/// recorded its voters, and that change conflicts with this one.
///
/// Only a recovery can undo that record. A tablet that may be older than a recovery therefore waits
/// for all its surviving members, which may have its writes.
struct TabletStarts {
    /// The time after which first members that do not answer are replaced.
    private static let shortPatience = TimeSpan.seconds(3)
    /// The same for first members that answer the directory's leader, but perhaps not each other.
    private static let longPatience = TimeSpan.seconds(30)

    /// The time at which the controller first saw each tablet without voters.
    private var seenAt: [TabletID: Instant] = [:]
    /// The first tablet number that this controller has not found in use.
    private var firstOwn: TabletID?
    /// The tablets that have not started, and for which no other members were found.
    private(set) var obstacles: [MoveObstacle] = []

    /// Returns a change that replaces the tablets that are overdue.
    mutating func change(
        in state: DirectoryState, isAfterRecovery: Bool, _ review: () -> OrderReview, now: Instant
    )
        -> DirectoryChange
    {
        let earlier = exchange(&seenAt, with: [:])
        obstacles = []
        var change = DirectoryChange(state)
        guard var numbers = state.numbers, !isPlanted(.stuckMoveStays) else { return change }
        let firstOwn = self.firstOwn ?? numbers.tablet
        self.firstOwn = firstOwn
        var chooser: FirstMembers?
        for tablet in state.directory.tablets where tablet.voters.isEmpty {
            let since = earlier[tablet.id] ?? now
            seenAt[tablet.id] = since
            guard now >= since + Self.shortPatience, !change.isFull,
                let keyspace = state.directory.keyspace(tablet.keyspace), !keyspace.isDropped
            else { continue }
            var members = chooser ?? review().firstMembers
            defer { chooser = members }
            let canStart = members.canStart(tablet, of: keyspace)
            guard !canStart || now >= since + Self.longPatience else { continue }
            let old = tablet.target.map(\.node)
            let mayHaveWrites =
                isAfterRecovery && tablet.id < firstOwn
                && (now < since + Self.longPatience || old.contains(where: members.isAwaited))
            guard !mayHaveWrites,
                let new = try? members.newTablet(
                    numbers.tablet, of: keyspace, from: tablet.lower, to: tablet.upper,
                    avoiding: canStart ? old : []),
                members.canStart(new, of: keyspace), new.target.map(\.node) != old
            else {
                obstacles.append(
                    MoveObstacle(
                        .notStarted, keyspace: keyspace.id, node: NodeID(0), tablet: tablet.id))
                continue
            }
            reached(.firstMembersReplaced)
            change.delete(.tablet(tablet.id))
            change.put(leftover: tablet)
            change.put(new)
            numbers.tablet = numbers.tablet.next
        }
        if !change.isEmpty { change.put(numbers) }
        return change
    }

    /// Whether a tablet has no voters yet.
    var isWaiting: Bool { !seenAt.isEmpty }
}
