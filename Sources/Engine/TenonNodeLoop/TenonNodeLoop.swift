// # TenonNodeLoop
//
// ## Purpose
//
// This module has the state that all parts of a node share on its event loop: the node's time, its
// copy of the directory, and the queues for the log and for background jobs.
// The parts leave their work in a `NodeLoop`, and the node returns that work after each turn.
//
// ## Invariants
//
// - Records reach the log in the order in which they were appended, except for those that free
//   space in a full log (Rules L4, L6).
// - The times in versions come from the agreed clock, the median of all nodes' clocks (Rule S2).
// - The copy of the directory is only replaced by a newer copy.
//
// ## Where to read first
//
// - `Loop/NodeLoop.swift`: the shared state.
// - `Loop/Effects.swift`: the work that the node leaves to the server.
// - `Log/LogQueue.swift`: the way of records to the log.
// - `Clock/AgreedClock.swift`: the time of the cluster.
