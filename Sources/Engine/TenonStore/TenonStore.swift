// # TenonStore: the store of a tablet
//
// ## Purpose
//
// TenonStore keeps the keys and values of a tablet on one node, as a log-structured merge tree.
// Every value has a version, so that a read can see the data as of an earlier version.
// The module has no write-ahead log: after a crash, the node replays the tablet's Raft log.
//
//     put, delete                 flush                      compaction
//     ───────────▶ memtable ───────────────▶ level 0 ───────────────────▶ levels 1 to 6
//                     │                         │                              │
//     get, scan ◀─────┴─────────────────────────┴──────────────────────────────┘
//
// ## Inputs
//
// - Writes of the state machine (TenonKV), with versions that never decrease.
// - A `FlushRecord` for each flush: the last log index, and the state that belongs to the data.
// - The history floor, below which no read arrives.
// - Threads: the node runs each `StoreJob` slice by slice, and each `BlockRead`.
//
// ## Outputs
//
// - Values and pages of scans, or the list of blocks that a read still needs (`StoreRead`).
// - Table files and the file `MANIFEST`, in a folder for each tablet.
// - Checkpoints: for a snapshot to another replica, or for the new tablet of a split.
// - Signals to the node: the store needs a flush, or writes must wait (`wantsFlush`, `mayWrite`).
//
// ## Invariants
//
// - The event loop never waits for a disk. Jobs and block reads run on other threads (Rule S9).
// - A flush makes its data and its `FlushRecord` durable in one atomic step (Rule L5).
// - Only files that the manifest names belong to the store. The next open removes other tables.
// - A failed write of the manifest ends the process. A full disk does not (Rule L6).
// - Data is returned only after its checksum was verified. Damage leads to a rebuild (Rule L7).
// - With a current key, all new tables and manifests are encrypted and authenticated (Rule L8).
// - Merges drop only data that no read at or above the history floor can see (Rule S4).
// - For each key, newer data is never in a deeper level than older data.
//
// ## Where to read first
//
// - `Store/Store.swift`: the type that the node uses, and the files in its folder.
// - `StoreRead.swift`: how a read asks for missing blocks and is repeated.
// - `StoreJob.swift`: how the node runs flushes, compactions and checkpoints.
// - `Jobs/MergeJob.swift`: the steps of a flush or compaction, and the effect of a crash.
// - `Store/Manifest.swift` and `Table/TableFormat.swift`: the formats on disk.
