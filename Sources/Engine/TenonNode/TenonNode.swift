// # TenonNode
//
// ## Purpose
//
// A node hosts the replicas of many tablets, which share one write-ahead log.
// This module connects Raft, the log, the stores and the state machines, and talks to other nodes.
// It has no thread, socket or clock. The server runs a single node, and the simulator runs many.
//
// A write takes this path. The right column names the component that owns the state of each step:
//
//     a client's frame                                         state
//        │ Node.received
//        ▼
//     Tablet.gather: the write joins the next log entry        Tablet.pending
//        │ at the end of the turn: Node.turn
//        ▼
//     Tablet.beginTurn: Raft.propose, takeReady                Tablet.raft, .proposals
//        ├──▶ messages to the followers                        Node.peers
//        └──▶ records for the log, of all tablets together     Node.log
//        │ Node.logFinished, and the followers' answers
//        ▼
//     Tablet.applyCommitted: StateMachine.apply                Tablet.applying, .machine, .store
//        │
//        ▼
//     the answer to the client                                 Node.clients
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
// - A node votes only after its cluster has formed, and refuses copied or old data folders
//   (Rules I1, I2).
// - A node never creates a replica that it had before (Rule I3).
// - A store never contains entries that the node's own log could lose (Rule L5).
// - A failed write to the log ends the process, but a full disk does not (Rule L6).
// - The log of a tablet decides its members and key range. The directory copies them (Rule C5).
// - The times in versions come from the agreed clock, the median of all nodes' clocks (Rule S2).
// - The event loop never waits for a disk (Rule S9).
// - The next turn visits every tablet that has work. `TabletTable` checks this in debug builds.
//
// ## Where to read first
//
// - `Node/Node.swift`: the components of a node.
// - `Node/Node+Turn.swift`: the work of a turn, in order.
// - `Tablet/Tablet.swift`: the components of a replica.
// - `Tablet/Tablet+Ready.swift`: the path from Raft to the log, the followers and the store.
// - `Effects.swift`: the work that the node leaves to the server.
// - `Directory/Node+Directory.swift`: the way in which each node learns about the cluster.
