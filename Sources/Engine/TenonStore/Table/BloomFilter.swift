internal import TenonCore

/// A bloom filter over the keys of a table or section. The filter tells whether the table
/// certainly lacks a key.
///
/// Layout of a filter block: a byte with the number of probes, then the bits, lowest bit of each
/// byte first. With 0 probes there is no filter, and the table may contain every key.
///
/// Source: Bloom, "Space/time trade-offs in hash coding with allowable errors", 1970; probes by
/// double hashing: Kirsch and Mitzenmacher, "Less hashing, same performance", 2006.
struct BloomFilter: Sendable {
    private let probes: Int
    private let bits: [UInt8]

    /// Memory in use, in bytes.
    var bytes: Int { bits.count }

    /// Creates a filter for the keys with these hashes.
    init(hashes: ArraySlice<UInt64>, bitsPerKey: Int) {
        guard bitsPerKey > 0, !hashes.isEmpty else {
            probes = 0
            bits = []
            return
        }
        // The best number of probes is ln 2 (about 0.69) times the bits per key.
        probes = max(1, bitsPerKey * 69 / 100)
        var bits = [UInt8](repeating: 0, count: max(8, (hashes.count * bitsPerKey + 7) / 8))
        for hash in hashes {
            BloomFilter.forEachBit(of: hash, probes, of: bits.count * 8) {
                bits[$0 / 8] |= 1 << UInt8($0 % 8)
                return true
            }
        }
        self.bits = bits
    }

    /// Reads the content of a filter block.
    init(_ content: [UInt8]) throws(DecodingError) {
        guard let probes = content.first else { throw .truncated }
        guard probes <= 32, (probes == 0) == (content.count == 1) else {
            throw .malformed("a filter of \(probes) probes and \(content.count) B")
        }
        self.probes = Int(probes)
        bits = Array(content.dropFirst())
    }

    /// The content of a filter block.
    var content: [UInt8] { [UInt8(probes)] + bits }

    /// Whether the table may contain the key with this hash.
    func mayContain(_ hash: UInt64) -> Bool {
        BloomFilter.forEachBit(of: hash, probes, of: bits.count * 8) {
            bits[$0 / 8] & (1 << UInt8($0 % 8)) != 0
        }
    }

    /// The hash of a prefixed key. Filters on disk depend on this hash, so the hash may change only
    /// with the format version.
    static func hash(of key: [UInt8]) -> UInt64 {
        var digest = Digest()
        digest.combine(key)
        return digest.value
    }

    /// Calls `body` with each bit of a hash until `body` returns false. Returns whether all calls
    /// returned true.
    @discardableResult
    private static func forEachBit(
        of hash: UInt64, _ probes: Int, of bitCount: Int, _ body: (Int) -> Bool
    ) -> Bool {
        let step = (hash >> 33 | hash << 31) | 1
        var probe = hash
        for _ in 0..<probes {
            guard body(Int(probe.multipliedFullWidth(by: UInt64(bitCount)).high)) else {
                return false
            }
            probe &+= step
        }
        return true
    }
}
