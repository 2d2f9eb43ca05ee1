// # TenonNode
//
// ## Purpose
//
// A node hosts the replicas of many tablets, which share one write-ahead log.
// This module runs the turns of a node, and routes requests, messages and events between its parts.
// It has no thread, socket or clock. The server runs a single node, and the simulator runs many.
//
//     clients ─▶ TenonRequestGate ─▶ ClientRequests ─▶ TenonReplica ◀─ MessageRouter ◀─ TenonPeers
//                       ▲                                   │                              ▲
//                       └────────────── answers ◀───── TabletVisits ─────▶ messages ───────┘
//                                                           │
//                                                           ▼
//                             TenonReplicaHost: events      TenonNodeLoop: the log and jobs
//
// Calls go one way: no part knows the node, and each part returns what a higher part must do.
//
// ## Inputs
//
// - Frames from clients and other nodes, and changes of their connections.
// - Results of log writes and background jobs.
// - The monotonic time and the wall time of each turn.
//
// ## Outputs
//
// - The `Effects` of each turn: frames, a log write, background jobs, and lines for the operator.
// - The directory and the node's status, for clients.
//
// ## Invariants
//
// - A failed write to the log ends the process, but a full disk does not (Rule L6).
// - Single requests and batches pass the same list of checks (Rule Q8).
// - The event loop never waits for a disk (Rule S9).
//
// ## Where to read first
//
// - `Node/Node.swift`: the parts of a node.
// - `Node/Node+Turn.swift`: the phases of a turn, and the reason for their order.
// - `Requests/RequestChecks.swift`: the checks of a request.
// - `Node/TabletVisits.swift`: the visit of a replica, and the way of its output.
