package import TenonCore
package import TenonPeerWire

/// The idle groups that a peer leads and this node follows (Rule C9). The peer keeps the same
/// groups in a ``QuietSet``.
///
/// A heartbeat of the peer speaks for the groups only if it contains the set number that this node
/// holds. If a replica here votes or learns of a newer term, its group is no longer idle here. This
/// node then names the group in each answer, until the peer removes the group from its set.
package struct QuietFollowing {
    /// The work that a change of the set requires.
    package enum Action: Equatable {
        /// None: the change does not continue the set that this node holds, and is dropped.
        case none
        /// The groups of `rest` become idle if their replicas here have reached the leader's log
        /// position. The groups of `wake` must wake.
        case take(rest: [QuietGroup], wake: [TabletID])
    }

    /// The peer's boot.
    package private(set) var boot = BootNumber(0)
    /// The number of the set that this node holds; 0 for none.
    package private(set) var number: UInt64 = 0
    private var groups = Set<TabletID>()
    private var leftByItself = Set<TabletID>()
    /// The last time at which the peer spoke for the groups.
    package private(set) var heardAt: Instant?

    var isEmpty: Bool { groups.isEmpty }
    var count: Int { groups.count }
    package func contains(_ tablet: TabletID) -> Bool { groups.contains(tablet) }
    /// Groups that the peer must remove from its set, in ascending order.
    var left: [TabletID] { leftByItself.sorted() }
    /// The groups, in ascending order.
    package var tablets: [TabletID] { groups.sorted() }

    /// Notes the peer's boot. A restarted peer no longer leads the groups.
    /// - Returns: the groups to wake.
    mutating func meet(_ boot: BootNumber) -> [TabletID] {
        guard boot != self.boot else { return [] }
        self.boot = boot
        return giveUp()
    }

    /// Drops the whole set, because the peer has restarted, was silent for too long, or left the
    /// cluster.
    /// - Returns: the groups to wake.
    mutating func giveUp() -> [TabletID] {
        let all = tablets
        groups = []
        leftByItself = []
        number = 0
        return all
    }

    /// Notes a heartbeat of the peer.
    /// - Returns: whether the heartbeat speaks for the groups that this node holds.
    @discardableResult
    mutating func heard(_ heartbeat: NodeHeartbeat, now: Instant) -> Bool {
        guard heartbeat.boot == boot, heartbeat.set == number else { return false }
        precondition(
            number > 0 || groups.isEmpty,
            "a heartbeat without a set speaks for \(groups.count) idle groups")
        heardAt = now
        return true
    }

    /// Applies a change of the peer's set.
    mutating func apply(_ change: QuietChange, now: Instant) -> Action {
        guard change.boot == boot, change.to > number,
            change.from == number || change.from == 0
                || isPlanted(.quietSetNumberIgnored)
        else { return .none }
        var wake: [TabletID] = []
        if change.from == 0 {
            let joined = Set(change.joined.map(\.tablet))
            wake = tablets.filter { !joined.contains($0) }
            groups = []
            leftByItself = []
            heardAt = now
        }
        for tablet in change.gone {
            if groups.remove(tablet) != nil { wake.append(tablet) }
            leftByItself.remove(tablet)
        }
        for group in change.joined {
            groups.insert(group.tablet)
            leftByItself.remove(group.tablet)
        }
        #if INVARIANT_CHECKS
            precondition(
                groups.isDisjoint(with: leftByItself),
                "tablets \(groups.intersection(leftByItself).sorted()) are idle, and left the set")
        #endif
        number = change.to
        return .take(rest: change.joined, wake: wake)
    }

    /// Notes that a group in the set is not idle on this node.
    mutating func leave(_ tablet: TabletID) {
        if groups.remove(tablet) != nil { leftByItself.insert(tablet) }
    }

    /// Returns the time at which the groups wake if the peer stays silent; nil without groups.
    func deadline(after bound: TimeSpan) -> Instant? {
        groups.isEmpty ? nil : (heardAt ?? .zero) + bound
    }
}
