/// A rule that the engine breaks on purpose, to prove that a check detects the violation.
///
/// The code that keeps a rule contains `if isPlanted(.fault)`. In an ordinary release build,
/// ``isPlanted(_:)`` is always `false`, and the optimizer removes the guarded code. In a debug
/// build, or with the package trait `PlantedFaults`, `tenon-sim … --plant NAME` plants one fault in
/// the whole process.
@usableFromInline
package enum PlantedFault: Sendable {
    // TenonRaft

    /// A replica sends its vote, but does not write the vote to its log.
    case voteNotPersisted
    /// A candidate counts a repeated answer of one voter as the vote of another voter.
    case voteCountedTwice
    /// A leader commits an entry of an older term as soon as a quorum has the entry.
    case oldTermCommittedByCounting
    /// A leader confirms reads without an answer from any voter (Rule C2).
    case readIndexWithoutQuorum
    /// A read joins a heartbeat round that was sent before the read arrived (Rule C2).
    case readJoinsSentRound
    /// An old snapshot replaces newer entries in the log.
    case snapshotOverNewerEntries
    /// A snapshot begins again when its link breaks (Rule C11).
    case snapshotStartsAgain
    /// After a cut, a snapshot continues behind chunks that were sent, but lost (Rule C11).
    case snapshotSkipsLostChunks
    /// A snapshot continues behind a table of another store that has the same number (Rule C11).
    case snapshotKeepsForeignTable
    /// A leader archives no entries for the receiver of its snapshot (Rule C17).
    case archiveIgnoresSnapshot
    /// A node is ready without the replicas that the directory assigns to it (Rule C12).
    case assignedReplicasIgnored
    /// A follower truncates its log at the first entry of every append, even without a conflict.
    case committedSuffixTruncated
    /// A follower acknowledges entries before they are durable.
    case acknowledgedBeforeDurable
    /// When a write completes, entries that have replaced the written entries count as durable, too
    /// (Rule L4).
    case lateTicketMarksOverwritten
    /// A leader uses its lease after the promises of the voters have ended (Rule C3).
    case leaseNeverEnds
    /// A lease grows with the round trips that its leader measures (Rule C3).
    case leaseFollowsDelay
    /// An idle voter counts the promise of a shared round from its last visit (Rule C3).
    case sharedPromiseBackdated
    /// A node waits for distant peers only as long as for near ones (Rule C1).
    case timersIgnoreDistance
    /// After the loss of a node, only random timeouts separate the candidates (Rule C1).
    case successionByChance
    /// A voter votes although it has promised not to (Rule C3).
    case promiseForgotten
    /// A replica states the age of its data as if it had applied all entries that its leader named
    /// (Rule S8).
    case closedTooEarly
    /// A leader tells its followers how recent their data is without an answer from a quorum
    /// (Rule S8).
    case closedWithoutQuorum
    /// A configuration takes effect when it is applied, not when it is appended (Rule C4).
    case configurationActiveOnApply

    // TenonLog

    /// The log reports a batch as durable without a sync.
    case acknowledgedBeforeSync
    /// Recovery accepts a batch whose bytes do not match its checksum.
    case tornTailAccepted
    /// Recovery overwrites the newest segment header before a newer one is durable (Rule L2).
    case newestHeaderOverwritten
    /// Recovery cuts the log at the first bad batch, even if valid batches follow (Rule L2).
    case damagedMiddleTruncated
    /// Recovery writes the last valid batch again, but does not sync it (Rule L3).
    case recoveredTailNotSynced
    /// Recovery accepts a batch from an earlier use of the segment (Rule L1).
    case staleRecordAccepted
    /// If a batch is lost together with its header, recovery marks no tablet as damaged (Rule L2).
    case lostHeaderLeavesTabletsWhole
    /// The log reserves no space before an append of several batches. If the log fills up, the
    /// first batches remain, and a repetition of the append traps.
    case repeatedAppendRefused
    /// Recovery encrypts its new segment with the salt of the previous segment (Rule L8).
    case saltKeptAfterRecovery
    /// Recovery believes a batch header with a valid checksum, without its tag (Rule L8).
    case batchHeaderTrusted
    /// The log wipes a segment that the newest segment header still names (Rule L8).
    case namedSegmentWiped
    /// The log takes a segment for wiped after it has cleared only the header (Rule L8).
    case onlyHeaderWiped
    /// An encrypted log does not check the free space of its segments (Rule L8).
    case freeSpaceTrusted

    // TenonStore and TenonKV

    /// A flush saves the new applied index before it saves the data (Rule L5).
    case appliedIndexApartFromData
    /// A read takes a filter page that is not in memory for a filter without the key (Rule S9).
    case missingFilterDenies
    /// Scans skip a span of deleted keys although one of them has a value again (Rule S13).
    case deadSpanHidesWrite
    /// A store writes paged tables, although older nodes may still run (Rule U1).
    case pagesBeforeUpgrade
    /// A flush contains entries that the node's own log has not synced yet (Rule L5).
    case flushAheadOfLog
    /// A replica loses the sessions of a snapshot that it installs (Rule S3).
    case sessionsLostInSnapshot
    /// A tablet remembers only the write with the highest sequence number of each client (Rule S3).
    case sessionKeptAsHighestSequence
    /// A tablet runs an unknown write whose first attempt was before the session floor (Rule S3).
    case expiredSessionRuns

    // TenonNode

    /// A node whose data folder was wiped takes part under its old name (Rule I1).
    case wipedNodeVotes
    /// A node accepts a peer with an unknown boot before it has asked the other nodes (Rule I2).
    case newLifeUnasked
    /// A node runs on after a peer has shown that its folder is outdated (Rule I2).
    case outdatedFolderRuns
    /// A folder keeps no history of its boots, so restarts outgrow a refusal (Rule I2).
    case bootsForgotten
    /// A node does not save the memory for which it refuses a peer (Rule I2).
    case refusalNotSaved
    /// A node does not tell that it deals with another process of the same folder (Rule I2).
    case rivalConcealed
    /// After its restart, a node accepts the boot that it remembers without an inquiry (Rule I2).
    case knownBootUnasked
    /// An answer also counts for a later inquiry about the same process (Rule I2).
    case answerOutlivesInquiry
    /// Empty founders ignore a member that has joined, and that still has data (Rule I1).
    case joinedMemberIgnored
    /// A leader does not tell a node to create the voter that the node lacks.
    case missingVoterNotTold
    /// Two of three nodes found a cluster without an answer from the third node (Rule I1).
    case twoEmptyNodesFoundCluster
    /// A replica that returns to a node gets the number of the first replica there, and tombstones
    /// are ignored (Rule I3).
    case replicaAddedUnderOldID
    /// A node deletes a replica although the replica's log contains a newer configuration than the
    /// removal message (Rule C4).
    case removalUnproved
    /// A leader takes versions from its own clock, and voters accept any version. If the clock is
    /// ten years ahead, the versions are ten years ahead, too (Rule S2).
    case ownClockTrusted
    /// A tablet with its quorum waits for the clocks of half of all nodes (Rule S2).
    case timeNeedsMostClocks
    /// A time that is ahead stands still until the clocks reach it (Rule S2).
    case timeWaitsForClocks
    /// The fastest of few clocks, or the time of a single node, moves the time ahead (Rule S2).
    case oneNodeMovesTime
    /// A replica that lost entries votes and continues with the rest of its log (Rule L7).
    case damagedSuffixDropped
    /// A node applies a change to a peer's set of idle groups although it missed an earlier change
    /// (Rule C9).
    case quietSetNumberIgnored
    /// A follower confirms a shared read round although it is in a later term (Rule C15).
    case sharedRoundIgnoresTerm
    /// The heartbeats of a node still speak for a group whose leader has stepped down (Rule C15).
    case formerLeaderStaysShared
    /// A group rests again without dropping a follower that has missed entries (Rule C15).
    case absentFollowerStaysShared
    /// Timeouts stay fixed while the nodes lack processor time (Rule C16).
    case timersIgnoreLoad
    /// A leader sends archived entries without verifying their checksum (Rule C17).
    case archiveUnchecked
    /// The archive keeps its files after the log has moved to a new key (Rule C17).
    case archiveOutlivesKey
    /// A snapshot is given up while its chunks wait for a line that moves (Rule C11).
    case slowLineEndsSnapshots
    /// The new tablet of a split begins without sessions (Rule S3).
    case splitForgetsSessions
    /// A split copies the store for the new tablet before the memtable is flushed.
    case splitBeforeFlush
    /// A split records the new tablet in the log before the store is copied.
    case splitRecordBeforeCheckpoint
    /// A witness drops entries before voters with data in two sites have them (Rule C7).
    case witnessDropsEarly
    /// A witness answers reads, although it stores no data (Rule C7).
    case witnessServes
    /// A voter leaves before the other voters have the entries that a witness dropped (Rule C7).
    case copyRemovedEarly
    /// A founder joins the cluster before its folder lists the other founders (Rule C10).
    case foundersNotSaved
    /// A node prepares answers without a bound for a client that does not read them.
    case answersUnbounded
    /// A restarted node tells clients the time of its last flush as the cluster time (Rule S3).
    case clientTimeGuessed
    /// A leader proposes writes after a split that is not applied yet. Replicas then run writes to
    /// keys that the tablet no longer has.
    case writesBehindSplit
    /// A leader proposes writes that it checked before a split or a snapshot changed the key range.
    case staleRangeProposed
    /// A node sends all consensus messages of a turn to a peer in a single frame, however long.
    case frameUnbounded
    /// A node ends as soon as a peer names a higher epoch, and does not check the peer (Rule C10).
    case strangerEndsNode
    /// If the log is full, the reset of a replica's log is written before earlier records of the
    /// tablet.
    case resetBeforeRecord
    /// A node sends its copy of the directory in a single message, however long.
    case directoryUnpaged
    /// A node sends only its last change of the directory, and checks no digest (Rule D4).
    case directoryGapIgnored
    /// A replica serves by its old settings until a change of the directory reaches it (Rule D2).
    case renewalAwaited
    /// A batch lacks the chunks of a spool that reach beyond its last version (Rule S11).
    case spoolSkipsChunk
    /// A returning node gets leaderships although it reports a backlog (Rule R9).
    case returningNodeLeads
    /// The planner moves a busy tablet to any idle node, whatever the policy of its keyspace says.
    case loadIgnoresPolicy
    /// Load splits a keyspace whose owner has turned this off (Rule D1).
    case loadSplitsUnasked
    /// Load splits a tablet although the split buys no processor time (Rule D1).
    case loadSplitsWithoutGain
    /// Load gives a keyspace more tablets than a transaction can span (Rule D1).
    case loadSplitsUnbounded
    /// A border of load stays although most transactions cross it (Rule D1).
    case crossedBorderStays
    /// Splits by load stay after the owner has turned them off (Rule D1).
    case loadSplitsStay
    /// A dropped or half-restored keyspace serves its clients (Rule D2).
    case closedKeyspaceServes
    /// A drop ends although the absent replicas of a tablet are a majority (Rule D3).
    case dropLeavesMajority
    /// The voters of a dead node are never replaced (Rule R1).
    case deadNodeKeepsVoters
    /// A repair takes any node, whatever the policy says (Rule R1).
    case repairLowersSurvival
    /// Tablets are repaired in the order of their numbers (Rule R1).
    case repairIgnoresDanger
    /// The voters of a silent city are replaced in other cities (Rule R2).
    case repairCopiesLostCity
    /// Neither a pause nor a drain holds a repair back (Rule R2).
    case repairIgnoresMaintenance
    /// The planner does not know the free space of disks (Rule R3).
    case placementIgnoresSpace
    /// A node in a crash loop gets leaderships (Rule R4).
    case crashLoopLeads
    /// The directory's records alone end a node, or a replica with lost entries (Rule R5).
    case removalTrustsRecords
    /// The history floor rises above the version of a running scan (Rule S4).
    case historyNotHeld
    /// A leader accepts writes however much the store still has to merge.
    case writesUnpaced
    /// A lane begins a job while an earlier job of the same tablet runs.
    case jobOvertakesItsKey

    // Faults for the drills. Most of them delay answers instead of making answers wrong.

    /// The log reports its newest batches as durable, although they are only in memory.
    case acknowledgedInMemory
    /// A leader that hands over does not tell its successor to start an election.
    case transferTargetNotTold
    /// If the log is full, the node treats the refused records as written (Rule L6).
    case fullLogPassesForWritten
    /// A leader with a stalled disk does not hand over (Rule C1).
    case stalledLeaderStays
    /// A leader that reaches no other voter does not step down, and confirms its own reads
    /// (Rule C2).
    case isolatedLeaderServes
    /// Followers wait for a silent leader and start no election (Rule C1).
    case silentLeaderKept
    /// The planner places voters near the home, even if one city or datacenter then has a majority.
    case exposedLayoutAllowed
    /// A tablet takes all voters that it asks for, even if fewer would survive more (Rule G1).
    case votersBeforeSurvival
    /// A site that is drained with its voters keeps its majorities (Rule G2).
    case drainedMajorityStays
    /// The planner places replicas outside the cities that a keyspace allows (Rule G3).
    case residencyIgnored
    /// The planner takes each node for a host of its own (Rule G4).
    case hostsIgnored
    /// The planner does not return leadership to the home city.
    case leadersStayAway
    /// The planner neither splits nor moves a tablet for its load.
    case loadIgnored
    /// A majority within one site acknowledges writes, although the configuration requires two
    /// sites (Rule C6).
    case acknowledgedWithinSite
    /// The directory restores a lifted rule before all tablets have taken the lift (Rule C13).
    case liftEndsEarly
    /// A leader takes a lift that its tablet has passed already (Rule C13).
    case liftRepeated
    /// A leader whose directory still shows a lift drops the restored rule (Rule C13).
    case targetOutlivesLift
    /// A recovery plan states no loss, although a remote voter has not reported (Rule C13).
    case unseenVoterIgnored
    /// A leader that hears from no quorum does not step down (no check-quorum).
    case deafLeaderStays
    /// Each election timeout raises the term: no pre-vote, no loyalty to a live leader, no relays.
    case everyTimeoutRaisesTerm
    /// An entry commits only when the slowest voter has it, and messages are not relayed.
    case slowestVoterCounts
    /// Nodes of an epoch that a recovery ended continue, and other nodes accept them (Rule C10).
    case epochFenceOff
    /// A recovery overlooks the transactions that only some of their tablets keep (Rule C10).
    case recoveryTearsTransactions
    /// A recovery cuts the entries that only a witness has (Rule C10).
    case witnessEntriesCut
    /// A recovery sets the directory back behind the copy that a survivor has saved (Rule C10).
    case savedDirectoryIgnored
    /// A recovery records no tablet that only the survivors' replicas know (Rule C10).
    case unrecordedSplitIgnored
    /// A node accepts certificates of an authority that it no longer trusts.
    case oldAuthorityTrusted
    /// A node forgets the last address of a name, so each connection needs the name server
    /// (Rule S9).
    case lastAddressForgotten
    /// The thread that logs a line waits until standard error has taken the line (Rule S9).
    case logReaderAwaited
    /// A gateway commits and answers although another gateway has taken the keyspace (Rule E1).
    case gatewayHeadUnchecked

    // Access rules

    /// A node serves a tablet by rules that are older than the tablet's rules floor (Rule P1).
    case rulesFloorIgnored
    /// The new tablet of a split begins without the rules floor of the old tablet (Rule P1).
    case newTabletWithoutFloor
    /// A leader raises the rules floor before a majority of voters has saved the rules (Rule P1).
    case floorBeforeRules

    // Transactions, watches and expiry

    /// A leader answers no without a log entry, so its tablet can still vote yes (Rule S10).
    case refusedInMemory
    /// A leader never demands a missing vote, so a dead client keeps its locks (Rule S10).
    case deadClientAwaited
    /// A tablet forgets a commit before the other participants have the commit (Rule S10).
    case commitForgottenEarly
    /// A collector reports unanimous votes as soon as it has a second vote (Rule S10).
    case unanimityAssumed
    /// A collector reports that all have the commit as soon as one other has it (Rule S10).
    case commitSettledEarly
    /// A participant never asks the others, although its collector is silent or deleted (Rule S10).
    case collectorAwaited
    /// An early vote counts although it is for another list of participants (Rule S10).
    case earlyVoteFitsAnyList
    /// A tablet does not keep its no vote in the session table (Rule S10).
    case sessionForgetsNo
    /// A yes vote does not lock the keys that the transaction only reads (Rule S10).
    case sharedLocksLeftOut
    /// A transaction succeeds although a new key lies in a range that it has scanned (Rule S10).
    case phantomPasses
    /// A yes vote does not lock the ranges that the transaction has scanned (Rule S10).
    case rangeLocksLeftOut
    /// A yes vote does not lock the ranges that the transaction deletes (Rule S10).
    case deletedRangeUnlocked
    /// An adjustment is checked without the open adjustments of its key (Rule S14).
    case shareIgnoresHolders
    /// A sum is written although an open adjustment may commit below its version (Rule S14).
    case sumWrittenEarly
    /// Reads and watches do not wait for an open append (Rule S15).
    case readPassesAppend
    /// An append gets the version of its tablet's vote, not of the commit (Rule S15).
    case appendKeepsVote
    /// An append gets its version while an earlier append to its sequence is open (Rule S15).
    case appendPassesEarlierOne
    /// A read over tablets takes the versions of its probes without a check (Rule S16).
    case cutUnchecked
    /// A stale read over tablets takes the version of each replica (Rule S16).
    case staleCutIgnoresPartners
    /// A read of several keys chooses its version while a transaction writes one (Rule S16).
    case readSplitsRealTime
    /// A flush leaves out the committed amounts whose sums are not written yet (Rule S14).
    case waitingAmountsNotFlushed
    /// A linearizable read of a key returns a sum from the middle of a pool (Rule S14).
    case readInsidePool
    /// A read does not wait for an open transaction that writes its key (Rule S10).
    case readPassesLock
    /// Each participant writes at the version of its own vote (Rule S10).
    case commitAtOwnVersion
    /// A leader splits its tablet while a transaction is open (Rule S10).
    case splitWhileOpen
    /// A watch reports progress beyond an open transaction (Rule S11).
    case watchPassesOpen
    /// The request of a quiet watch waits for longer than a short retention (Rule S11).
    case watchWaitsBeyondRetention
    /// A replica keeps its list of recent changes after a snapshot has skipped entries (Rule S11).
    case watchPassesSnapshot
    /// A watch lists the keys of one version in the order of their writes (Rule S11).
    case watchKeepsWriteOrder
    /// A watch reports a change before the partners of its tablet have sent theirs (Rule D5).
    case watchIgnoresPartners
    /// A watch does not wait for the changes that a tablet has got by a split or a merge (Rule D5).
    case watchIgnoresMovedKeys
    /// A watch begins in each tablet at the version of an unconfirmed read (Rule D5).
    case watchStartsInsideCommit
    /// A client deletes a range tablet by tablet, although a transaction could span it (Rule D5).
    case rangeDeletedInParts
    /// An expiry deletes a newer value of its key (Rule S12).
    case expiryIgnoresVersion
    /// An expiry deletes a key that an open transaction has locked (Rule S12).
    case expiryIgnoresLocks
    /// A command reads a value whose lifetime has ended (Rule S12).
    case dueValuePasses
    /// A replica that starts takes all older lifetimes as adopted (Rule S12).
    case restartEndsAdoption
    /// An addition that names no lifetime makes its value permanent (Rule S12).
    case additionDropsLifetime
    /// A failed condition skips its step, and the other steps commit (Rule S17).
    case failedStepSkipped
    /// A closure that writes nothing ends without a check of its unconfirmed reads (Rule S18).
    case unconfirmedReadTrusted
    /// Adjustments share the lock of a value that expires, and their sums do not (Rule S14).
    case poolDropsLifetime
    /// A purge drops a tombstone, although an older table still has the deleted value (Rule S13).
    case purgeDropsNeededTombstone
    /// A purge drops a version that was replaced only above the history floor (Rule S13).
    case purgePassesFloor
    /// A leader deletes due values in spite of a legal hold (Rule H1).
    case heldValuesExpire
    /// A leader with outdated rules deletes due values (Rule H1).
    case expiryIgnoresRulesFloor
    /// A person's own approval counts as that of a second person (Rule H2).
    case ownApprovalCounts
    /// An approval also fits another keyspace of the same name (Rule H2).
    case approvalFitsNamesake
    /// One person's approval gives an agent the keys of backups (Rule H2).
    case agentApprovedByOne
    /// Replaced values vanish under a legal hold (Rule H1).
    case heldHistoryEnds
    /// Holds and default lifetimes treat a gateway like any other client (Rule H1).
    case gatewayUnrecognised
    /// A covered range deletion or export needs no approval (Rule H4).
    case coverIgnored
    /// Any client can break the glass (Rule H5).
    case anybodyBreaksGlass
    /// The view of the load shows keys to everybody (Rule P2).
    case hotspotShowsKeys
    /// The directory's leader commits the order of a dry run (Rule P3).
    case dryRunCommits
    /// A node without its copy of the access rules serves by older ones (Rule P1).
    case lostRulesGuessed
    /// A keyspace that requires signatures takes a write without one (Rule H3).
    case unsignedWritePasses
    /// A node leaves garbage to the compactions that new writes cause (Rule S13).
    case garbageIgnored
    /// A receiver keeps the old copies of the source's keys that a split has left (Rule M1).
    case mergeKeepsForeignKeys
    /// A frozen source goes on serving clients (Rule M2).
    case frozenTabletServes
    /// A frozen source thaws without the receiver's cancellation (Rule M3).
    case thawedByTimeout
    /// A receiver does not take the sessions of the source (Rule M4).
    case mergeForgetsSessions
    /// If both tablets know a write, the receiver keeps only its own outcome (Rule M4).
    case mergeKeepsOwnOutcome
    /// A source hands its keys over while a transaction is open (Rule M4).
    case mergeWhileOpen
    /// A source leaves out the lifetimes that clients write during the copy (Rule M8).
    case mergeMissesLateLifetimes
    /// Each merge gives the lifetime of a replaced value another row (Rule M8).
    case mergeRenewsPastLifetimes
    /// A frozen source searches its store for the last changes (Rule M8).
    case frozenSourceSearches
    /// A backup's walk through lifetimes or range deletions continues after a merge (Rule M8).
    case backupKeepsPosition
    /// A recovery counts a merged tablet as a tablet that loses writes (Rule M6).
    case mergedTabletCountsAsLost
    /// No node answers the question for the vote of a merged tablet (Rule M4).
    case mergedTabletSilent
    /// A transaction aborts as soon as one of its tablets is abandoned (Rule C10).
    case lostVoteCountsAsNo
    /// A scan continues into the keys of another former tablet at its old version (Rule M5).
    case scanCrossesSeam
    /// A scan whose border has vanished reads the merged tablet from its start (Rule M7).
    case scanRestartsTablet
    /// The receiver's history floor also applies to the readers of the source (Rule M5).
    case mergeEndsHistory
    /// A source is removed while a replica of the receiver lacks the merge (Rule M6).
    case sourceRemovedEarly
    /// Every request starts at once (Rule Q1).
    case admissionOff
    /// All principals of a keyspace wait in one queue (Rule Q1).
    case principalsShareQueue
    /// Watches, backups and status requests pass without admission (Rule Q1).
    case sideRequestsUnbounded
    /// The requests of a batch pass without rights and audit (Rule Q8).
    case batchSkipsRules
    /// A repeated put in a batch is answered like its new neighbours (Rule Q8).
    case batchSharesOutcome
    /// A range deletion in a batch of transactions is missing from the audit log (Rule Q8).
    case batchHidesRangeDeletion
    /// One principal may fill a session table, also with writes of the future (Rule Q6).
    case sessionsUnshared
    /// Only the stated age decides which principal gets a lock (Rule Q6).
    case locksUnshared
    /// A transaction keeps its locks although admission has refused a part (Rule Q6).
    case refusedPartAwaited
    /// A node takes all writes while it exceeds its memory budget (Rule Q7).
    case memoryExcessIgnored
    /// A follower takes entries although its node lacks the memory (Rule Q7).
    case fullFollowerTakesEntries
    /// A read drops its counted blocks if other reads have filled the memory (Rule Q7).
    case countedReadDropsBlocks
    /// The answers of a visit count for their clients only when they are delivered (Rule Q7).
    case undeliveredAnswersUncounted
    /// A full disk refuses transactions that only delete (Rule L6).
    case fullDiskRefusesTransactions
    /// The history floor passes the digests of a scheduled comparison (Rule S5).
    case comparisonLosesHistory
    /// Digests from before and after a merge can have the same version (Rule S5).
    case digestPredatesMerge
    /// All keyspaces get equal shares of a busy node (Rule Q1).
    case weightIgnored
    /// Each node allows a keyspace its whole rate (Rule Q2).
    case rateUndivided
    /// A node counts only the tablets that it leads towards a quota (Rule Q3).
    case remoteSizesIgnored
    /// A busy node sends snapshots at full speed (Rule Q4).
    case snapshotsUnpaced
    /// A node sends entries and snapshots whole, whatever the line carries (Rule Q5).
    case flowControlOff
    /// A leader takes entries for lost if a heartbeat has passed them (Rule Q5).
    case passedEntriesRepeated
    /// Entries leave a full link for a relay as soon as a heartbeat is late (Rule Q5).
    case relayTakesFullLink
    /// A leader proposes all writes in their order, although its lines are full (Rule Q5).
    case writesIgnoreLines
    /// A connection keeps a window of 16 KiB, however many others share its line (Rule Q5).
    case windowsStayWide
    /// A node encrypts with a new key before the key is durable (Rule K1).
    case keyUsedBeforeSaved
    /// A node deletes an old key that a table still needs (Rule K2).
    case keyDeletedInUse
    /// A node deletes the keys of a replica that is not open (Rule K2).
    case closedReplicaLosesKeys
    /// A running node never tries its master key (Rule K5).
    case masterKeyUnchecked
    /// `--old-master-key` helps to check a new root key (Rule K5).
    case rewrapCheckedByOldKey
    /// A node without a key keeps running in an encrypted cluster (Rule K6).
    case keylessNodeRuns
    /// The nonces of a batch follow from its number alone (Rule L8).
    case noncesUnmasked
    /// A rotation deletes the old keys, but rewrites no tables (Rule K2).
    case rotationSkipsTables
    /// A destruction keeps the key of the log, which opens the keyspace's entries (Rule K3).
    case destructionKeepsLogKey
    /// One person sets the recovery key under the two-person rule (Rule B3).
    case recoveryKeyUnguarded
    /// An agent wraps only the keys of its first round for the recovery key (Rule B3).
    case laterKeysNotWrapped
    /// An agent removes the last rounds that an export opens (Rule B3).
    case pruningIgnoresExports
    /// Keys count as exported before their file is durable (Rule B3).
    case exportCountsAtOnce
    /// A backup keeps the wrapped keys of a destroyed keyspace (Rule B4).
    case wrappedKeysOutliveDestruction
    /// A backup gets a key that only one node has saved (Rule K4).
    case backupKeyOnOneNode
    /// A new program writes entries of its newest cluster version at once (Rule U1).
    case newestLogicAtOnce
    /// A migration replaces the folder's identity before its copy of the directory (Rule U2).
    case identityMigratedFirst
    /// A migration begins as soon as a majority of the members runs the new program (Rule U3).
    case migrationAwaitsMajority
    /// A migration counts the members of an outdated copy of the directory (Rule U3).
    case migrationTrustsOldMembers
    /// The agent of a backup leaves out a page, and asks no second replica (Rule B1).
    case backupSkipsPage
    /// The agent of a backup builds on a damaged round (Rule B5).
    case backupKeepsDamagedBase
    /// A restore writes while the cluster's time is behind the backup (Rule B6).
    case restoredVersionsGoBack
    /// An undo overwrites a key that was written again since the mistake (Rule B7).
    case undoOverwritesLaterWrite
    /// An undo reverts the other keys of a commit with a conflict (Rule B7).
    case undoTearsCommit
    /// An undo fills a key that was written and deleted during the undo (Rule B7).
    case undoMissesDeletedWrite
    /// A primary takes writes after it has yielded (Rule B8).
    case yieldingPrimaryWrites
    /// A standby answers a yield that was taken back (Rule B8).
    case takeBackForgotten
    /// A client stays with the cluster that has the lower term (Rule B8).
    case lowerTermKept
    /// A standby shows its newest values, and so a part of a round (Rule B9).
    case standbyShowsPartialRound
    /// A standby takes the writes of a replaced follower (Rule B9).
    case replacedFollowerWrites
    /// A follower leaves out deletions, which only a comparison finds (Rule B9).
    case followerSkipsDeletions
    /// A promoted cluster runs a write that was first issued before the promotion (Rule B10).
    case promotionRunsOldWrites
    /// A fail-back discards the lost writes without saving them (Rule B11).
    case failBackSavesNothing
    /// A replica counts as idle while its log has a write that it has not applied (Rule B12).
    case backupOverlooksUnappliedWrite
    /// A backup misses a write that an idle tablet makes below the last round (Rule B12).
    case backupMissesLateWrite
    /// No node is judged by its progress (Rule R8).
    case sickNodePassesForHealthy
    /// A node is judged without a comparison with its peers (Rule R8).
    case overloadCondemnsNodes
    /// Each node that takes over a hot tablet is judged slow in turn (Rule R8).
    case hotLeadershipCircles
    /// An inquiry gives up on a node that has only just fallen silent (Rule I2).
    case frozenNodeUnawaited
    /// A change of voters may lower what its tablet survives (Rule R6).
    case judgeIgnoresSurvival
    /// A copy begins on a node that lacks the space (Rule R6).
    case judgeIgnoresSpace
    /// A move without progress keeps its leader and its target, and names no obstacle (Rule R7).
    case stuckMoveStays
    /// A client works with the first welcome, and waits for no other endpoint (Rule C14).
    case firstWelcomeTrusted
    /// A client keeps the links and the directory of an ended epoch (Rule C14).
    case endedEpochKept
    /// A tablet runs a second write with the idempotency key of the first (Rule S3).
    case keyRunsOtherWrite
    /// A node refuses a peer for another node's memory, and does not tell the peer (Rule I2).
    case objectionConcealed

    // Places where two mechanisms meet

    /// When a leader's own write ends, a plain majority commits the entry (Rule C6).
    case ownWriteIgnoresSites
    /// In a joint configuration, only the old voters need two sites (Rule C6).
    case jointIgnoresNewSites
    /// The new tablet of a split begins with a plain majority (Rule C6).
    case splitDropsRule
    /// A lift leaves out the old voters of a joint configuration (Rule C13).
    case liftEndsJoint
    /// A lift returns to the voters of the last committed configuration (Rule C13).
    case liftTakesCommittedVoters
    /// A leader follows a target from before a lift, or from before its end (Rule C13).
    case lateTargetChangesRule
    /// A batch passes the gate of a keyspace that does not serve (Rule Q8).
    case batchSkipsGate
    /// Only the first put of a batch is checked for its form and its key (Rule Q8).
    case batchChecksFirstPut
    /// The shortcut for plain puts runs beside open transactions (Rule S10).
    case plainPutIgnoresLocks
    /// Only the first get of a batch waits for a lock (Rule Q8).
    case batchChecksFirstLock
    /// A client counts a write on a silent connection as not sent (Rule S3).
    case silentWriteCountsAsUnsent
    /// A client forgets its lost attempts when a write's tablet has changed (Rule S3).
    case rerouteForgetsAttempts
    /// A client takes two refused rounds of votes as the proof that a vote is missing (Rule S3).
    case refusedVotesForgotten
    /// A node saves only the first boot that it sees of a peer (Rule I2).
    case newBootNotSaved
    /// A node that restarts forgets the other nodes' memories that have exposed a peer (Rule I2).
    case objectionNotRestored
}

#if PLANTED_FAULTS
    extension PlantedFault: CaseIterable {}
#endif
