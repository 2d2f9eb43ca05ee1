internal import FoundationEssentials
package import TenonCore
internal import TenonSecurity
internal import TenonText

/// A request under a business key. It writes and reads the key's value, the *receipt*:
///
///     {"request": DIGEST, "canonical": DIGEST, "result": JSON}
///     {"canonical": DIGEST, "declined": KEY}
///
/// `request` is the SHA-256 of the request's bytes, and `canonical` that of its canonical form,
/// unless both are equal. All three texts are base64. A program that knows no declines finds no
/// `request` in one, so it never takes a decline for a success.
package struct BusinessRequest: Sendable {
    private struct Head: Decodable {
        let request: String?
        let canonical: String?
        let declined: String?
    }

    /// The lifetime of a receipt. Without a TTL, it would get the keyspace's default, and the
    /// request could run again.
    package static let lifetimeDefault = Limits.lifetimeMax

    package let key: Bytes
    private let digest: String
    private let canonicalDigest: String

    package init(_ json: Bytes, under key: Bytes) {
        self.key = key
        digest = Base64.encode(json.sha256)
        let canonical = (try? JSONParser.parse(json.array[...])).map { Bytes($0.canonical.bytes) }
        canonicalDigest =
            canonical.flatMap { $0 == json ? nil : Base64.encode($0.sha256) } ?? digest
    }

    /// Returns a refusal if a business key has a further write beside its receipt.
    ///
    /// - Parameter steps: all steps of a transaction, with its receipts.
    package static func collision(among steps: [Operation], on keys: [Bytes]) -> TenonError? {
        guard !keys.isEmpty else { return nil }
        let keys = Set(keys)
        var written = Set<Bytes>()
        for step in steps {
            if case .get = step { continue }
            guard let key = step.key, keys.contains(key), !written.insert(key).inserted else {
                continue
            }
            return TenonError(
                .invalid, .notApplied,
                "the transaction writes its business key, which holds the receipt: use two keys"
            ).naming(key)
        }
        return nil
    }

    /// Whether a value has the form of a receipt.
    package static func isReceipt(_ value: Bytes) -> Bool {
        guard value.starts(with: #"{"request":""#) || value.starts(with: #"{"canonical":""#),
            let head = try? value.decoded(as: Head.self)
        else { return false }
        return (head.request ?? head.canonical).flatMap { Base64.decode($0) }?.count == 32
    }

    /// Returns the receipt of a success.
    package func receipt(result json: Bytes) -> Bytes {
        let canonical = canonicalDigest == digest ? "" : #""canonical":"\#(canonicalDigest)","#
        let start = #"{\#(canonical)"request":"\#(digest)","result":"#
        return Bytes(Array(start.utf8) + json.array + [UInt8(ascii: "}")])
    }

    /// Returns the receipt of a request that the bound of a key has stopped.
    package func receipt(declinedBy failedKey: Bytes) -> Bytes {
        Bytes(#"{"canonical":"\#(canonicalDigest)","declined":"\#(Base64.encode(failedKey))"}"#)
    }

    /// Checks that a receipt belongs to this request. Returns the failed key of a decline, and nil
    /// for a success.
    package func decline(in receipt: Bytes) throws(TenonError) -> Bytes? {
        guard let head = try? receipt.decoded(as: Head.self), head.request ?? head.declined != nil
        else { throw noReceipt }
        guard head.request == digest || head.canonical ?? head.request == canonicalDigest else {
            throw TenonError(.keyReused, .notApplied, "another request has run under this key")
                .naming(key)
        }
        guard let declined = head.declined else { return nil }
        guard let failedKey = Base64.decode(declined) else { throw noReceipt }
        return failedKey
    }

    /// Returns the JSON of the result in the receipt of a success.
    package func result(in receipt: Bytes) throws(TenonError) -> Bytes {
        guard let result = (try? JSONParser.parse(receipt.array[...]))?["result"] else {
            throw noReceipt
        }
        return Bytes(result.bytes)
    }

    private var noReceipt: TenonError {
        TenonError(.malformedValue, .notApplied, "the value of the business key is no receipt")
            .naming(key)
    }
}

extension JSON {
    /// The form in which the encoders of all languages agree. Receipts store its digest, so it must
    /// never change. The parser bounds the depth of the recursion.
    fileprivate var canonical: JSON {
        switch self {
        case .null, .bool: self
        case .number(let digits): .number(Self.canonical(number: digits))
        case .string(let text): .string(Self.canonical(text: text))
        case .array(let items): .array(items.map(\.canonical))
        case .object(let members):
            .object(
                members.filter { $0.value != .null }
                    .map { Member(Self.canonical(text: $0.name), $0.value.canonical) }
                    .sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) })
        }
    }

    private static func canonical(text: String) -> String {
        UUID(exactly: text)?.uuidString ?? text
    }

    /// Returns the digits without needless zeros. Only a whole number of up to 40 digits has no
    /// exponent.
    private static func canonical(number text: String) -> String {
        if Int64(text).map({ $0 != 0 }) == true { return text }
        let halves = text.split { $0 == "e" || $0 == "E" }
        guard let power = halves.count == 2 ? Int32(halves[1]) : 0 else { return text }
        let places = halves[0].drop { $0 != "." }.dropFirst().count
        let digits = halves[0].filter(\.isNumber).drop { $0 == "0" }
        guard let last = digits.lastIndex(where: { $0 != "0" }) else { return "0" }
        let significant = (text.hasPrefix("-") ? "-" : "") + digits[...last]
        let exponent = Int(power) - places + digits[last...].count - 1
        return exponent >= 0 && digits[...last].count + exponent <= 40
            ? significant + String(repeating: "0", count: exponent) : "\(significant)e\(exponent)"
    }
}
