/// The properties that the simulator checks after every step and at the end of a run. The checks of
/// a workload are declared beside that workload.
extension Check {
    /// A term of a tablet has at most one leader (Raft paper, figure 3).
    package static let electionSafety = Check("election safety")
    /// No replica becomes leader of a later term while another leader holds a lease (Rule C3).
    package static let oneLease = Check("no election within a lease")
    /// A leader has the votes of a quorum, including its own vote.
    package static let electionQuorum = Check("election quorum")
    /// A replica votes for at most one candidate in a term, even after restarts.
    package static let oneVote = Check("one vote a term")
    /// A replica sends its vote only when the vote is on disk.
    package static let durableVote = Check("durable vote")
    /// Entries with equal index and term are equal, and so are all entries before them.
    package static let logMatching = Check("log matching")
    /// A new leader's log contains every committed entry.
    package static let leaderCompleteness = Check("leader completeness")
    /// No two replicas apply different entries at the same index.
    package static let stateMachineSafety = Check("state-machine safety")
    /// Replicas that applied the same entries have equal data and equal outcomes (Rule S5).
    package static let equalDigests = Check("equal digests")
    /// A committed entry is on the disks of a quorum.
    package static let durableQuorum = Check("durable on a quorum")
    /// If the configuration demands it, a committed entry is on disks in two cities or datacenters
    /// (Rule C6).
    package static let durableElsewhere = Check("durable elsewhere")
    /// The new tablet of a split begins with its parent's rule of acknowledgement (Rule C6).
    package static let ruleInherited = Check("a split keeps the rule")
    /// Voters change only through a committed joint configuration, also beside a lift (Rules C4,
    /// C13).
    package static let safeVoterSteps = Check("voters change in safe steps")
    /// A witness drops an entry only when the entry is on disks in two cities. A witness with a
    /// full log is exempt (Rule C7).
    package static let keptByWitness = Check("a witness keeps what one city only has")
    /// A leader commits by counting copies only of entries of its own term (Raft paper, section
    /// 5.4.2).
    package static let ownTermCommit = Check("commit in the own term")
    /// A follower accepts an entry only when the entry is on its disk (Rule L4).
    package static let durableAccept = Check("durable accept")
    /// No replica drops a committed entry from its log.
    package static let committedKept = Check("committed entries are kept")
    /// A restarted log contains everything that was durable before the crash.
    package static let recoveredWhole = Check("recovery keeps what was durable")
    /// A restarted log contains only entries that a replica wrote.
    package static let recoveredTrue = Check("recovery invents nothing")
    /// The entries that a restarted log returns survive an immediate power cut (Rule L3).
    package static let recoveredDurable = Check("recovery is durable")
    /// A flush never passes the end of the durable log, and a trim never passes the flush (Rule
    /// L5).
    package static let flushBehindLog = Check("flush behind the log")
    /// A node reports damage only if the simulator damaged its disk.
    package static let noFalseDamage = Check("no false damage")
    /// A log that lost durable records reports the loss (Rule L2). Otherwise, the replica would
    /// vote and acknowledge without the lost entries.
    package static let damageNoticed = Check("damage is noticed")
    /// A process ends by itself only if its disk has failed, or if its node was removed from the
    /// cluster.
    package static let noFalseEnd = Check("no false end")
    /// A node with a wiped, copied or outdated data folder takes no part (Rules I1, I2).
    package static let strangerSilent = Check("a stranger's folder is silent")
    /// A node saves each boot of a peer and each objection, and has them again after a restart
    /// (Rule I2).
    package static let peersRemembered = Check("peers are remembered")
    /// A replica that was removed from a node never returns under the same number (Rule I3).
    package static let numberUsedOnce = Check("a replica's number is used once")
    /// No node drops a voter of the newest committed configuration, because the voter's
    /// acknowledgements may have committed entries (Rule C4).
    package static let votersKept = Check("voters keep their replicas")
    /// A replica that lost durable entries neither votes nor leads until the entries are back, or
    /// until a newer leader has replaced them (Rule L7).
    package static let noVoteWhileLost = Check("no vote while entries are lost")
    /// All nodes belong to the same cluster (Rule I1).
    package static let oneCluster = Check("one cluster")
    /// Versions stay within 500 ms of the median clock, unless they only raise the counter. A
    /// minority of wrong clocks cannot change this (Rule S2).
    package static let timelyVersions = Check("versions near the clocks")
    /// A replica that states its age has every write that was acknowledged before that time (Rule
    /// S8).
    package static let closedTruly = Check("a replica knows its age")
    /// Leader and follower agree on the groups in a numbered set of idle groups (Rule C9).
    package static let quietSets = Check("quiet sets agree")
    /// A voter with a split entry in its log creates its replica of the new tablet from its own
    /// store. This voter's acknowledgement may have committed the split. A voter is exempt if it
    /// began to install a snapshot with the split before the entry was durable.
    package static let splitReplicas = Check("voters keep their halves")
    /// Answers that a client does not read take a bounded part of a node's memory.
    package static let boundedAnswers = Check("bounded answers")
    /// If a leader's store is behind, writes wait, so that the memtables stay within a bound.
    package static let writesPaced = Check("writes wait for the store")
    /// Memtables and log entries take a bounded part of a node's memory, also in followers (Rule
    /// Q7).
    package static let boundedWrites = Check("bounded memory for writes")
    /// The jobs of a lane change each folder in the order in which the node started them.
    package static let jobsInOrder = Check("jobs of a folder keep their order")
    /// An imported value exists if its write was acknowledged, and is absent if its write was
    /// refused.
    package static let importsKept = Check("imported values are kept")
    /// A write that a client sends right after a node's restart succeeds (Rule S3).
    package static let firstWriteRuns = Check("a first write runs")
    /// A client reports a write as not applied only if nodes have refused all its attempts (Rule
    /// S3).
    package static let notAppliedProved = Check("not applied is proved")
    /// A scan that continues after a pause can still read at its version (Rule S4).
    package static let scanGoesOn = Check("a scan goes on")
    /// A leader proposes only writes to keys of its own tablet, also after a split.
    package static let writesInRange = Check("writes lie in their tablet")
    /// Nodes send copies of the directory in short messages, because heartbeats wait behind long
    /// messages.
    package static let shortMessages = Check("messages between nodes are short")
    /// After all faults are healed, the cluster serves within a bounded time.
    package static let liveness = Check("liveness")
    /// After the load ends, all undamaged replicas of a tablet become equal.
    package static let convergence = Check("convergence")
    /// The history of every key is linearizable.
    package static let linearizability = Check("linearizability")
    /// No invariant that the engine checks by itself is broken. A broken invariant stops the
    /// process.
    package static let trap = Check("trap")
}
