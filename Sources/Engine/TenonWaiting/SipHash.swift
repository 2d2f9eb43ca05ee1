package import TenonCore

/// SipHash-2-4. Without the key, the result reveals nothing about the message.
///
/// Source: Aumasson and Bernstein, "SipHash: a fast short-input PRF", 2012, section 2.
package struct SipHash {
    private var state: SIMD4<UInt64> = [
        0x736F_6D65_7073_6575, 0x646F_7261_6E64_6F6D, 0x6C79_6765_6E65_7261, 0x7465_6462_7974_6573,
    ]

    /// Hashes the 8 bytes of `number`, lowest first, with the first 16 bytes of `key`.
    package static func hash(_ number: UInt64, key: Secret) -> UInt64 {
        hash(number, followedBy: [], key: key)
    }

    /// Returns the digest of a user's key. It includes the keyspace, so that nobody can test guesses
    /// in a keyspace of their own (Rule P2).
    package static func digest(of key: Bytes, in keyspace: KeyspaceID, salt: Secret) -> UInt64 {
        hash(UInt64(keyspace.rawValue), followedBy: key.array, key: salt)
    }

    package static func hash(_ number: UInt64, followedBy bytes: [UInt8], key: Secret) -> UInt64 {
        var words = [number] + [UInt64](repeating: 0, count: bytes.count / 8 + 1)
        for (index, byte) in bytes.enumerated() {
            words[1 + index / 8] |= UInt64(byte) << (8 * (index % 8))
        }
        // The last word has the length of the message in its highest byte.
        words[words.count - 1] |= UInt64(8 + bytes.count) << 56
        var hash = SipHash()
        for (index, byte) in key.revealed.array.prefix(16).enumerated() {
            let shifted = UInt64(byte) << (8 * (index % 8))
            hash.state[index / 8] ^= shifted
            hash.state[index / 8 + 2] ^= shifted
        }
        for word in words {
            hash.state[3] ^= word
            hash.mix(rounds: 2)
            hash.state[0] ^= word
        }
        hash.state[2] ^= 0xFF
        hash.mix(rounds: 4)
        return hash.state[0] ^ hash.state[1] ^ hash.state[2] ^ hash.state[3]
    }

    private mutating func mix(rounds: Int) {
        for _ in 0..<rounds {
            add(1, to: 0, rotating: 13)
            add(3, to: 2, rotating: 16)
            rotate(0, by: 32)
            add(1, to: 2, rotating: 17)
            add(3, to: 0, rotating: 21)
            rotate(2, by: 32)
        }
    }

    private mutating func add(_ source: Int, to target: Int, rotating bits: Int) {
        state[target] &+= state[source]
        rotate(source, by: bits)
        state[source] ^= state[target]
    }

    private mutating func rotate(_ index: Int, by bits: Int) {
        state[index] = state[index] << bits | state[index] >> (64 - bits)
    }
}
