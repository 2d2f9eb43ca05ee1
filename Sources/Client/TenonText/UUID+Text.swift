package import FoundationEssentials

extension UUID {
    /// Reads 32 hexadecimal digits, with all four hyphens or with none.
    package init?(text: some StringProtocol) {
        var hyphenated = Array(text.utf8.prefix(37))
        if hyphenated.count == 32 {
            for index in [8, 13, 18, 23] { hyphenated.insert(UInt8(ascii: "-"), at: index) }
        }
        let spelt = String(decoding: hyphenated, as: UTF8.self)
        self.init(uuidString: spelt)
        // The library also takes a sign or a space in place of a digit.
        guard uuidString.lowercased() == spelt.lowercased() else { return nil }
    }

    /// The 32 hexadecimal digits, in lower case.
    package var digits: String { uuidString.lowercased().filter { $0 != "-" } }

    /// The 128 bits, in the order of the digits.
    package var bits: UInt128 { UInt128(digits, radix: 16) ?? 0 }
}
