package import TenonCore
import TenonText
import TenonWire

/// Everything that a new node needs to join, as one line of text. The line contains a private key:
/// until the node's first renewal, a copy can act as the node.
package struct JoinToken: Sendable {
    private static let prefix = "tenon-join-1:"
    private static let pemBytesMax = 64 << 10
    /// The longest line, in bytes. The addresses of the largest cluster fit.
    private static let lineBytesMax = 8 << 20

    /// The addresses of the cluster's nodes.
    package let endpoints: [String]
    package let credentials: Credentials

    package init(endpoints: [String], credentials: Credentials) {
        self.endpoints = endpoints
        self.credentials = credentials
    }

    /// Whether `text` is a token, and not the path of a file.
    package static func isToken(_ text: String) -> Bool { text.contains(prefix) }

    /// Layout, in base64 after the prefix: endpoints · chain · key · authorities.
    package func line() throws(SecurityError) -> Secret {
        var writer = ByteWriter()
        writer.list(endpoints)
        writer.lengthPrefixed(try credentials.chain.pem())
        writer.lengthPrefixed(try credentials.key.pem().revealed)
        writer.lengthPrefixed(try credentials.authorities.pem())
        return Secret(Bytes(JoinToken.prefix + Base64.encode(Bytes(writer.take()))))
    }

    /// Reads a token, and ignores white space and a byte order mark.
    package init(line: Secret) throws(SecurityError) {
        let invalid = SecurityError(
            "the join token is incomplete: copy the whole output of `tenon node invite`")
        guard line.revealed.count <= JoinToken.lineBytesMax,
            let text = line.revealed.withoutTextMarks.text?.filter({ !$0.isWhitespace }),
            text.hasPrefix(JoinToken.prefix),
            let bytes = Base64.decode(String(text.dropFirst(JoinToken.prefix.count)))
        else { throw invalid }
        var reader = ByteReader(bytes)
        var parts: [Bytes] = []
        do throws(DecodingError) {
            endpoints = try reader.list("endpoints", atMost: Directory.nodesMax)
            for _ in 0..<3 {
                parts.append(try reader.lengthPrefixedBytes("PEM", atMost: JoinToken.pemBytesMax))
            }
            try reader.finish()
        } catch {
            throw invalid
        }
        credentials = try Credentials(
            chain: [Certificate](pem: parts[0]), key: PrivateKey(pem: Secret(parts[1])),
            authorities: [Certificate](pem: parts[2]))
    }
}
