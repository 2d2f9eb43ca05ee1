// # TenonControl
//
// ## Purpose
//
// This module follows the cluster: its directory, its access rules, its keys, its time and the
// health of its nodes. On the node that leads tablet 1, it also carries out the orders of operators
// and the steps of TenonDirectory's controller.
//
// ## Invariants
//
// - An order takes effect only as an entry of tablet 1, after all earlier changes are read.
// - No leadership goes to a less fit node on request (Rule R8).
//
// ## Where to read first
//
// - `Control.swift`: the components, each after those that it uses.
// - `Directory/DirectoryFollower.swift`: the way in which each node learns about the cluster.
// - `Directory/ControlPlane.swift`: the work of the directory's leader.
