// # TenonLog
//
// ## Purpose
//
// TenonLog is the write-ahead log of a node. All tablets of the node share the log, so a single
// `fdatasync` makes the entries of many tablets durable. Each group of records that is written
// together is a *batch*.
//
//     records ─▶ Log.append ─▶ LogWriter (makes the batch) ─▶ active segment ─▶ fdatasync
//                    └──────▶ RecordIndex (which batch contains each live record)
//
// Batches are stored in *segments*, which are files of a fixed size. A record is *live* while
// recovery still needs the record. If free segments run short, the log copies the live records of
// the oldest segment forward, and then reuses the file:
//
//      oldest segment            next segment              active segment            free file
//     | header | batch | … |    | header | batch | … |    | header | batch | ─▶     | zeros |
//                  └─────────── live records ──────────────────────────▶┘
//
// ## Inputs
//
// - `LogRecord`: entries, hard states, trims, resets and removals of replicas, and metadata.
// - `LogConfiguration`: the sizes of segments and batches.
// - Segment files, through the `FileSystem` protocol of TenonCore.
//
// ## Outputs
//
// - Durable records: `Log.append` returns after the sync.
// - `LogRecovery`: the content of the log after a start, with a verdict for each replica.
// - `LogStatus`: the free space, and the tablets that must trim their logs.
//
// ## Invariants
//
// - The log writes a batch only after the previous batch is synced. Each batch header lists the
//   records of the previous batch (Rule L1).
// - Recovery cuts a bad batch only if no valid batch follows (Rule L2).
// - Copied entries never truncate newer entries (Rule L2).
// - Everything that `Log.open` returns is durable (Rule L3).
// - After a disk error, every call fails. A full log has written no record of the refused append,
//   and stays usable (Rule L6).
// - The log reuses a segment file only if the file has no live records.
// - A segment file has content under one key only, and each use has a new salt (Rule L8).
//
// ## Where to read first
//
// - `LogRecord.swift`: the records, and the result of recovery.
// - `Log/Log+Append.swift`: the way of an append to the disk.
// - `Format/BatchHeader.swift`: the layout of a batch.
// - `Index/RecordIndex.swift`: how the log knows which records are live.
// - `Log/Log+Forwarding.swift`: how the log frees its oldest segment.
// - `Recovery/LogReplay.swift`: how recovery tells damage from torn writes.
