// # TenonPeerWire
//
// ## Purpose
//
// This module has the messages between nodes, and their encoding. It has no sockets and no links.
// TenonPeers sends and receives the messages.
//
// ## Invariants
//
// - A decoder checks each length against its bound before it allocates memory.
//
// ## Where to read first
//
// - `NodeMessage.swift`: all that nodes say to each other.
// - `ClusterMessage.swift`: the messages of the control plane.
