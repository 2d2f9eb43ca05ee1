package import TenonCore

/// Another replica's wall clock, from a heartbeat or its answer (Rule S2).
package struct PeerClock: Hashable, Sendable {
    package var replica: ReplicaID
    package var wallTime: WallTime
    /// The arrival time of the message, on this node's monotonic clock.
    package var sampledAt: Instant
    /// The time between the sending of the heartbeat and the arrival of its answer. nil on a
    /// follower, which sees only the heartbeat.
    package var roundTrip: TimeSpan?
}

/// The place where a group has log space for more entries.
package enum LogSpace: Hashable, Sendable {
    /// The logs of this leader and of enough followers have space, or will soon have space.
    case here
    /// This leader's log is full, and a follower with log space can take over.
    case elsewhere
    /// So many logs are full that no entry can commit, or no follower can take over. The leader
    /// should accept only entries that free space.
    case nowhere
}

/// A leader's knowledge of one follower, for status and placement.
package struct FollowerStatus: Hashable, Sendable {
    package var member: Member
    package var state: ReplicationState
    package var match: LogIndex
    /// The start of the newest round trip to the follower.
    package var heardAt: Instant
    package var roundTrip: TimeSpan?
}

/// Facts about a group, as this replica knows them.
extension Raft {
    package var replica: ReplicaID { configuration.replica }
    package var firstIndex: LogIndex { log.firstIndex }
    package var lastPosition: LogPosition { log.last }
    /// The log starts after this position.
    package var basePosition: LogPosition { log.base }
    /// The log is on stable storage through this index (Rule L4).
    package var durableIndex: LogIndex { writes.durable }
    /// The oldest configuration that this replica knows. New members start with this configuration.
    package var oldestMembership: Membership { history.oldest.membership }
    /// The index of the configuration in force.
    package var membershipIndex: LogIndex { history.activeIndex }
    /// Payload bytes of the entries in memory.
    package var payloadBytes: Int { log.payloadBytes }
    /// The replica to which this leader hands over; nil if there is no transfer.
    package var transferTarget: ReplicaID? { leadership.transfer?.target }
    /// The target of the last transfer that this leader gave up; nil if there was none.
    package var lateTarget: ReplicaID? { leadership.lateTarget }
    /// Whether this leader has stopped its heartbeats because it stalls.
    package var isMuted: Bool { leadership.isMuted }

    /// Returns the configuration in force at `index`, for a flush record or a snapshot.
    /// - Precondition: `index` is not before the oldest known configuration.
    package func membership(at index: LogIndex) -> Membership {
        let oldest = history.oldest.index
        precondition(index >= oldest, "configuration at \(index), known from \(oldest) on")
        return history.membership(at: index)
    }

    /// Returns the term of the entry at `index`; nil if the log does not contain the entry.
    package func term(at index: LogIndex) -> Term? { log.term(at: index) }

    /// Returns the entry at `index`; nil if the log does not contain the entry.
    package func entry(at index: LogIndex) -> Entry? {
        index >= log.firstIndex && index <= log.lastIndex ? log[index] : nil
    }

    /// The followers of this leader, in rising order of replica. Empty if this replica does not
    /// lead.
    package var followers: [FollowerStatus] {
        leadership.progress.map {
            FollowerStatus(
                member: $0.member, state: $0.state, match: $0.match, heardAt: $0.heardAt,
                roundTrip: $0.clock?.roundTrip)
        }
    }

    /// The wall clocks of other replicas. A leader knows the clocks of all followers that answer. A
    /// follower knows only its leader's clock.
    package var peerClocks: [PeerClock] {
        role == .leader
            ? leadership.progress.compactMap(\.clock) : [following.leaderClock].compactMap(\.self)
    }
}
