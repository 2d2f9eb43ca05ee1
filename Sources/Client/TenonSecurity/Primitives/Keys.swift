import COpenSSL
package import TenonCore

/// A private key. Tenon creates P-256 keys, and reads any key that OpenSSL knows.
package struct PrivateKey: Sendable {
    package let object: OpenSSLObject

    package init(_ object: OpenSSLObject) { self.object = object }

    /// Creates a new key.
    package init() throws(SecurityError) {
        object = try unsafe OpenSSLObject(copenssl_new_p256_key(), free: EVP_PKEY_free)
    }

    /// Reads a key without a passphrase.
    package init(pem: Secret) throws(SecurityError) {
        let buffer = try OpenSSLObject.buffer(pem.revealed.array)
        // Without a function for the passphrase, OpenSSL would ask at the terminal.
        let key = unsafe buffer.with {
            unsafe PEM_read_bio_PrivateKey($0, nil, { _, _, _, _ in -1 }, nil)
        }
        object = try unsafe OpenSSLObject(
            key, free: EVP_PKEY_free, else: "it is no private key in PEM without a passphrase")
    }

    package func pem() throws(SecurityError) -> Secret {
        Secret(
            Bytes(
                try unsafe object.written {
                    unsafe PEM_write_bio_PrivateKey($0, $1, nil, nil, 0, nil, nil)
                }))
    }

    package var publicKey: PublicKey { PublicKey(object: object) }

    /// Returns a signature of `message`, with the key's usual digest: SHA-256 for P-256.
    package func sign(_ message: Bytes) throws(SecurityError) -> Bytes {
        let context = try unsafe OpenSSLObject(EVP_MD_CTX_new(), free: EVP_MD_CTX_free)
        var count = Int(unsafe object.with(EVP_PKEY_get_size))
        var signature = [UInt8](repeating: 0, count: count)
        try require(
            unsafe context.with(object) {
                unsafe EVP_DigestSignInit($0, nil, nil, nil, $1) == 1
                    && EVP_DigestSign($0, &signature, &count, message.array, message.count) == 1
            })
        return Bytes(Array(signature[..<count]))
    }
}

/// The public part of a key.
package struct PublicKey: Sendable {
    package let object: OpenSSLObject
}

extension PublicKey {
    package init(pem: Bytes) throws(SecurityError) {
        let buffer = try OpenSSLObject.buffer(pem.array)
        let key = unsafe buffer.with {
            unsafe PEM_read_bio_PUBKEY($0, nil, { _, _, _, _ in -1 }, nil)
        }
        object = try unsafe OpenSSLObject(
            key, free: EVP_PKEY_free, else: "it is no public key in PEM")
    }

    package func pem() throws(SecurityError) -> Bytes {
        Bytes(try unsafe object.written(by: PEM_write_bio_PUBKEY))
    }

    /// Whether `key` is the private part of this key.
    package func belongs(to key: PrivateKey) -> Bool {
        defer { ERR_clear_error() }
        return unsafe object.with(key.object, EVP_PKEY_eq) == 1
    }

    /// Whether the private part of this key has signed `message`.
    package func hasSigned(_ message: Bytes, signature: Bytes) throws(SecurityError) -> Bool {
        defer { ERR_clear_error() }
        let context = try unsafe OpenSSLObject(EVP_MD_CTX_new(), free: EVP_MD_CTX_free)
        return unsafe context.with(object) {
            unsafe EVP_DigestVerifyInit($0, nil, nil, nil, $1) == 1
                && EVP_DigestVerify(
                    $0, signature.array, signature.count, message.array, message.count) == 1
        }
    }
}
