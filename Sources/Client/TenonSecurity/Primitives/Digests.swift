import COpenSSL
package import TenonCore

extension Bytes {
    /// The SHA-256 of the bytes.
    package var sha256: Bytes {
        var digest = [UInt8](repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
        let result = unsafe withUnsafeBytes {
            unsafe EVP_Digest($0.baseAddress, $0.count, &digest, nil, EVP_sha256(), nil)
        }
        precondition(
            result == 1, "OpenSSL has no SHA-256: \(SecurityError(openSSL: "result \(result)"))")
        return Bytes(digest)
    }

    /// The bytes in lower-case hexadecimal.
    package var hexadecimalText: String {
        array.map { hexadecimal(UInt64($0), digits: 2) }.joined()
    }

    /// Returns bytes from the kernel's generator of secure random numbers.
    package static func random(count: Int) -> Bytes {
        Bytes((0..<count).map { _ in UInt8.random(in: 0...255) })
    }
}

/// Computes the SHA-256 of a message that arrives in pieces.
package final class RunningDigest: Sendable {
    private let context: Locked<OpenSSLObject>
    /// The end of a digest spoils its context, so ``sha256`` ends this copy instead.
    private let copy: OpenSSLObject

    package init() throws(SecurityError) {
        let context = try unsafe OpenSSLObject(EVP_MD_CTX_new(), free: EVP_MD_CTX_free)
        try require(unsafe context.with { unsafe EVP_DigestInit_ex($0, EVP_sha256(), nil) } == 1)
        copy = try unsafe OpenSSLObject(EVP_MD_CTX_new(), free: EVP_MD_CTX_free)
        self.context = Locked(context)
    }

    package func append(_ piece: [UInt8]) throws(SecurityError) {
        try require(
            context.withLock { unsafe $0.with { unsafe EVP_DigestUpdate($0, piece, piece.count) } }
                == 1)
    }

    /// The SHA-256 of all pieces so far.
    package var sha256: Bytes {
        context.withLock { context in
            var digest = [UInt8](repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
            let hasEnded = unsafe copy.with(context) {
                unsafe EVP_MD_CTX_copy_ex($0, $1) == 1 && EVP_DigestFinal_ex($0, &digest, nil) == 1
            }
            precondition(hasEnded, "\(SecurityError(openSSL: "SHA-256 has failed"))")
            return Bytes(digest)
        }
    }
}

/// Computes HMAC-SHA-256 of many messages with one secret.
package struct KeyedDigest: ~Copyable {
    private let context: OpenSSLObject
    private let secret: Secret

    package init(secret: Secret) throws(SecurityError) {
        let algorithm = try unsafe OpenSSLObject(
            EVP_MAC_fetch(nil, "HMAC", nil), free: EVP_MAC_free, else: "OpenSSL has no HMAC")
        let context = try unsafe OpenSSLObject(
            algorithm.with(EVP_MAC_CTX_new), free: EVP_MAC_CTX_free)
        try require(
            unsafe context.with {
                unsafe copenssl_begin_hmac($0, secret.revealed.array, secret.revealed.count)
            } == 1)
        self.context = context
        self.secret = secret
    }

    /// Returns the first `count` bytes of the digest, at most 32.
    package func digest(of message: Bytes, count: Int) throws(SecurityError) -> Bytes {
        let size = Int(SHA256_DIGEST_LENGTH)
        var (digest, written) = ([UInt8](repeating: 0, count: size), 0)
        // Before OpenSSL 3.0.3, `EVP_MAC_init` begins a new message only if it gets the key again.
        let key = secret.revealed.array
        try require(
            unsafe context.with {
                unsafe EVP_MAC_init($0, key, key.count, nil) == 1
                    && EVP_MAC_update($0, message.array, message.count) == 1
                    && EVP_MAC_final($0, &digest, &written, size) == 1
            })
        return Bytes(digest)[0..<count]
    }
}
