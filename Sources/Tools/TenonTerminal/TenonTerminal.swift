// # TenonTerminal: what all commands share
//
// ## Purpose
//
// Standard input and output, exit codes, and the options that name a cluster, a time or a size.
//
// ## Invariants
//
// - Results go to standard output. Errors and progress go to standard error.
// - No control character of a user's text reaches a terminal. A pipe gets results unchanged.
// - If the outcome of a write is unknown, the exit code is 3.
//
// ## Where to read first
//
// - `ConnectionOptions.swift`: the client that most commands use, and its endpoints.
// - `Output.swift`: the flag `--json`, and how a command prints its result.
// - `Exit.swift`: the exit codes, and the advice after an error.
