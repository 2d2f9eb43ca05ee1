// # TenonDataDirectory
//
// ## Purpose
//
// This module reads and writes the files that a data directory has beside its log and its stores:
// the node's identity, its keys, and its copies of the directory and of the access rules.
// It also migrates the files of earlier releases.
//
// Its calls block, so a running node makes them only in background jobs.
//
// ## Invariants
//
// - A file is replaced as a whole, so a crash leaves its old content or its new content.
// - A key is durable before any file uses it (Rule K1).
//
// ## Where to read first
//
// - `DataDirectory.swift`: the data directory and its identity.
// - `FolderKeys.swift`: the keys, under the master key.
