// # TenonPeers
//
// ## Purpose
//
// This module connects a node with the other nodes of its cluster.
// It forms the cluster, checks the identity of each peer, and keeps links, heartbeats and relays.
// It knows no replica: accepted messages go to a `PeerListener`.
//
// ## Invariants
//
// - A node votes only after its cluster has formed (Rule I1).
// - A node with older data votes only after all members have run a new program (Rule U3).
// - No message of a copied or old data directory reaches the listener (Rule I2).
// - The bytes that wait for a link are bounded, and heartbeats pass them (Rule Q5).
//
// ## Where to read first
//
// - `Peers.swift`: the interface.
// - `Identity/Peers+Handshake.swift`: the check of a peer.
// - `Links/PeerLinks.swift`: the way of a message to its frame.
