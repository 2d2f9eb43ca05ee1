// # TenonAudit
//
// ## Purpose
//
// This module writes, reads and verifies the audit log: one chain of signed records for the whole
// cluster, in the keyspace `audit`.
//
//     record 7 (node 1)        record 8 (node 3)        record 9 (node 1)
//     digest of record 6  ◀──  digest of record 7  ◀──  digest of record 8  ◀── head
//     events, signature        events, signature        events, signature
//
// ## Inputs
//
// - Events of a node, with the node's certificate and key.
// - Records from a cluster or from an export, and the trusted authorities.
//
// ## Outputs
//
// - Records in the keyspace `audit`, and exports with a signed last line.
// - An `AuditFlaw` that names the first bad record.
//
// ## Invariants
//
// - A record contains digests of keys, never keys or values.
// - Each batch of events becomes exactly one record, also after a lost answer.
// - Each record covers all earlier records of all nodes.
//
// ## Where to read first
//
// - `AuditRecord.swift`: the layout of a record.
// - `ChainVerifier.swift`: everything that `tenon audit verify` checks.
// - `ChainWriter.swift`: how nodes take turns at the end of the chain.

/// The reason why an audit log cannot be trusted.
package struct AuditFlaw: Error, Hashable, Sendable, CustomStringConvertible {
    /// The number of the first record that is bad or missing.
    package let number: UInt64
    package let problem: String

    package init(at number: UInt64, _ problem: String) {
        self.number = number
        self.problem = problem
    }

    package var description: String { "record \(number) \(problem)" }
}
