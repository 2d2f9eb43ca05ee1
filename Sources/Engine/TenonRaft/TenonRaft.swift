// # TenonRaft
//
// ## Purpose
//
// This module replicates the log of one tablet with the Raft algorithm.
// The type `Raft` is a value without input or output: the node reports events, and `Raft` returns
// the work to do. So a simulator can run a whole group in one thread, and replay every failure.
//
//     events                                         work, as a `Ready`
//     step(message)       ───┐                ┌───▶  messages          send to other replicas
//     propose(kind, …)    ───┤                ├───▶  entries, ticket   write to the log ───┐
//     requestRead(token)  ───┼───▶  Raft  ────┼───▶  committed         apply to the store ─┤
//     tick(now: …)        ───┤                └───▶  confirmedReads    serve               │
//     persisted, applied  ───┘                                                             │
//            ▲                                                                             │
//            └─────────────────────────────────────────────────────────────────────────────┘
//
// ## Inputs
//
// - Messages from other replicas, proposals, reads, and the current time.
// - Reports of finished work: durable writes, applied entries, flushes and snapshots.
// - Facts that only the node knows, for example a full log or a stalled disk.
//
// ## Outputs
//
// - A `Ready` from `takeReady()`: messages, writes, committed entries and confirmed reads.
// - Status for the node: role, term, members, followers, and the age of the data.
//
// ## Invariants
//
// - A vote, or a request for votes, leaves only after the hard state and the whole log are durable.
// - A replica acknowledges an entry only after the last write of that index is durable (Rule L4).
//   A leader counts its own copy by the same rule.
// - A committed entry never changes, and the commit index never falls.
// - A leader confirms a read only after a quorum has answered a heartbeat round that began after
//   the read arrived (Rule C2). With a lease, the promises of a quorum replace the round (Rule C3).
// - During a change of voters, the old and the new voters decide together (Rule C4).
// - A replica that lost acknowledged entries neither votes nor stands for election (Rule L7).
//
// `Raft+Invariants.swift` checks the state after every event in debug builds.
//
// ## Where to read first
//
// - `Raft/Raft.swift`: the state of a replica, and the events that a node reports.
// - `Ready.swift`: the work that the node must do, and in which order.
// - `Raft/Raft+Replication.swift`: the leader's path from a proposal to a commit.
// - `Raft/Raft+Append.swift`: the follower's part of this path.
// - `Raft/Raft+Election.swift`: pre-votes, votes and changes of role.
// - `WriteTracker.swift`: the rule by which an entry counts as durable.
