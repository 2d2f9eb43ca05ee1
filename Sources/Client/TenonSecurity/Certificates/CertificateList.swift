import COpenSSL
package import TenonCore

/// Lists of certificates: a chain, which begins with the holder's certificate, or trusted
/// authorities.
extension [Certificate] {
    /// Reads one or more certificates in PEM. A text that ends within a certificate is an error.
    package init(pem: Bytes) throws(SecurityError) {
        self = []
        let buffer = try OpenSSLObject.buffer(pem.array)
        ERR_clear_error()
        while let next = unsafe buffer.with({
            unsafe PEM_read_bio_X509($0, nil, { _, _, _, _ in -1 }, nil)
        }) {
            append(try Certificate(unsafe OpenSSLObject(next, free: X509_free)))
        }
        let isAtEnd = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE
        try require(isAtEnd && !isEmpty, else: "it is no complete list of certificates in PEM")
        ERR_clear_error()
        try PEMBundle.require(all: "CERTIFICATE", in: pem.array, found: count)
    }

    package func pem() throws(SecurityError) -> Bytes {
        var text: [UInt8] = []
        for certificate in self {
            text += try unsafe certificate.object.written(by: PEM_write_bio_X509)
        }
        return Bytes(text)
    }

    /// Whether the list contains this very certificate.
    package func has(_ certificate: Certificate) -> Bool {
        contains { $0.bytes == certificate.bytes }
    }

    /// Whether this chain leads to one of `authorities`. Dates are not checked.
    ///
    /// - Parameter asNode: whether the chain must allow both uses that a node needs: TLS server and
    ///   TLS client.
    package func isIssued(by authorities: [Certificate], asNode: Bool = false) throws(SecurityError)
        -> Bool
    {
        guard try verify(by: authorities, purpose: X509_PURPOSE_SSL_CLIENT) else { return false }
        return asNode ? try verify(by: authorities, purpose: X509_PURPOSE_SSL_SERVER) : true
    }

    /// Returns the authority that expires first on the way from this chain to `authorities`.
    ///
    /// Like OpenSSL, the search prefers trusted issuers, and ends at the first one. A client need
    /// not trust its own issuer; then the trusted authority that lasts longest counts.
    func firstAuthorityToExpire(trusting authorities: [Certificate]) -> Certificate? {
        var (path, unused) = (Array(prefix(1)), Array(dropFirst()))
        while authorities.issuer(of: path.last) == nil, let next = unused.issuer(of: path.last) {
            path.append(next)
            unused.removeAll { $0.bytes == next.bytes }
        }
        if let anchor = authorities.issuer(of: path.last) ?? authorities.lastToExpire {
            path.append(anchor)
        }
        return path.dropFirst().min { $0.expiresAt < $1.expiresAt }
    }

    private var lastToExpire: Certificate? { self.max { $0.expiresAt < $1.expiresAt } }

    private func issuer(of certificate: Certificate?) -> Certificate? {
        guard let certificate else { return nil }
        defer { ERR_clear_error() }
        return filter { unsafe $0.object.with(certificate.object, X509_check_issued) == X509_V_OK }
            .lastToExpire
    }

    private func verify(by authorities: [Certificate], purpose: Int32) throws(SecurityError) -> Bool
    {
        guard let first else { return false }
        let store = try authorities.store()
        let others = try unsafe OpenSSLObject(OPENSSL_sk_new_null(), free: OPENSSL_sk_free)
        for other in dropFirst() {
            try require(
                unsafe others.with(other.object) {
                    unsafe OPENSSL_sk_push($0, UnsafeRawPointer($1))
                } > 0)
        }
        let context = try unsafe OpenSSLObject(X509_STORE_CTX_new(), free: X509_STORE_CTX_free)
        // The list `others` does not own its certificates.
        defer { withExtendedLifetime(self) { ERR_clear_error() } }
        return unsafe context.with(store) { context, store in
            unsafe first.object.with(others) { first, others in
                guard unsafe X509_STORE_CTX_init(context, store, first, others) == 1 else {
                    return false
                }
                unsafe X509_STORE_CTX_set_flags(context, UInt(X509_V_FLAG_NO_CHECK_TIME))
                return unsafe X509_STORE_CTX_set_purpose(context, purpose) == 1
                    && X509_verify_cert(context) == 1
            }
        }
    }

    /// Returns a store that trusts only these certificates. They need not be roots, so a bank can
    /// trust one intermediate authority of its PKI.
    func store() throws(SecurityError) -> OpenSSLObject {
        let store = try unsafe OpenSSLObject(X509_STORE_new(), free: X509_STORE_free)
        try require(
            unsafe store.with { unsafe X509_STORE_set_flags($0, UInt(X509_V_FLAG_PARTIAL_CHAIN)) }
                == 1)
        for authority in self {
            try require(unsafe store.with(authority.object, X509_STORE_add_cert) == 1)
        }
        return store
    }
}
