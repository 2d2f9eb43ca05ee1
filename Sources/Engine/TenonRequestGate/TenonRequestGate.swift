// # TenonRequestGate
//
// ## Purpose
//
// This module keeps the connections of clients, and decides whether and when a request may run:
// by the memory of its connection, the access rules, the queues and the quotas.
// It also records requests for the audit log and the metrics. It knows no replica.
//
// ## Invariants
//
// - Each request that has begun gets one answer, which frees its memory and its place (Rule Q1).
// - A request carries the version of the rules that admitted it (Rule P1).
// - In a strict keyspace, no answer leaves before its event is in the audit log.
//
// ## Where to read first
//
// - `RequestGate.swift`: the interface.
// - `Access/AccessCheck.swift`: the rights of a request.
// - `Clients/ClientConnection.swift`: the frames for a client, and its held reads.
