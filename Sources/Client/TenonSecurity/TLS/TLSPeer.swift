package import TenonCore
import TenonText
package import TenonWire

/// The other end of a TLS connection, after its chain, its dates and its domain were checked.
package struct TLSPeer: Sendable {
    package var credential: Credential
    /// The first end date in the chain.
    package let expiresAt: WallTime
    /// The name of the authority that has issued the certificate.
    package let issuer: String
    /// The certificate and its intermediate authorities.
    package let chain: [Certificate]
    /// The trusted certificate at which the chain ended, in DER.
    private let anchor: Bytes

    /// - Parameter chain: a verified chain, which ends with a trusted certificate.
    init(chain: [Certificate], domain: String) throws(SecurityError) {
        guard let first = chain.first, let last = chain.last, let holder = first.holder else {
            throw .nameless
        }
        guard first.domain == domain else {
            throw SecurityError(
                "\(holder) belongs to another cluster, with the domain "
                    + "\(first.domain ?? ""), not \(domain)"
            )
        }
        // The serial number 0 has no bytes, but only a connection without TLS has no serial number.
        credential = Credential(
            holder, serial: first.serial.bytes.isEmpty ? "00" : "\(first.serial)",
            issuedAt: first.issuedAt)
        expiresAt = chain.map(\.expiresAt).min() ?? first.expiresAt
        issuer = first.issuer
        anchor = last.bytes
        self.chain = [first] + chain.dropFirst().dropLast()
    }

    /// Returns the reason why the certificate is no longer accepted; nil if it still is. Dates are
    /// not checked.
    package func problem(trusting authorities: [Certificate], _ revocations: [Revocation])
        -> String?
    {
        if let revocation = revocations.first(where: { $0.covers(credential) }) {
            return
                "certificate \(credential.serial) was revoked on "
                + "\(revocation.issuedThrough.secondsText)"
        }
        return authorities.contains { $0.bytes == anchor } ? nil : "\(SecurityError.otherAuthority)"
    }

    /// Returns the reason why the other end may not act as `node`; nil if it is that node.
    package func problem(actingAs node: NodeID) -> String? {
        credential.holder == .node(node) ? nil : "\(credential.holder) may not act as node \(node)"
    }
}
