package import TenonCore
package import TenonSecurity
import TenonText
package import TenonWire

/// The file of `tenon audit export`: each record as a line of base64, and then a line `end:…`.
///
/// The exporting client signs the last line, which names the first and the last record. So a reader
/// notices a file that was cut. An export that follows the log has such a line after each pause.
package enum AuditExport {
    /// The start of a line that is not a record.
    package static let endPrefix = Array("end:".utf8)
    private static let lineFeed = UInt8(ascii: "\n")

    /// Returns the line of a record, with its line feed.
    package static func line(of record: Bytes) -> [UInt8] {
        Array(Base64.encode(record).utf8) + [lineFeed]
    }

    /// Returns the last line of an export, with its line feed.
    package static func lastLine(first: UInt64, head: AuditHead, as client: Credentials)
        throws(SecurityError) -> [UInt8]
    {
        endPrefix + line(of: try SignedBytes.sign(summary(first: first, head: head), as: client))
    }

    /// Returns the signed content of the last line. No record begins with these bytes.
    private static func summary(first: UInt64, head: AuditHead) -> Bytes {
        Bytes("tenon audit export from \(first) through \(head.text)")
    }

    /// Checks an export line by line.
    package struct Verifier: Sendable {
        package private(set) var chain: ChainVerifier
        /// The holder of the certificate that has signed the previous line; nil after a record.
        private var exporter: Holder?

        package init(_ chain: ChainVerifier) { self.chain = chain }

        /// Checks the next line, which comes without its line feed.
        package mutating func take(line: ArraySlice<UInt8>) throws(AuditFlaw) {
            exporter = nil
            let isLast = line.starts(with: endPrefix)
            guard
                let bytes = Base64.decode(
                    String(decoding: line.dropFirst(isLast ? endPrefix.count : 0), as: UTF8.self))
            else {
                throw chain.flaw("is not base64")
            }
            guard isLast else { return try chain.take(bytes) }
            exporter = try chain.author(of: bytes)

            guard case .client = exporter else {
                throw chain.flaw("may be missing: a node has signed the last line, not a client")
            }
            guard
                (try? SignedBytes(bytes))?.content
                    == summary(first: chain.first ?? 0, head: chain.head)
            else {
                throw chain.flaw(
                    "or the first record is missing: the last line names other records")
            }
        }

        /// Checks that the export is complete, and returns its signer.
        package func finish() throws(AuditFlaw) -> Holder {
            guard let exporter else {
                throw chain.flaw("may be missing: the export lacks its signed last line")
            }
            try chain.checkEnd()
            return exporter
        }
    }
}
