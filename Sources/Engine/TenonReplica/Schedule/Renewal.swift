import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonRaft
import TenonWire

/// Passes a change of the directory, or of the node's election priority, to all replicas.
///
/// A node can have thousands of replicas, so each turn renews only some of them (Rule S9). A
/// replica that gets a request or a visit before its place is renewed at once, so that none serves
/// by outdated settings (Rule D2).
struct Renewal {
    private var source: (loop: NodeLoop, priority: LeaderPriority)?
    /// The number of changes so far.
    private var revision: UInt64 = 0
    /// The last tablet that has had its place. After a further change, the walk continues from here
    /// in a circle, so that frequent changes starve no replica.
    private var last = TabletID(0)
    /// The number of replicas that the walk must still pass.
    private var left = 0

    var isUnderWay: Bool { left > 0 }

    /// Begins to renew `count` replicas.
    mutating func begin(of count: Int, from loop: NodeLoop, priority: LeaderPriority) {
        source = (loop, priority)
        revision += 1
        left = count
    }

    /// Notes a new replica, which gets the current settings from its creator.
    mutating func add(_ tablet: Tablet) {
        tablet.settings.revision = revision
        if isUnderWay { left += 1 }
    }

    /// Returns the replicas of this turn.
    ///
    /// - Parameter all: all replicas, in rising order of their IDs.
    mutating func takeSlice(of all: [Tablet]) -> [Tablet] {
        left = min(left, all.count)
        let count = min(left, source?.loop.configuration.turnBounds.replicas ?? 0)
        let first = all.firstPlace { $0.id > last }
        let slice = (first..<first + count).map { all[$0 % all.count] }
        left -= count
        last = slice.last?.id ?? last
        return slice
    }

    /// Gives a replica the current settings, unless it has them. Returns whether it needs a visit.
    func renew(_ tablet: Tablet) -> Bool {
        guard tablet.settings.revision != revision, let (loop, priority) = source else {
            return false
        }
        tablet.settings.revision = revision
        let needsVisit = tablet.follow(loop.cluster, on: loop.id)
        return tablet.follow(priority) || needsVisit
    }
}
