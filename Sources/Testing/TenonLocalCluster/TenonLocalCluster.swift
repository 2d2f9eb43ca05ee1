// # TenonLocalCluster
//
// ## Purpose
//
// This module runs a Tenon cluster on one machine, with a real `tenon serve` process for each node.
// Tests, drills and the command `tenon cluster` use the module to start, stop, kill, pause, add and
// remove nodes. The module compiles no server.
//
//     LocalCluster ──┬──▶ ClusterLayout ─────▶ DIR/cluster.json: settings and nodes
//                    ├──▶ ProcessLauncher ───▶ process `tenon serve` ──▶ DIR/nK/data, DIR/nK/log
//                    ├──▶ ProcessIdentity ───▶ DIR/nK/pid, and signals to the process
//                    └──▶ ClusterProbe ──────▶ requests to the nodes over the loopback address
//
// ## Inputs
//
// - A folder, and the wanted nodes, ports, tablets and options of `tenon serve`.
// - A topology file, if the nodes simulate cities, datacenters and round trips.
// - The program `tenon`, which the nodes run.
//
// ## Outputs
//
// - Running nodes, and their addresses for clients.
// - The status of each node, and the leader of each tablet.
// - A `ClusterError` for the operator, if a step fails.
//
// ## Invariants
//
// - The folder and `/proc` describe the whole cluster, so any process can control it.
// - A node is saved in `cluster.json` before its process starts. So a command can always find and
//   stop the node.
// - A signal never reaches a foreign process, because the pid file also contains the start time of
//   the node's process.
// - Each start of a node uses the saved settings. A later request can change only the program and
//   the options of `tenon serve`.
// - Nodes run in sessions of their own, and survive the command that started them. `withCluster`
//   and `withOwned` stop the nodes at the end, also after an error or a signal.
//
// ## Where to read first
//
// - `LocalCluster.swift`: an example, and the files of a cluster.
// - `LocalCluster+Start.swift`: the way from a request to a cluster that serves.
// - `LocalCluster+Tests.swift`: the public calls for tests.
// - `LocalCluster+Faults.swift`: the signals that stop, kill and pause nodes.
// - `ClusterLayout.swift`: the saved description, and the arguments of each node.
