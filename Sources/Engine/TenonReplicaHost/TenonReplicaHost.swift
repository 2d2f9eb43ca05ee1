// # TenonReplicaHost
//
// ## Purpose
//
// This module keeps the replicas of a node in their groups. It creates and removes replicas,
// changes members, sends snapshots, carries out splits and merges, and lets idle groups rest.
// It follows orders, and decides nothing about the cluster: TenonControl does that.
//
// ## Invariants
//
// - A node never creates a replica that it had before (Rule I3).
// - The log of a tablet decides its members and key range. The directory copies them (Rule C5).
// - No message removes a current voter (Rule C4).
//
// ## Where to read first
//
// - `ReplicaHost.swift`: the components, each after those that it uses.
// - `Replicas/TabletOutputs.swift`: the way of a replica's output.
// - `Replicas/ReplicaLifeCycle.swift`: the creation and the removal of a replica.
