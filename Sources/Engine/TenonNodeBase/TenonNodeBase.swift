// # TenonNodeBase
//
// ## Purpose
//
// This module has what all parts of a node share: the configuration, the files of the data folder,
// the messages between nodes, the node's time and its copy of the directory.
// The parts leave their work in a `NodeLoop`, and the node returns that work after each turn.
//
// ## Invariants
//
// - Records reach the log in the order in which they were appended, except for those that free
//   space in a full log (Rules L4, L6).
// - The times in versions come from the agreed clock, the median of all nodes' clocks (Rule S2).
// - The copy of the directory is only replaced by a newer copy.
//
// ## Where to read first
//
// - `Loop/NodeLoop.swift`: the shared state.
// - `Loop/Effects.swift`: the work that the node leaves to the server.
// - `Messages/NodeMessage.swift`: all that nodes say to each other.
// - `Folder/NodeFolder.swift`: the data folder and its identity.
