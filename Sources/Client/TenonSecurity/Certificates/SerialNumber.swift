package import TenonCore

/// The serial number of a certificate.
///
/// Tenon's own numbers contain the time of issue, so that one revocation covers all earlier
/// certificates of a name. Layout, big-endian: mark 1 · Unix milliseconds 6 · random 9.
package struct SerialNumber: Hashable, Sendable, CustomStringConvertible {
    private static let mark: UInt8 = 0x54
    /// The time before its issue at which a certificate becomes valid, because clocks differ.
    package static let leadSeconds = 3_600
    package let bytes: Bytes

    package var description: String { bytes.hexadecimalText }

    /// Returns a new number for a certificate that is issued at `time`.
    package static func new(at time: WallTime) -> SerialNumber {
        let milliseconds = (0..<6).reversed().map {
            UInt8(truncatingIfNeeded: time.milliseconds >> (8 * $0))
        }
        return SerialNumber(bytes: Bytes([mark] + milliseconds + Bytes.random(count: 9).array))
    }

    /// Returns the time in the number; nil if Tenon has not issued the certificate.
    func issueTime(ofCertificateValidFrom start: WallTime) -> WallTime? {
        guard bytes.count == 16, bytes[0] == SerialNumber.mark else { return nil }
        let milliseconds = bytes[1..<7].array.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        let fits =
            milliseconds / 1_000 == start.milliseconds / 1_000
            + UInt64(Self.leadSeconds)
        return fits ? WallTime(milliseconds: milliseconds) : nil
    }
}
