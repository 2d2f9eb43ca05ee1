// # TenonHTTP
//
// ## Purpose
//
// This module serves a node's second address: health, metrics, the console, and keys for programs
// in any language. It runs on threads of its own, so no request can delay a heartbeat.
//
//     socket ─▶ ProtocolSwitch ─▶ (TLS) ─▶ HTTPConnection ─ head ─▶ Resource, Gatekeeper
//                                               │ body
//                                               ▼
//                                             Site ─┬─▶ NodeObserver: metrics, status, overview
//                                                   ├─▶ Gateway ─▶ TenonClient ─▶ leaders
//                                                   └─▶ files of the console
//
// After an upgrade, a `FrameConnection` takes the place of `HTTPConnection`, and calls `Gateway`.
//
// ## Inputs
//
// - Requests in HTTP/1.1, with a client certificate or a service token.
// - The node's observations, and its copy of the access rules.
//
// ## Outputs
//
// - Answers. Each error has a JSON body that states whether a write may have happened.
// - The changes of keys, as server-sent events.
// - Logins and denials for the audit log.
//
// ## Invariants
//
// - Bytes without TLS are accepted only on a loopback address.
// - The body of a request is stored only after its principal is known.
// - The gateway has no rights of its own. The leader of a tablet checks the caller's token.
// - No request for data runs in an older epoch than the one that its client names.
// - Connections, waiting times and the memory of bodies and answers have bounds. Health checks do
//   not count towards the bound of running requests.
//
// ## Where to read first
//
// - `Site/Resource.swift`: all paths, with their methods and the right that each needs.
// - `Site/Gatekeeper.swift`: the checks of transport, origin and principal.
// - `Server/HTTPConnection.swift`: the life of a connection, with its deadlines.
// - `Gateway/Gateway.swift`: reads and writes. Watches and locks are beside it.
// - `Console/LocalConsole.swift`: the console on a person's own machine.
// - `Frames/FrameConnection.swift`: the shared connection of the libraries.
