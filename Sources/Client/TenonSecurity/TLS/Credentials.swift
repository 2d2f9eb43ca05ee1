import COpenSSL
package import TenonCore
package import TenonWire

/// The certificate, the key and the trusted authorities of a node or a client, ready for TLS.
package struct Credentials: Sendable {
    /// The own certificate, followed by those of intermediate authorities. Never empty.
    package let chain: [Certificate]
    package let key: PrivateKey
    package let authorities: [Certificate]
    /// The root or intermediate authority of the certificate that expires first.
    package let firstAuthorityToExpire: Certificate?
    package let holder: Holder
    package let domain: String
    /// The settings of OpenSSL for both ends of a connection.
    let context: OpenSSLObject
    /// The digests of the files that a ``CertificateFolder`` has read; empty for other sources.
    var fileDigests: [Bytes?] = []

    package var certificate: Certificate { chain[0] }

    /// The end of the certificate, or the end of one of its authorities if that comes first.
    package var expiresAt: WallTime {
        min(certificate.expiresAt, firstAuthorityToExpire?.expiresAt ?? .never)
    }

    /// - Throws: ``SecurityError`` if the certificate has no name of Tenon, or another key.
    package init(chain: [Certificate], key: PrivateKey, authorities: [Certificate])
        throws(SecurityError)
    {
        guard let certificate = chain.first, let holder = certificate.holder,
            let domain = certificate.domain
        else { throw .nameless }
        guard try certificate.publicKey().belongs(to: key) else {
            throw SecurityError(
                "the certificate does not belong to the private key: copy both files again")
        }
        (self.chain, self.key, self.authorities, self.holder, self.domain) = (
            chain, key, authorities, holder, domain
        )
        firstAuthorityToExpire = chain.firstAuthorityToExpire(trusting: authorities)
        context = try unsafe OpenSSLObject(SSL_CTX_new(TLS_method()), free: SSL_CTX_free)
        try configure()
    }

    private func configure() throws(SecurityError) {
        try require(
            unsafe context.with {
                unsafe copenssl_restrict($0) == 1 && copenssl_use_protocol($0) == 1
            })
        unsafe context.with {
            unsafe SSL_CTX_set_verify($0, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nil)
        }
        unsafe context.with(try authorities.store(), SSL_CTX_set1_cert_store)
        try require(unsafe context.with(certificate.object, SSL_CTX_use_certificate) == 1)
        try require(unsafe context.with(key.object, SSL_CTX_use_PrivateKey) == 1)
        for other in chain.dropFirst() {
            try require(unsafe context.with(other.object, copenssl_add_to_chain) == 1)
        }
    }

    /// The certificate and the authorities, for `tenon cert show`.
    package var report: CertificateReport {
        CertificateReport(
            serial: "\(certificate.serial)", expiresAt: expiresAt, authority: certificate.issuer,
            hosts: certificate.hosts, trusted: authorities.map(\.subject))
    }

    /// Whether `other` has the same certificates and authorities.
    package func equals(_ other: Credentials) -> Bool {
        chain.map(\.bytes) == other.chain.map(\.bytes)
            && authorities.map(\.bytes) == other.authorities.map(\.bytes)
    }
}

extension SecurityError {
    static let nameless = SecurityError(
        "the certificate needs a single URI \(Certificate.namePrefix)DOMAIN/node/N or …/client/NAME"
    )

    /// The refusal of a certificate whose authority is not trusted.
    package static let otherAuthority = SecurityError(
        "the certificate is from another authority: see tenon cert show")
}
