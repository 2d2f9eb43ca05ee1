import COpenSSL

/// The authorities by which a client checks a web server, such as etcd.
package struct WebTrust: Sendable {
    let context: OpenSSLObject

    /// Trusts the certificates in a PEM file; for nil, the authorities of the system.
    package init(file: String?) throws(SecurityError) {
        context = try unsafe OpenSSLObject(SSL_CTX_new(TLS_client_method()), free: SSL_CTX_free)
        try require(
            unsafe context.with { unsafe copenssl_trust_web($0, file ?? "") } == 1,
            else: "\(file ?? "the system") has no certificates of authorities")
    }

    /// Also asks for HTTP/2, and shows the client certificate in the PEM files of `identity`.
    package init(forHTTP2 file: String?, identity: (certificate: String, key: String)?)
        throws(SecurityError)
    {
        try self.init(file: file)
        let names: [UInt8] = [2] + "h2".utf8
        try require(unsafe context.with { unsafe SSL_CTX_set_alpn_protos($0, names, 3) } == 0)
        guard let (certificate, key) = identity else { return }
        try require(
            unsafe context.with { unsafe SSL_CTX_use_certificate_chain_file($0, certificate) } == 1,
            else: "\(certificate) has no certificate in PEM form")
        try require(
            unsafe context.with { unsafe SSL_CTX_use_PrivateKey_file($0, key, SSL_FILETYPE_PEM) }
                == 1, else: "\(key) is not the key of \(certificate)")
    }
}
