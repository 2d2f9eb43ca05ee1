// ## Purpose
//
// The decisions of a client: the node for each request, the retries until the deadline, and the
// sessions that make a repeated write run only once (Rule S3). The module belongs to the engine,
// so that it runs over real sockets and under virtual time.
//
// ## Inputs
//
// - Calls and cancellations.
// - The opening, the bytes and the end of each connection.
// - The monotonic time, and a seed.
//
// ## Outputs
//
// - Connections to open or close, bytes to send, and the time of the next wake.
// - One end for each call: an answer, or an error that states whether a write may have run.
//
// ## Invariants
//
// - ``Dispatch`` has no socket, clock, lock or task. Events and the time come from outside, so
//   tests run the client step by step.
// - Each call ends exactly once.
// - If an attempt of a write may have run, all later attempts have the same session (Rule S3).
// - The low-water mark never passes a write that is still open (Rule S3).
// - If an attempt of a write may have run, no later refusal changes the outcome to `notApplied`.
// - The client refuses nodes of another cluster or of a lower epoch (Rule C10).
// - The client asks all its endpoints for their epochs before its first request (Rule C14).
//
// ## Where to read first
//
// - `Dispatch/Dispatch.swift`: the state of the client, and its events.
// - `Dispatch/Dispatch+Routing.swift`: the choice of a node for each request.
// - `Calls/Attempts.swift`: the retries, and the outcome of a failed write.
// - `Reading/ScanStep.swift`: the pages of a scan over tablets.
// - `Transactions/TransactionAttempt.swift` and `Watch/WatchProgress.swift`: calls over tablets.
