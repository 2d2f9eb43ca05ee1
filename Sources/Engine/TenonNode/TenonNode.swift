// # TenonNode
//
// ## Purpose
//
// A node hosts the replicas of many tablets, which share one write-ahead log.
// This module has the control plane, and connects the other parts of a node.
// It has no thread, socket or clock. The server runs a single node, and the simulator runs many.
//
//     clients ─▶ TenonRequestGate ─▶ ClientRequests ─▶ TenonReplica ◀─ MessageRouter ◀─ TenonPeers
//                       ▲                                   │                              ▲
//                       └────────────── answers ◀───── TabletVisits ─────▶ messages ───────┘
//                                                           │
//                                                           ▼
//                                         TenonNodeBase: the log, jobs and effects
//
// `Node` only wires the parts. Each capability is a `NodeComponent` with private state.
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
// - A node never creates a replica that it had before (Rule I3).
// - A failed write to the log ends the process, but a full disk does not (Rule L6).
// - The log of a tablet decides its members and key range. The directory copies them (Rule C5).
// - Single requests and batches pass the same list of checks (Rule Q8).
// - The event loop never waits for a disk (Rule S9).
//
// ## Where to read first
//
// - `Node/Node.swift`: the parts of a node.
// - `Node/Node+Turn.swift`: the phases of a turn, and the reason for their order.
// - `Requests/RequestChecks.swift`: the checks of a request.
// - `Node/TabletVisits.swift`: the visit of a replica, and the way of its output.
// - `Cluster/DirectoryFollower.swift`: the way in which each node learns about the cluster.
