/// Sizes in bytes as text with a unit, such as `64MiB`.
package enum ByteSize {
    /// The units, from the largest to the smallest.
    private static let units: [(suffix: String, bytes: UInt64)] = [
        ("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1),
    ]

    /// The bound of a count in ``rounded(_:)``. From this count on, the next larger unit is used.
    private static let countMax: UInt64 = 10_000

    /// Returns the number of bytes for a text such as `64KiB` or `1GiB`. Returns nil if the text
    /// has no unit, or if the count is not a whole number above 0.
    package static func bytes(of text: String) -> UInt64? {
        guard let unit = units.first(where: { text.hasSuffix($0.suffix) }),
            let count = UInt64(text.dropLast(unit.suffix.count)), count > 0
        else { return nil }
        let (bytes, overflow) = count.multipliedReportingOverflow(by: unit.bytes)
        return overflow ? nil : bytes
    }

    /// Returns the exact size in the form that ``bytes(of:)`` reads, such as `64MiB`.
    package static func text(of bytes: UInt64) -> String {
        let unit = units.first { bytes % $0.bytes == 0 } ?? ("B", 1)
        return "\(bytes / unit.bytes)\(unit.suffix)"
    }

    /// Returns the size for a table, such as `1234 MiB`. The number is rounded down, and has at
    /// most four digits.
    package static func rounded(_ bytes: UInt64) -> String {
        let unit = units.last { bytes / $0.bytes < countMax } ?? units[0]
        return "\(bytes / unit.bytes) \(unit.suffix)"
    }
}
