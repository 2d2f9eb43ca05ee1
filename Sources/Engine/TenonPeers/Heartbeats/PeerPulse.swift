package import TenonCore
import TenonRaft

/// The evidence that a peer is reachable (Rule C1).
///
/// Only an answered heartbeat is evidence. The age of the evidence counts from the time at which
/// this node *sent* the heartbeat.
package struct PeerPulse {
    /// The time at which this node sent the newest heartbeat that the peer has answered.
    package private(set) var answeredAt: Instant?
    /// The duration of the newest round trip.
    private(set) var roundTrip = TimeSpan.zero
    private(set) var distance = DistanceMeter()
    /// The time by which the distance lengthens each bound for the age of the evidence.
    private var lag = TimeSpan.zero
    /// The peer's boot, from the peer's messages; 0 before the first message.
    package internal(set) var boot = BootNumber(0)
    /// The nodes that the peer reached at ``toldAt``.
    private(set) var reaches: [NodeID] = []
    /// The time of the peer's last heartbeat.
    private(set) var toldAt: Instant?
    /// Whether the peer was fresh at the node's last check. When this value changes, the node
    /// checks the idle groups that both nodes share.
    var wasFresh = false
    /// Whether the peer's last heartbeat predicted the peer's failure.
    package internal(set) var isAiling = false
    /// Whether the peer's last heartbeat reported a doubtful wall clock (Rule S2).
    var isClockDoubtful = false

    /// Notes the answer to a heartbeat.
    /// - Returns: whether this heartbeat is newer than all heartbeats that were answered before.
    mutating func answered(sentAt: Instant, now: Instant) -> Bool {
        guard sentAt <= now, answeredAt.map({ sentAt > $0 }) ?? true else { return false }
        answeredAt = sentAt
        roundTrip = now.since(sentAt)
        distance.note(roundTrip, now: now)
        lag = RoundTrips.lag(of: distance.roundTrip)
        return true
    }

    /// Notes the nodes that the peer reaches.
    mutating func told(_ nodes: [NodeID], now: Instant) {
        reaches = nodes
        toldAt = now
    }

    /// Returns the time at which the newest round trip is older than `bound` and the lag.
    func expiry(bound: TimeSpan) -> Instant { answeredAt.map { $0 + bound + lag } ?? .zero }

    func isFresh(now: Instant, bound: TimeSpan) -> Bool { now < expiry(bound: bound) }

    /// Whether the peer said less than `bound` ago that it reaches `node`.
    func reaches(_ node: NodeID, now: Instant, bound: TimeSpan) -> Bool {
        toldAt.map { now < $0 + bound } ?? false && reaches.contains(node)
    }
}
