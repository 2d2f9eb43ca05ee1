package import TenonCore

extension Raft {
    /// The identity, timers and bounds of one replica of a group.
    ///
    /// All nodes of a cluster use the same timers, and add their ``RoundTrips`` (Rule C1).
    package struct Configuration: Sendable {
        /// The tablet that the group replicates.
        package var tablet: TabletID
        /// This replica.
        package var replica: ReplicaID
        /// The cluster's epoch. The replica drops messages of any other epoch.
        package var epoch: Epoch
        /// The position at which the group's log begins. After a split, the new tablet's data up to
        /// this position comes from the old tablet, and is not in the log. A replica without this
        /// data gets no votes and does not stand for election.
        package var birth = LogPosition.zero
        /// The time between two heartbeat rounds of a leader.
        package var heartbeatInterval = TimeSpan.milliseconds(50)
        /// The shortest election timeout: a voter that hears no leader for this time may stand for
        /// election. A voter that has heard a leader refuses votes for as long. A leader without a
        /// quorum steps down after the same time.
        package var electionTimeoutMin = TimeSpan.milliseconds(500)
        /// The bound of the random election timeout (exclusive).
        package var electionTimeoutMax = TimeSpan.milliseconds(1_000)
        /// The age of a leader's unfinished log write or unapplied commit at which the leader hands
        /// over. A shorter bound moves leaders after every slow sync. A longer bound makes clients
        /// wait.
        package var stallBound = TimeSpan.milliseconds(500)
        /// The shortest time for which a busy leader leaves out the followers that its quorum does
        /// not need; see ``Thrift``. Zero sends everything at once.
        package var spareDelay = TimeSpan.zero
        /// A delay that spans several commits, and stays below the time of a slow sync.
        package static let usualSpareDelay = TimeSpan.milliseconds(5)
        /// Bytes of entries in flight to one follower. A larger window keeps a long link busy. A
        /// smaller window limits the bytes that the leader repeats after a loss.
        package var windowBytesMax = 8 << 20
        /// Appends in flight to one near follower.
        package var windowMessagesMax = 128
        /// Bytes of entries in one append. A single larger entry gets an append of its own.
        package var messageBytesMax = 1 << 20
        /// Bytes of proposals that are not committed yet. Above this bound, the leader refuses
        /// proposals.
        package var uncommittedBytesMax = 64 << 20
        /// Bytes of committed entries in one ``Ready``. A single larger entry gets a ``Ready`` of
        /// its own.
        package var applyBytesMax = 4 << 20
        /// Bytes of entries in a log above which a learner without entries gets a snapshot instead
        /// (Docs/Design/Membership.md).
        package var replayBytesMax = 4 << 20
        /// The largest number of read tokens that wait for their read index. On a leader, a
        /// follower's request counts as one token. Above this bound, the replica rejects reads.
        package var pendingReadsMax = 65_536

        package init(tablet: TabletID, replica: ReplicaID, epoch: Epoch) {
            self.tablet = tablet
            self.replica = replica
            self.epoch = epoch
        }

        /// Returns the appends in flight that give a distant follower the rate of a near one.
        func windowMessagesMax(lag: TimeSpan) -> Int {
            windowMessagesMax * (1 + Int(lag.nanoseconds / RoundTrips.allowance.nanoseconds))
        }

        /// Checks all settings.
        ///
        /// - Throws: ``ConfigurationError`` for the first invalid setting.
        package func validate() throws(ConfigurationError) {
            guard replica != .none else { throw .noReplica }
            guard heartbeatInterval > .zero, electionTimeoutMin >= heartbeatInterval * 2 else {
                throw .electionTimeoutTooShort(
                    minimum: electionTimeoutMin, heartbeat: heartbeatInterval)
            }
            guard electionTimeoutMax > electionTimeoutMin else {
                throw .emptyElectionTimeout(
                    minimum: electionTimeoutMin, maximum: electionTimeoutMax)
            }
            guard stallBound >= heartbeatInterval else { throw .notPositive("stallBound") }
            let bounds = [
                ("windowBytesMax", windowBytesMax), ("windowMessagesMax", windowMessagesMax),
                ("messageBytesMax", messageBytesMax), ("applyBytesMax", applyBytesMax),
                ("uncommittedBytesMax", uncommittedBytesMax), ("pendingReadsMax", pendingReadsMax),
            ]
            for (name, bound) in bounds where bound <= 0 { throw .notPositive(name) }
        }
    }
}

/// The reason why a configuration is invalid.
package enum ConfigurationError: Error, Hashable, Sendable {
    /// The replica number is 0, which names no replica.
    case noReplica
    /// The election timeout is under two heartbeat intervals, so a single late heartbeat would end
    /// a leadership.
    case electionTimeoutTooShort(minimum: TimeSpan, heartbeat: TimeSpan)
    /// The range from which election timeouts are drawn is empty.
    case emptyElectionTimeout(minimum: TimeSpan, maximum: TimeSpan)
    /// A bound is not positive, or the stall bound is under one heartbeat interval.
    case notPositive(String)
}
