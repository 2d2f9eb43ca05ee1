// # TenonDirectory
//
// ## Purpose
//
// TenonDirectory is the control plane of a cluster. The *directory* is tablet 1, which stores the
// records of all nodes, keyspaces and tablets. This module decides how these records change, and
// which messages then bring the cluster to the recorded state.
// The node that leads tablet 1 carries out the decisions. The module has no I/O and no clock.
//
//     tablet 1 ─▶ DirectoryState ─┬─▶ change(for: order) ──▶ DirectoryChange ─▶ tablet 1
//                                 │
//     reports of leaders ─────────┴─▶ DirectoryController ─┬─▶ DirectoryChange ─▶ tablet 1
//                                       nextSteps(…)       └─▶ messages to nodes
//
// ## Inputs
//
// - The records of tablet 1, which the node reads once, and then their changes.
// - `DirectoryOrder`: a command of an operator, for example `tenon node remove`.
// - Reports: members, key range and leader of each tablet, removed replicas, and localities.
// - Split requests of leaders whose tablets are too large.
// - The current time, and the nodes that answer.
//
// ## Outputs
//
// - `DirectoryChange`: new records, as a single transaction on tablet 1.
// - `DirectoryController.Step`: a change, or a message that a node or a tablet's leader must get.
// - `HomeView` and `SiteView`: preferred cities and sites. Every node derives these values from its
//   copy of the directory.
//
// ## Invariants
//
// - A change applies only if none of its records has changed since the state was read.
// - The numbers of nodes, keyspaces, tablets and replicas are never used twice (Rule I3).
// - A tablet's log decides its members and key range. The directory copies the reports of the
//   tablet's leader (Rule C5).
// - While a tablet is being split, no new change of its members is planned.
// - The controller has no durable state. A new leader of tablet 1 continues from the records, and
//   each step is repeated until its effect is visible.
//
// ## Where to read first
//
// - `DirectoryState.swift`: the content of tablet 1.
// - `DirectoryController.swift`: the inputs and the state of the control plane.
// - `DirectoryController+Steps.swift`: a round of the control plane, from changes to messages.
// - `DirectoryState+Orders.swift`: the orders of operators.
// - `Sources/Engine/TenonPlacement/Planner.swift`: the choice of voters for each tablet.
