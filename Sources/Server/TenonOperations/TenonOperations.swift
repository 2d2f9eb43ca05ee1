// # TenonOperations
//
// ## Purpose
//
// This module turns the figures of nodes into answers for operators: status, survival, metrics,
// events and the overview of the console. Commands and HTTP use the same types, so they cannot
// disagree.
//
//     node's event loop ─ NodeReading ─▶ NodeObserver ─┬─▶ MetricsPage: text for Prometheus
//                       ─ notices ─────▶   │           ├─▶ Journal: events, slow operations, history
//                                          ▼           └─▶ NodeReport, for the other nodes
//     other nodes ─ NodeReport ─▶ ClusterSurveyor ─▶ ClusterSurvey ─▶ overview, what-if, status
//
// ## Inputs
//
// - Readings and notices of the own node, and the reports of other nodes.
// - The directory, with the places of all voters.
//
// ## Outputs
//
// - Text for people and for Prometheus, and JSON for scripts and for the console.
//
// ## Invariants
//
// - No work of this module runs on the node's event loop, except for adding to the journal.
// - No output contains a value. Only the borders of tablets and homes are keys, and the overview
//   shows them only to principals that may read them.
// - A node asks the other nodes at most once per second, however many pages are open.
// - Nodes that do not answer count as lost.
//
// ## Where to read first
//
// - `Observation/NodeObserver.swift`: the state that a node keeps for its observers.
// - `Metrics/MetricsPage.swift`: all metrics with their meanings.
// - `Findings/Finding.swift`: the problems that the status, the console and the alerts share.
// - `Status/PairState.swift`: the role of a cluster with a standby, and the problems of the pair.
// - `Survival/TopologyCheck.swift`: the losses that each keyspace survives.
// - `Verification/TabletVerification.swift`: the comparison of a tablet's replicas with a scan.
// - `Overview/ClusterSurvey.swift`: the state of the whole cluster, as one node sees it.
