package import TenonCore

/// The cipher of simulations. It is fast and deterministic, and protects nothing.
///
/// The cipher traps if a nonce repeats under one key and salt, which would break a real cipher
/// (Rule L8). All nodes share one object, and the object survives their crashes.
// @unchecked: only one thread at a time writes files in a simulation. Reads change no state.
package final class ToyCipher: @unchecked Sendable {
    private var saltCount: UInt64 = 0
    /// The nonces that each derived key has used.
    private var usedNonces: [UInt64: Set<UInt64>] = [:]

    package init() {}

    /// Returns a keyring with the given key material.
    package func keyring(_ materials: [KeyID: [UInt8]], current: KeyID) -> any Keyring {
        ToyKeyring(cipher: self, materials: materials, current: current)
    }

    fileprivate func makeSalt() -> [UInt8] {
        saltCount += 1
        var writer = ByteWriter()
        writer.uint64(saltCount)
        writer.zeros(KeyStamp.saltBytes - writer.count)
        return writer.take()
    }

    fileprivate func use(_ nonce: UInt64, under key: UInt64) {
        let isNew = usedNonces[key, default: []].insert(nonce).inserted
        precondition(isNew, "nonce \(nonce) repeats under the file key \(key)")
    }
}

private struct ToyKeyring: Keyring {
    let cipher: ToyCipher
    let materials: [KeyID: [UInt8]]
    let current: KeyID

    func makeSalt() -> [UInt8] { cipher.makeSalt() }

    func sealer(_ key: KeyID, salt: [UInt8]) throws(KeyError) -> any Sealer {
        guard let material = materials[key] else { throw .missing(key) }
        var derived = Digest()
        derived.combine(material)
        derived.combine(salt)
        return ToySealer(cipher: cipher, key: derived.value)
    }
}

private struct ToySealer: Sealer {
    let cipher: ToyCipher
    let key: UInt64

    func seal(_ plain: Bytes, nonce: UInt64, authenticating header: Bytes) -> [UInt8] {
        cipher.use(nonce, under: key)
        let masked = mask(plain, nonce)
        return masked + digest(header, Bytes(masked), nonce)
    }

    func open(
        _ sealed: Bytes, nonce: UInt64, authenticating header: Bytes
    ) throws(KeyError) -> [UInt8] {
        let end = max(0, sealed.count - KeyStamp.tagBytes)
        guard sealed[end..<sealed.count].array == digest(header, sealed[0..<end], nonce) else {
            throw .tampered
        }
        return mask(sealed[0..<end], nonce)
    }

    private func mask(_ input: Bytes, _ nonce: UInt64) -> [UInt8] {
        var (bytes, stream) = (input.array, SeededGenerator(seed: key ^ nonce))
        var (place, word): (Int, UInt64) = (0, 0)
        while place < bytes.count {
            word = place % 8 == 0 ? stream.next() : word >> 8
            bytes[place] ^= UInt8(truncatingIfNeeded: word)
            place += 1
        }
        return bytes
    }

    private func digest(_ header: Bytes, _ masked: Bytes, _ nonce: UInt64) -> [UInt8] {
        var (digest, writer) = (Digest(value: key), ByteWriter())
        digest.combine(nonce)
        digest.combine(header)
        digest.combine(masked)
        writer.uint64(digest.value)
        writer.uint64(~digest.value)
        return writer.take()
    }
}
