// # TenonWaiting
//
// ## Purpose
//
// This module has the requests that wait for their answers, as both the gate and the replicas see
// them. It knows no connection and no tablet.
//
//     TenonRequestGate ── RequestWaiter ──▶ TenonReplica
//     TenonRequestGate ◀───── Replies ───── TenonReplica
//
// ## Invariants
//
// - The memory of a read counts for its client from its first block until its answer (Rule Q7).
// - A worker may read accounts and the meter, but only the event loop changes them.
//
// ## Where to read first
//
// - `RequestWaiter.swift`: a request that waits.
// - `ClientAccount.swift`: the memory that the requests of one client take.
// - `Replies.swift`: the answers that a replica returns.
