package import TenonCore

/// SipHash-2-4 of a single number. Without the key, the result reveals nothing about the number.
///
/// Source: Aumasson and Bernstein, "SipHash: a fast short-input PRF", 2012, section 2.
package struct SipHash {
    private var state: SIMD4<UInt64> = [
        0x736F_6D65_7073_6575, 0x646F_7261_6E64_6F6D, 0x6C79_6765_6E65_7261, 0x7465_6462_7974_6573,
    ]

    /// Hashes the 8 bytes of `number`, lowest first, with the first 16 bytes of `key`.
    package static func hash(_ number: UInt64, key: Secret) -> UInt64 {
        var hash = SipHash()
        for (index, byte) in key.revealed.array.prefix(16).enumerated() {
            let shifted = UInt64(byte) << (8 * (index % 8))
            hash.state[index / 8] ^= shifted
            hash.state[index / 8 + 2] ^= shifted
        }
        // The last word has the length of the message in its highest byte.
        for word in [number, 8 << 56] {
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
