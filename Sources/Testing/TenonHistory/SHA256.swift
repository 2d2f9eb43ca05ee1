internal import TenonCore

/// The hash function SHA-256, for the field `historySha256` of drill reports. The hash proves that
/// a history file belongs to a report.
///
/// Source: FIPS 180-4, sections 4.1.2, 5.1.1 and 6.2.
///
/// - Complexity: O(n) time, and constant memory.
package struct SHA256: Sendable {
    private var state: [UInt32] = [
        0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a,
        0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19,
    ]
    private var block: [UInt8] = []
    private var schedule = [UInt32](repeating: 0, count: 64)
    private var byteCount: UInt64 = 0

    package init() { block.reserveCapacity(64) }

    /// Adds the next bytes of the message.
    package mutating func update(_ bytes: [UInt8]) {
        byteCount += UInt64(bytes.count)
        for byte in bytes { take(byte) }
    }

    /// Returns the digest of all added bytes. The digest has 32 bytes.
    package consuming func finalize() -> [UInt8] {
        let bitCount = byteCount * 8
        take(0x80)
        while block.count != 56 { take(0) }
        for shift in stride(from: 56, through: 0, by: -8) {
            take(UInt8(truncatingIfNeeded: bitCount >> UInt64(shift)))
        }
        return state.flatMap { word in
            [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: word >> UInt32($0)) }
        }
    }

    /// Returns the digest of all added bytes as 64 hexadecimal digits.
    package consuming func hexadecimalDigest() -> String {
        finalize().map { hexadecimal(UInt64($0), digits: 2) }.joined()
    }

    /// Returns the digest of `bytes` as 64 hexadecimal digits.
    package static func hexadecimalDigest(of bytes: [UInt8]) -> String {
        var hash = SHA256()
        hash.update(bytes)
        return hash.hexadecimalDigest()
    }

    private mutating func take(_ byte: UInt8) {
        block.append(byte)
        if block.count == 64 {
            compress()
            block.removeAll(keepingCapacity: true)
        }
    }

    private mutating func compress() {
        fillSchedule()
        var a = state[0]
        var b = state[1]
        var c = state[2]
        var d = state[3]
        var e = state[4]
        var f = state[5]
        var g = state[6]
        var h = state[7]
        for round in 0..<64 {
            let sum1 = e.rotatedRight(6) ^ e.rotatedRight(11) ^ e.rotatedRight(25)
            let choice = (e & f) ^ (~e & g)
            let first = h &+ sum1 &+ choice &+ SHA256.constants[round] &+ schedule[round]
            let sum0 = a.rotatedRight(2) ^ a.rotatedRight(13) ^ a.rotatedRight(22)
            let majority = (a & b) ^ (a & c) ^ (b & c)
            (h, g, f, e) = (g, f, e, d &+ first)
            (d, c, b, a) = (c, b, a, first &+ sum0 &+ majority)
        }
        for (place, word) in [a, b, c, d, e, f, g, h].enumerated() { state[place] &+= word }
    }

    private mutating func fillSchedule() {
        for place in 0..<16 {
            schedule[place] = (0..<4).reduce(0) { $0 << 8 | UInt32(block[place * 4 + $1]) }
        }
        for place in 16..<64 {
            let near = schedule[place - 2]
            let far = schedule[place - 15]
            let sigma1 = near.rotatedRight(17) ^ near.rotatedRight(19) ^ (near >> 10)
            let sigma0 = far.rotatedRight(7) ^ far.rotatedRight(18) ^ (far >> 3)
            schedule[place] = sigma1 &+ schedule[place - 7] &+ sigma0 &+ schedule[place - 16]
        }
    }

    /// The first 32 bits of the fractional parts of the cube roots of the first 64 primes.
    private static let constants: [UInt32] = [
        0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4,
        0xab1c5ed5, 0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe,
        0x9bdc06a7, 0xc19bf174, 0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f,
        0x4a7484aa, 0x5cb0a9dc, 0x76f988da, 0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7,
        0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967, 0x27b70a85, 0x2e1b2138, 0x4d2c6dfc,
        0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85, 0xa2bfe8a1, 0xa81a664b,
        0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070, 0x19a4c116,
        0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
        0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7,
        0xc67178f2,
    ]
}

extension UInt32 {
    fileprivate func rotatedRight(_ count: UInt32) -> UInt32 {
        (self >> count) | (self << (32 - count))
    }
}
