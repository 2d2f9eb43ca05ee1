import COpenSSL
import Glibc
package import TenonCore
import TenonSecurity

/// A key from which the keys of files are derived. The value prints without its material.
package struct DataKey: Hashable, Sendable {
    package static let materialBytes = 32

    package let id: KeyID
    package let cipher: Cipher
    private let secret: Secret

    package var material: [UInt8] { secret.revealed.array }

    package init(id: KeyID, cipher: Cipher, material: [UInt8]) {
        precondition(material.count == DataKey.materialBytes, "a key of \(material.count) B")
        (self.id, self.cipher, secret) = (id, cipher, Secret(Bytes(material)))
    }

    /// Creates a key from the kernel's generator of secure random numbers.
    package static func random(id: KeyID, cipher: Cipher) -> DataKey {
        DataKey(id: id, cipher: cipher, material: Bytes.random(count: materialBytes).array)
    }
}

/// A keyring with the ciphers of the system's OpenSSL.
///
/// The key of a file is HKDF of the data key and the salt, with `tenon CIPHER` as its context.
package struct OpenSSLKeyring: Keyring {
    package let current: KeyID
    private let keys: [KeyID: DataKey]

    package init(_ keys: [DataKey], current: KeyID) {
        self.keys = Dictionary(keys.map { ($0.id, $0) }) { first, _ in first }
        self.current = current
    }

    /// Asks the kernel each time, because a snapshot of the machine would copy a generator in this
    /// process. The time separates two copies of a machine whose kernel does not notice the copy.
    package func makeSalt() -> [UInt8] {
        var (salt, time) = ([UInt8](repeating: 0, count: KeyStamp.saltBytes), timespec())
        if unsafe getentropy(&salt, KeyStamp.saltBytes) != 0 {
            salt = Bytes.random(count: KeyStamp.saltBytes).array
        }
        unsafe clock_gettime(CLOCK_REALTIME, &time)
        let nanoseconds = time.tv_sec &* 1_000_000_000 &+ time.tv_nsec
        for place in 0..<8 { salt[place] ^= UInt8(truncatingIfNeeded: nanoseconds >> (8 * place)) }
        return salt
    }

    package func sealer(_ id: KeyID, salt: [UInt8]) throws(KeyError) -> any Sealer {
        guard let key = keys[id] else { throw .missing(id) }
        guard let algorithm = key.cipher.algorithm else { throw .unsupported(key.cipher) }
        let count = Int(unsafe algorithm.with(EVP_CIPHER_get_key_length))
        var derived = [UInt8](repeating: 0, count: count)
        let result = unsafe copenssl_hkdf(
            key.cipher.digestName, key.material, DataKey.materialBytes, salt, salt.count,
            "tenon \(key.cipher.name)", &derived, count)
        guard result == 1 else {
            ERR_clear_error()
            throw .unsupported(key.cipher)
        }
        return GCMSealer(algorithm: algorithm, key: Secret(Bytes(derived)))
    }
}

extension Cipher {
    /// Whether the OpenSSL of this host has the cipher.
    package var isAvailable: Bool { algorithm != nil }

    fileprivate var algorithm: OpenSSLObject? { Cipher.algorithms[self] }

    fileprivate var digestName: String {
        switch self {
        case .aes256GCM: "SHA256"
        case .sm4GCM: "SM3"
        }
    }

    /// OpenSSL takes a lock to find a cipher, so each cipher is fetched only once.
    private static let algorithms: [Cipher: OpenSSLObject] = allCases.reduce(into: [:]) {
        $0[$1] = try? unsafe OpenSSLObject(
            EVP_CIPHER_fetch(nil, $1.name, nil), free: EVP_CIPHER_free)
    }
}

/// A block cipher in Galois/Counter Mode.
private struct GCMSealer: Sealer {
    let algorithm: OpenSSLObject
    let key: Secret
    /// A context for each direction, because a new context costs as much as 3 KiB of data. A call
    /// takes the context out, so no thread waits for the cipher of another.
    let idle = Locked<(sealing: OpenSSLObject?, opening: OpenSSLObject?)>((nil, nil))

    func seal(_ plain: Bytes, nonce: UInt64, authenticating header: Bytes) -> [UInt8] {
        run(plain, encrypts: true, nonce: nonce, header: header).output
    }

    func open(
        _ sealed: Bytes, nonce: UInt64, authenticating header: Bytes
    ) throws(KeyError) -> [UInt8] {
        guard sealed.count >= KeyStamp.tagBytes else { throw .tampered }
        let (output, isAuthentic) = run(sealed, encrypts: false, nonce: nonce, header: header)
        guard isAuthentic else { throw .tampered }
        return output
    }

    private func run(
        _ input: Bytes, encrypts: Bool, nonce: UInt64, header: Bytes
    ) -> (output: [UInt8], isAuthentic: Bool) {
        let count = input.count - (encrypts ? 0 : KeyStamp.tagBytes)
        let outputBytes = count + (encrypts ? KeyStamp.tagBytes : 0)
        let context = takeContext(encrypts: encrypts)
        var result: Int32 = 0
        // With no capacity, Swift writes the count into the empty array that all threads share.
        let output = unsafe [UInt8](unsafeUninitializedCapacity: max(1, outputBytes)) {
            buffer, written in
            let target = buffer.baseAddress
            result = unsafe context.with { context in
                unsafe header.withUnsafeBytes { header in
                    unsafe input.withUnsafeBytes { input in
                        unsafe copenssl_gcm(
                            context, encrypts ? 1 : 0, nonce, header.baseAddress,
                            Int32(header.count), input.baseAddress, Int32(count), target)
                    }
                }
            }
            written = result == 1 ? outputBytes : 0
        }
        // A failure of OpenSSL must not look like damage, which would start a repair.
        precondition(result >= 0, "\(SecurityError(openSSL: "a cipher has failed"))")
        guard result == 1 else { return (output, false) }
        idle.withLock { if encrypts { $0.sealing = context } else { $0.opening = context } }
        return (output, true)
    }

    private func takeContext(encrypts: Bool) -> OpenSSLObject {
        let kept = idle.withLock { encrypts ? $0.sealing.take() : $0.opening.take() }
        if let kept { return kept }
        let made = unsafe algorithm.with {
            unsafe copenssl_new_gcm($0, encrypts ? 1 : 0, key.revealed.array)
        }
        do {
            return try unsafe OpenSSLObject(made, free: EVP_CIPHER_CTX_free)
        } catch {
            preconditionFailure("a cipher cannot begin: \(error)")
        }
    }
}
