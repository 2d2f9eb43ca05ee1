// # TenonAuthority
//
// ## Purpose
//
// This module is the certificate authority (CA) of a cluster. It runs on the machine of the person
// with the role `security`, never in a node: a node with the CA key could make itself an
// administrator.
//
//     Authority: the CA's folder ──▶ folders for nodes and clients, join tokens
//          │
//     CertificateOffice ── requests ──▶ nodes: new key, new certificate, new authorities
//          └────────────── orders ────▶ directory: invitations, revocations
//
// ## Inputs
//
// - The CA's folder, and a client with the role `security`.
//
// ## Outputs
//
// - Certificates, and changes of the running cluster.
//
// ## Invariants
//
// - After a renewal, the private key of a node has never left its machine.
// - Every node trusts a new CA before any node or client uses it.
// - Each step can be repeated, so an interrupted command continues when it runs again.
//
// ## Where to read first
//
// - `Authority.swift`: the files of the folder.
// - `CertificateOffice.swift`: renewal, revocation and the rotation of the CA.
