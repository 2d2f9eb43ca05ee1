import TenonCore

/// The keys and values of a benchmark. They can be computed again at any time, so the benchmark can
/// check the values that it reads back.
struct BenchKeys: Hashable, Sendable {
    /// The number of keys.
    let count: UInt64
    /// The size of each value, in bytes.
    let valueSize: Int
    /// The prefix of all keys.
    let prefix: [UInt8]

    init(count: UInt64, valueSize: Int, prefix: Bytes = "") {
        self.count = count
        self.valueSize = valueSize
        self.prefix = prefix.array
    }

    /// Returns key number `place`: the prefix and 16 hexadecimal digits of a permuted number.
    ///
    /// The permutation is the finaliser of SplitMix64. Each number has its own key, and
    /// neighbouring numbers have distant keys.
    func key(_ place: UInt64) -> Bytes { key(place, suffix: []) }

    /// Returns the key of account number `place`, for transfers.
    func account(_ place: UInt64) -> Bytes { key(place, suffix: BenchKeys.accountSuffix) }

    private func key(_ place: UInt64, suffix: [UInt8]) -> Bytes {
        let key = [UInt8](capacity: prefix.count + BenchKeys.digits + suffix.count) { key in
            for byte in prefix { key.append(byte) }
            BenchKeys.append(BenchKeys.permuted(place), to: &key)
            for byte in suffix { key.append(byte) }
        }
        return Bytes(key)
    }

    /// Returns the value that write number `sequence` stores for key number `place`. The value
    /// starts with `sequence` in 16 hexadecimal digits. The other bytes follow from both numbers.
    ///
    /// A value of less than 16 bytes has no digits, and follows only from `place`.
    func value(_ place: UInt64, sequence: UInt64) -> Bytes {
        let isNumbered = valueSize >= BenchKeys.digits
        var generator = SeededGenerator(
            seed: BenchKeys.permuted(place) ^ (isNumbered ? sequence &* 0x9E37_79B9 : 0))
        let letters = BenchKeys.letters
        let bytes = [UInt8](capacity: valueSize) { bytes in
            if isNumbered { BenchKeys.append(sequence, to: &bytes) }
            while bytes.count < valueSize {
                var word = generator.next()
                for _ in 0..<min(8, valueSize - bytes.count) {
                    bytes.append(letters[Int(word & 63)])
                    word >>= 8
                }
            }
        }
        return Bytes(bytes)
    }

    /// Whether the benchmark can have written this value to key number `place`.
    func isOurs(_ value: Bytes, at place: UInt64) -> Bool {
        guard value.count == valueSize else { return false }
        guard valueSize >= BenchKeys.digits else {
            return value == self.value(place, sequence: 0)
        }
        guard let digits = value[0..<BenchKeys.digits].text,
            let sequence = UInt64(digits, radix: 16)
        else { return false }
        return value == self.value(place, sequence: sequence)
    }

    /// Returns 16 hexadecimal digits for each number.
    static func text(of numbers: [UInt64]) -> String {
        let bytes = [UInt8](capacity: digits * numbers.count) { bytes in
            for number in numbers { append(number, to: &bytes) }
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// The number of hexadecimal digits of a 64-bit number.
    private static let digits = 16
    private static let accountSuffix = Array("/account".utf8)
    private static let letters = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    /// Appends `value` in ``digits`` lowercase hexadecimal digits, without a temporary string.
    /// Every operation does this, and its time counts as the client's time.
    private static func append(_ value: UInt64, to bytes: inout OutputSpan<UInt8>) {
        for place in (0..<digits).reversed() {
            let digit = UInt8(truncatingIfNeeded: value >> UInt64(4 * place)) & 15
            // The digits are random, so the processor could not predict a branch for the letters.
            bytes.append(48 &+ digit &+ 39 &* ((digit &+ 6) >> 4))
        }
    }

    /// Returns a number that looks random, and differs for each `value`.
    static func permuted(_ value: UInt64) -> UInt64 {
        var mixed = value
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }
}
