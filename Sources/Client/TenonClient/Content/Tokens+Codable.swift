internal import TenonCore
internal import TenonText

extension Bytes {
    /// The bytes in the base64 of URLs, without padding (RFC 4648, section 5).
    var urlText: String {
        String(Base64.encode(self).compactMap { ["+": "-", "/": "_", "=": nil][$0] ?? $0 })
    }

    /// Reverses ``urlText``.
    init(urlText: String) throws(TenonError) {
        let plain = String(urlText.map { ["-": "+", "_": "/"][$0] ?? $0 })
        guard let bytes = Base64.decode(plain + String(repeating: "=", count: -plain.count & 3))
        else { throw TenonError(.invalid, .notApplied, "invalid token: pass its text unchanged") }
        self = bytes
    }

    init(urlTextIn decoder: any Decoder) throws { try self.init(urlText: String(from: decoder)) }
}

extension ScanToken: Codable {
    /// Decodes a token from its text.
    public init(from decoder: any Decoder) throws {
        try self.init(bytes: Bytes(urlTextIn: decoder))
    }

    /// Encodes the token as a text that fits into a URL.
    public func encode(to encoder: any Encoder) throws { try bytes.urlText.encode(to: encoder) }
}

extension WatchPosition: Codable {
    /// Decodes a position from its text.
    public init(from decoder: any Decoder) throws {
        try self.init(bytes: Bytes(urlTextIn: decoder))
    }

    /// Encodes the position as a text that fits into a URL.
    public func encode(to encoder: any Encoder) throws { try bytes.urlText.encode(to: encoder) }
}
