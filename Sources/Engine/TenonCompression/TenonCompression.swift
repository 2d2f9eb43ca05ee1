// ## Purpose
//
// TenonCompression compresses the blocks of logs, tables and backups. No other module calls liblz4,
// so the client library builds without it.
//
// ## Invariants
//
// - A damaged block never causes access outside its buffers.
//
// ## Where to read first
//
// - `LZ4.swift`: both directions.
