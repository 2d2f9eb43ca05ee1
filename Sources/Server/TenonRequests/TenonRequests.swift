// # TenonRequests
//
// ## Purpose
//
// This module defines reads and writes as JSON. `tenon pipe` and the HTTP gateway both use it, so
// they accept the same requests and give the same answers.
//
//     JSON ─▶ JSONRequest ─ perform ─▶ Keyspace ─▶ result or error ─▶ AnswerJSON ─▶ JSON
//
// ## Inputs
//
// - A JSON object with an `op`, as `Docs/Reference/JSON.md` describes it.
//
// ## Outputs
//
// - Calls of the client library, and a JSON object for each result or error.
//
// ## Invariants
//
// - An unknown field, or a field of a wrong type, is an error. It never becomes a default.
// - Each error states whether a write may have happened.
//
// ## Where to read first
//
// - `JSONRequest.swift`: the operations and their fields.
// - `AnswerJSON.swift`: the answers.
// - `PipeCall.swift`, `JSONLock.swift` and `IdempotencyKey.swift`: locks, and writes that run once.
// - `TableRequest.swift` and `QueueRequest.swift`: tables and queues. The client has their rules.
// - `JSONWatch.swift` and `WatchFeed.swift`: a watch, and its messages.
