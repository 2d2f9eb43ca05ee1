// TenonKV: the state machine of a tablet.
//
// ## Purpose
//
// The module turns the committed entries of a Raft group into keys, values and outcomes. It also
// answers reads and remembers the outcomes of writes, so that a repeated write runs only once.
//
// ## Inputs
//
// - Committed entries, in order, from `Tablet` in TenonReplica.
// - Reads and scans, at the newest version or at a given version.
// - Blocks of the store that reader threads have loaded.
//
// ## Outputs
//
// - One outcome for each command. The leader sends the outcome to the client.
// - Writes to the store of the tablet (TenonStore).
// - Lists of the blocks that a read lacks.
// - The flush record, from which a restart continues.
// - Two digests, by which replicas are compared.
//
//     command ─▶ validate ─▶ (Raft) ─▶ entry ─▶ ReadSet ──▶ apply ─▶ outcomes ─▶ client
//                                                             │ ▲
//                                             new or repeated │ │ known outcome
//                                                             ▼ │
//                            Store ◀─ put, delete ◀─ run ◀─ SessionTable
//
// ## Invariants
//
// - Equal entries give equal state. Nothing else has an influence: no clock, no random number, no
//   file layout and no restart (Rule S5).
// - The versions of a tablet's commands only increase, and so do those of each key (Rule S1).
// - A write runs at most once. If its outcome is forgotten, a repetition is refused (Rule S3).
// - No command changes or reads a key against the lock of an open transaction (Rule S10).
// - Only a command in the log deletes an expired value (Rule S12).
// - Only a command in the log raises the history floor (Rule S4).
// - An entry of an unknown cluster version stops the tablet before any effect (Rule S6).
// - Data, sessions, floors and digest of a flush belong to the same applied index (Rule L5).
// - No call waits for the disk while the node serves (Rule S9).
//
// ## Where to read first
//
// - `StateMachine/StateMachine.swift`: the state of a tablet, and the settings that must be equal
//   on all nodes.
// - `StateMachine/StateMachine+Apply.swift`: the way of an entry from its check to its outcomes.
// - `Apply/ReadSet.swift`: the facts that an apply needs from the disk, and their bounds.
// - `Sessions/SessionTable.swift`: the decision whether a write is new, repeated or expired.
// - `Transactions/StateMachine+Votes.swift`: the tablet's part in a transaction over tablets.
// - `Transactions/SharedSum.swift`: a number that several open transactions adjust.
// - `StateMachine/StateMachine+Reads.swift`: the versions at which reads are allowed.
// - `StateMachine/StateMachine+Flush.swift`: the state that a flush saves and a restart restores.
