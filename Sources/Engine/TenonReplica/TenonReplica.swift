// # TenonReplica
//
// ## Purpose
//
// This module has the replica of a tablet: its part of the Raft group, its state machine with the
// store, and the requests that wait. It also divides a node's turns, elections and space among
// the replicas.
//
// A replica does no I/O. It takes requests, messages and named orders. It returns its answers
// and all other work as a `TabletOutput`, and knows no connection. Its Raft group,
// its state machine and its queues are not visible outside this module.
//
// ## Invariants
//
// - A store never contains entries that the node's own log could lose (Rule L5).
// - A write that is refused before its entry is proposed has not run.
// - The next turn visits every tablet that has work. `TabletTable` checks this in debug builds.
//
// ## Where to read first
//
// - `Tablet/Tablet.swift`: the components of a replica.
// - `Writes/Tablet+WritePath.swift`: the way of a write.
// - `Tablet/Tablet+Ready.swift`: the path from Raft to the log, the followers and the store.
// - `Tablet/Tablet+Visit.swift`, `TabletStatus.swift` and `TabletCommand.swift`: the ways in which
//   the node drives a replica, reads it and changes it.
