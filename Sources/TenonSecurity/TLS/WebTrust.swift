import COpenSSL

/// The authorities by which a client checks a web server, such as an S3 store.
package struct WebTrust: Sendable {
    let context: OpenSSLObject

    /// Trusts the certificates in a PEM file; for nil, the authorities of the system.
    package init(file: String?) throws(SecurityError) {
        context = try unsafe OpenSSLObject(SSL_CTX_new(TLS_client_method()), free: SSL_CTX_free)
        try require(
            unsafe context.with { unsafe copenssl_trust_web($0, file ?? "") } == 1,
            else: "\(file ?? "the system") has no certificates of authorities")
    }
}
