import NIOHTTP1
import TenonCore
import TenonSecurity
import TenonText

/// The header `Idempotency-Key`: a UUID of version 7, which names the session of a write (Rule S3).
///
/// Source: RFC 9562, section 5.7.
struct IdempotencyKey {
    /// The largest distance by which a key may be ahead of the cluster's time. A key from the
    /// future could raise the session floor of a tablet, which would then refuse other clients.
    private static let leadMax = TimeSpan.seconds(1)

    /// The 32 hexadecimal digits, in lower case.
    private let digits: String
    private let time: WallTime

    /// Reads the value of the header, with or without quotes and hyphens.
    init(_ text: String) throws(Response) {
        let isQuoted = text.hasPrefix("\"") && text.hasSuffix("\"")
        let groups = (isQuoted ? text.dropFirst().dropLast() : text[...]).lowercased()
            .split(separator: "-", omittingEmptySubsequences: false)
        digits = groups.joined()
        guard [[8, 4, 4, 4, 12], [32]].contains(groups.map(\.utf8.count)),
            digits.allSatisfy(\.isHexDigit),
            digits.dropFirst(12).first == "7",
            let milliseconds = UInt64(digits.prefix(12), radix: 16)
        else { throw .malformed("the header Idempotency-Key needs a UUID of version 7") }
        time = WallTime(milliseconds: milliseconds)
    }

    /// Returns the session of the write. Its client is derived from the principal, too. So no
    /// principal can read the outcome of another principal's write by repeating its key.
    func session(of principal: String, at now: WallTime) throws(Response) -> Session {
        guard time <= now.later(by: Self.leadMax) else {
            throw Response(
                .unprocessableEntity, error: "invalid",
                "the Idempotency-Key is ahead of the cluster's time, \(now.text): correct the "
                    + "client's clock")
        }
        let digest = Bytes("\(digits) \(principal)").sha256.array
        func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
            bytes.reduce(0) { $0 << 8 | UInt64($1) }
        }
        return Session(
            client: ClientID(high: number(digest[..<8]), low: number(digest[8..<16])),
            sequence: SequenceNumber(1), firstIssue: Timestamp(time),
            lowWaterMark: SequenceNumber(1))
    }
}
