internal import TenonCore
internal import TenonText

extension Bytes {
    /// The bytes in the base64 of URLs, without padding (RFC 4648, section 5).
    var urlText: String {
        String(Base64.encode(self).compactMap { ["+": "-", "/": "_", "=": nil][$0] ?? $0 })
    }

    /// Reverses ``urlText`` for a token of at most `bytesMax` bytes.
    init(urlText: String, bytesMax: Int) throws(TenonError) {
        let invalid = TenonError(.invalid, .notApplied, "invalid token: pass its text unchanged")
        guard urlText.utf8.count <= Base64.length(ofBytes: bytesMax) else { throw invalid }
        let plain = String(urlText.map { ["-": "+", "_": "/"][$0] ?? $0 })
        let padded = plain + String(repeating: "=", count: -plain.count & 3)
        guard let bytes = Base64.decode(padded, bytesMax: bytesMax) else { throw invalid }
        self = bytes
    }

    init(urlTextIn decoder: any Decoder, bytesMax: Int) throws {
        try self.init(urlText: String(from: decoder), bytesMax: bytesMax)
    }
}

extension ScanToken: Codable {
    /// Decodes a token from its text.
    public init(from decoder: any Decoder) throws {
        try self.init(bytes: Bytes(urlTextIn: decoder, bytesMax: Self.bytesMax))
    }

    /// Encodes the token as a text that fits into a URL.
    public func encode(to encoder: any Encoder) throws { try bytes.urlText.encode(to: encoder) }
}

extension WatchPosition: Codable {
    /// Reads a version, or a position in base64, as commands and JSON requests give them.
    package init(versionOrBase64 text: String) throws {
        if let version = UInt64(text) {
            self.init(after: Version(version))
        } else {
            try self.init(bytes: Base64.decode(text, bytesMax: Self.bytesMax) ?? Bytes())
        }
    }

    /// Decodes a position from its text.
    public init(from decoder: any Decoder) throws {
        try self.init(bytes: Bytes(urlTextIn: decoder, bytesMax: Self.bytesMax))
    }

    /// Encodes the position as a text that fits into a URL.
    public func encode(to encoder: any Encoder) throws { try bytes.urlText.encode(to: encoder) }
}
