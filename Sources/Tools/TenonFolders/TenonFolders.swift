// # TenonFolders
//
// ## Purpose
//
// This module works on the data folders of nodes, for `tenon recover` and `tenon purge`.
//
// ## Invariants
//
// - A recovery saves its plan in all surviving folders before it changes the first one.
// - A search changes no file, and names each file that it cannot decrypt.
//
// ## Where to read first
//
// - `LocalCluster+Recovery.swift`: the recovery of a cluster on this machine.
// - `RecoveryFile.swift` and `RecoveryText.swift`: the files of a recovery, and its plan as text.
// - `CanarySearch.swift`: the search for a text in logs, tables and backups.
