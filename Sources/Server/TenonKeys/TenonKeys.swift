// # TenonKeys
//
// ## Purpose
//
// This module has the keys and ciphers for encryption at rest. Nodes, backups and commands use the
// module, but the client library does not.
//
//     MasterKeyFile, MasterKeyCommand ─▶ MasterKeys ─▶ data keys ─▶ OpenSSLKeyring
//
// ## Inputs
//
// - A file of master keys, or a command that wraps and unwraps data keys.
//
// ## Outputs
//
// - Wrapped and unwrapped data keys, and the keyrings that encrypt files with them.
//
// ## Invariants
//
// - Keys reach a command through its standard input, never as arguments.
// - A command that exceeds its time is killed.
//
// ## Where to read first
//
// - `MasterKeys.swift`: the setting `--master-key`, and its sources.
// - `OpenSSLKeyring.swift`: the ciphers.
// - `RecoveryKey.swift`: the key that opens all backups.
