// # TenonBackup
//
// ## Purpose
//
// This module copies a cluster to a folder or to an S3 store, and restores any second from there.
// With the backup's history, it also undoes single commits in place.
//
//     cluster ─▶ BackupAgent ─▶ Round ─▶ PartWriter ─▶ files, then a manifest ─┐
//                                                                              │ BackupTarget
//     cluster ◀─ Restore ◀─ StateReader ◀─ RestorePlan ◀─ Catalog ◀─ manifests ┘
//
// A backup is a series of *rounds*. Each round has *parts*, and each part covers a range of keys.
// A part contains either the values at a version, or all changes between two versions:
//
//     keys   a ───── m ───── z      V: values   C: changes
//     T1     VVVVVVVV               the first full backup begins
//     T2     CCCCCCCCVVVVVVVV       from T2 on, every version can be restored
//     T3     CCCCCCCCCCCCCCCC
//
// ## Inputs
//
// - Pages of replicas, the directory, the access rules, the audit log and the keys.
// - The files of a target, which may be damaged, missing or foreign.
//
// ## Outputs
//
// - Files and manifests in the target, and the agent's record in the directory.
// - Writes and orders to the cluster that receives a restore.
//
// ## Invariants
//
// - A manifest is written after its files. So the agent can die at any step.
// - A second replica confirms the values of each part by their digest (Rule B1).
// - A damaged file makes the agent copy all values that may depend on it (Rule B5).
// - Restored values have higher versions than the last round (Rule B6).
// - A restore checks all needed files before its first write, and reads all data back at the end.
// - A restore never replaces a value that differs from the backup.
// - An undo changes no key that was written again since the mistake (Rule B7).
// - A backup is encrypted as a whole, or not at all (Rule B2).
// - With a recovery key, each key is wrapped before a round uses it (Rule B3).
// - Memory does not grow with the size of the data.
//
// ## Where to read first
//
// - `Format/Manifest.swift`: the content of a round.
// - `Catalog/Coverage.swift`: the versions that the parts cover, for each range of keys.
// - `Agent/Round.swift`: the choice of the next parts, which several `Lanes` copy at one `Pace`.
// - `Restore/StateReader.swift`: the merge of parts into the values at a version.
// - `Undo/Undo.swift`: the course of an undo.
