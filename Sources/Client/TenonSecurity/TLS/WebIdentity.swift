import COpenSSL
import TenonCore

/// The certificate of a server of gRPC, and the authorities of its clients. Unlike
/// ``Credentials``, both can come from any PKI.
package struct WebIdentity: Sendable {
    /// The suites of TLS 1.2 that HTTP/2 allows: with forward secrecy and authenticated encryption.
    private static let olderSuites = "ECDHE+AESGCM:ECDHE+CHACHA20"

    package let certificate: Certificate
    package let authorities: [Certificate]
    let context: OpenSSLObject

    /// - Throws: ``SecurityError`` if the first certificate of `chain` has another key.
    package init(
        chain: [Certificate], key: PrivateKey, authorities: [Certificate], allowsTLS12: Bool
    ) throws(SecurityError) {
        guard let first = chain.first, try first.publicKey().belongs(to: key) else {
            throw SecurityError(
                "the certificate does not belong to the private key: copy both files again")
        }
        (certificate, self.authorities) = (first, authorities)
        context = try unsafe OpenSSLObject(SSL_CTX_new(TLS_method()), free: SSL_CTX_free)
        try require(
            unsafe context.with {
                unsafe copenssl_restrict($0) == 1 && copenssl_use_protocol($0) == 1
            })
        let store = try authorities.store()
        unsafe store.with { store in
            unsafe X509_STORE_set_verify_cb(store) { unsafe WebIdentity.judge($0, $1) }
        }
        unsafe context.with(store, SSL_CTX_set1_cert_store)
        try require(unsafe context.with(first.object, SSL_CTX_use_certificate) == 1)
        try require(unsafe context.with(key.object, SSL_CTX_use_PrivateKey) == 1)
        for other in chain.dropFirst() {
            try require(unsafe context.with(other.object, copenssl_add_to_chain) == 1)
        }
        guard allowsTLS12 else { return }
        try require(
            unsafe context.with {
                unsafe SSL_CTX_ctrl($0, SSL_CTRL_SET_MIN_PROTO_VERSION, Int(TLS1_2_VERSION), nil)
                    == 1 && SSL_CTX_set_cipher_list($0, Self.olderSuites) == 1
            })
    }

    /// Reviews a verdict of OpenSSL on a client's chain. As for Go, and so for etcd, only the
    /// extended key usage decides the purpose, and `anyExtendedKeyUsage` includes clients.
    private static func judge(_ isValid: Int32, _ check: OpaquePointer?) -> Int32 {
        guard isValid == 0, unsafe X509_STORE_CTX_get_error(check) == X509_V_ERR_INVALID_PURPOSE
        else { return isValid }
        // Without the extension, all bits are set.
        let uses = unsafe X509_get_extended_key_usage(X509_STORE_CTX_get_current_cert(check))
        guard uses & UInt32(XKU_SSL_CLIENT | XKU_ANYEKU) != 0 else { return 0 }
        unsafe X509_STORE_CTX_set_error(check, X509_V_OK)
        return 1
    }
}

/// The certificate revocation lists (CRL) in a file of the operator. As in etcd, their signatures
/// and dates are not checked.
package struct RevocationLists: Sendable {
    private var lists: [OpenSSLObject] = []

    /// Reads several lists in PEM, or one in DER.
    package init(_ file: PrivateFile) throws(SecurityError) {
        let bytes = try file.read().array
        let (pem, der) = (try OpenSSLObject.buffer(bytes), try OpenSSLObject.buffer(bytes))
        let problem = "\(file.path) has no complete list of revoked certificates"
        ERR_clear_error()
        while let next = unsafe pem.with({
            unsafe PEM_read_bio_X509_CRL($0, nil, { _, _, _, _ in -1 }, nil)
        }) {
            lists.append(try unsafe OpenSSLObject(next, free: X509_CRL_free))
        }
        try require(ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE, else: problem)
        ERR_clear_error()
        do {
            try PEMBundle.require(all: "X509 CRL", in: bytes, found: lists.count)
        } catch {
            throw SecurityError("\(file.path): \(error)")
        }
        guard lists.isEmpty else { return }
        let only = unsafe der.with { unsafe d2i_X509_CRL_bio($0, nil) }
        lists = [try unsafe OpenSSLObject(only, free: X509_CRL_free, else: problem)]
    }

    /// Whether a list of the certificate's authority names it.
    package func covers(_ certificate: Certificate) -> Bool {
        lists.contains { list in
            unsafe list.with(certificate.object) { unsafe X509_CRL_get0_by_cert($0, nil, $1) } == 1
        }
    }
}

extension Certificate {
    /// The URIs among the alternative names.
    package var uris: [String] {
        let names = unsafe object.with(Self.alternativeNames)
        return names.filter { $0.kind == GEN_URI }.compactMap { Bytes($0.bytes).text }
    }

    /// The last common name of the subject, which is the most specific one; nil if it has none.
    package var commonName: String? {
        unsafe object.with { certificate -> String? in
            let name = unsafe X509_get_subject_name(certificate)
            var place: Int32 = -1
            while case let next = unsafe X509_NAME_get_index_by_NID(name, NID_commonName, place),
                next >= 0
            {
                place = next
            }
            guard place >= 0 else { return nil }
            var text: UnsafeMutablePointer<UInt8>?
            let count = unsafe ASN1_STRING_to_UTF8(
                &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, place)))
            guard count >= 0 else { return nil }
            defer { unsafe CRYPTO_free(text, nil, 0) }
            return Bytes(unsafe Array(UnsafeBufferPointer(start: text, count: Int(count)))).text
        }
    }
}
