import COpenSSL
package import TenonCore
package import TenonSecurity
package import TenonWire

/// The private key that opens all backups of a cluster, and stays offline (Rule B3).
///
/// Agents wrap each key of a backup with RSAES-OAEP and SHA-256 (RFC 8017). The label is the SHA-256
/// of the private key in PEM. So the public key alone makes no key that a restore accepts.
package struct RecoveryKey: Sendable {
    private static let bits: ClosedRange<Int32> = 3_072...8_192

    private let key: PrivateKey
    package let recipient: RecoveryRecipient

    /// Creates a new key.
    package init() throws(SecurityError) {
        let made = try unsafe OpenSSLObject(
            copenssl_new_rsa_key(Int(Self.bits.lowerBound)), free: EVP_PKEY_free)
        try self.init(PrivateKey(made))
    }

    /// Reads an RSA key in PEM without a passphrase.
    package init(path: String) throws(SecurityError) {
        try self.init(PrivateFile(path: path).lines().map(\.text), path: path)
    }

    init(_ lines: [String], path: String) throws(SecurityError) {
        do {
            try self.init(PrivateKey(pem: Secret(Bytes(lines.joined(separator: "\n") + "\n"))))
        } catch {
            throw SecurityError("\(path) is no recovery key: \(error)")
        }
    }

    private init(_ key: PrivateKey) throws(SecurityError) {
        guard unsafe key.object.with(EVP_PKEY_get_base_id) == EVP_PKEY_RSA,
            Self.bits.contains(unsafe key.object.with(EVP_PKEY_get_bits))
        else { throw SecurityError("it is no RSA key with 3072 to 8192 bits") }
        var recipient = try RecoveryRecipient(
            fingerprint: "", publicKey: key.publicKey.pem(),
            label: Secret(key.pem().revealed.sha256))
        recipient.fingerprint = recipient.computedFingerprint
        (self.key, self.recipient) = (key, recipient)
        let probe = KeyRecord(
            id: KeyID(1), cipher: .aes256GCM, keyspace: .directory,
            material: Secret(Bytes.random(count: KeyRecord.materialBytes)))
        guard unwrap(try recipient.wrap(probe)) == probe else {
            throw SecurityError("it is damaged: use another copy")
        }
    }

    /// Returns the content of the key's file.
    ///
    /// - Parameter asKeyOfPair: whether the followers of a pair use the key, and no restore.
    package func text(asKeyOfPair: Bool = false) throws(SecurityError) -> Secret {
        let remark =
            asKeyOfPair
            ? "# Tenon key \(recipient.fingerprint) of a pair. It opens the backups of both clusters.\n"
            : "# Tenon recovery key \(recipient.fingerprint). It opens backups: keep it offline.\n"
        return Secret(Bytes(try Array(remark.utf8) + key.pem().revealed.array))
    }

    /// Returns nil if the bytes are changed, or are wrapped for another key.
    package func unwrap(_ wrapped: Bytes) -> KeyRecord? {
        guard let bytes = try? recipient.applyOAEP(to: wrapped, key.object, encrypts: false),
            let record = try? KeyRecord(decoding: bytes), record.hasMaterial
        else { return nil }
        return record
    }
}

extension RecoveryRecipient {
    fileprivate var computedFingerprint: String {
        Bytes(publicKey.array + label.revealed.array).sha256[0..<8].hexadecimalText
    }

    /// Encrypts a key of backups, so that only the ``RecoveryKey`` opens it.
    package func wrap(_ record: KeyRecord) throws(SecurityError) -> Bytes {
        guard fingerprint == computedFingerprint else {
            throw SecurityError("the cluster has sent only a part of recovery key \(fingerprint)")
        }
        return try applyOAEP(to: record.encoded(), PublicKey(pem: publicKey).object, encrypts: true)
    }

    fileprivate func applyOAEP(to input: Bytes, _ key: OpenSSLObject, encrypts: Bool)
        throws(SecurityError) -> Bytes
    {
        var count = max(1, Int(unsafe key.with(EVP_PKEY_get_size)))
        var output = [UInt8](repeating: 0, count: count)
        let label = label.revealed.array
        let result = unsafe key.with {
            unsafe copenssl_oaep(
                $0, encrypts ? 1 : 0, label, label.count, input.array, input.count, &output, &count)
        }
        try require(result == 1, else: "RSA-OAEP has failed")
        return Bytes(Array(output[..<count]))
    }
}
