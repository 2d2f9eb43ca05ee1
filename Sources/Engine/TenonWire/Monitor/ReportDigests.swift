package import TenonCore

/// The SHA-256 digests of the three files of a drill's report.
package struct ReportDigests: Hashable, Sendable {
    private let digests: [Bytes]

    /// The text before the digests in an event of the audit log.
    package static let auditPrefix = "; SHA-256 of JSON, page and picture: "

    package init(json: Bytes, page: Bytes, picture: Bytes) { digests = [json, page, picture] }

    /// The end of the detail of an event in the audit log, with the digits of `sha256sum`.
    package var auditDetail: String {
        let texts = digests.map { digest in
            (0..<digest.count).map { hexadecimal(UInt64(digest[$0]), digits: 2) }.joined()
        }
        return Self.auditPrefix + texts.joined(separator: " ")
    }
}

extension ReportDigests: WireValue {
    /// Layout: JSON 32 · page 32 · picture 32.
    package func encode(to writer: inout ByteWriter) {
        for digest in digests { writer.raw(digest) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let size = AccessRules.digestBytes
        self.init(
            json: try reader.bytes(size), page: try reader.bytes(size),
            picture: try reader.bytes(size))
    }
}
