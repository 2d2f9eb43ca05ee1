// # TenonSecurity
//
// ## Purpose
//
// This module proves identities and protects connections. It uses OpenSSL (Docs/Design/Access.md).
// The engine sees only the result: a `Credential`. TenonAuthority issues certificates, and
// TenonKeys encrypts files.
//
//     CertificateFolder ─▶ Credentials ─▶ TLSSession ─▶ TLSPeer ─▶ Credential
//     ca.pem, *.pem, *.key                    ▲
//                                 socket ⇄ TLSHandler ⇄ frames
//
// ## Inputs
//
// - Certificates and keys in PEM, from a folder or from a join token.
// - Bytes of a connection, and the time by which certificates are checked.
//
// ## Outputs
//
// - Decrypted bytes, and the name of the other end.
// - New keys, signatures and digests.
// - A `SecurityError` that tells the operator the remedy.
//
// ## Invariants
//
// - A connection uses TLS 1.3, and both ends present a certificate of the same domain. Only
//   the HTTP address also completes a handshake with a client that has no certificate.
// - Only the authorities of `ca.pem` are trusted, never those of the system.
// - No session is resumed, so every connection proves its certificate anew.
// - No byte is sent or delivered before the other end's name is checked.
// - No error contains a private key, and files with keys are readable only by their owner.
//
// ## Where to read first
//
// - `TLS/TLSSession.swift`: a handshake, and the checks after it.
// - `Certificates/Certificate.swift`: the fields of a certificate that Tenon uses.
// - `Certificates/CertificateFolder.swift`: the files, and their replacement.

/// A problem with a certificate, a key or a TLS connection, with its remedy.
package struct SecurityError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
