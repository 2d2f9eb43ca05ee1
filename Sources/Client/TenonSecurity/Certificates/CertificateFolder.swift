package import TenonCore

/// The folder with the certificates of one node or one client. All calls block.
///
///     ca.pem                   the trusted authorities
///     node.pem or client.pem   the own certificate, and those of intermediate authorities
///     node.key or client.key   the private key
package struct CertificateFolder: Sendable {
    /// The first part of the names of the own files.
    package enum Kind: String, Sendable {
        case node
        case client
    }

    /// The time between two checks of the files.
    package static let checkInterval = TimeSpan.seconds(10)

    package let path: String
    private let kind: Kind

    package init(_ path: String, of kind: Kind) {
        self.path = path
        self.kind = kind
    }

    /// Names a folder of either kind.
    package init(_ path: String) {
        self.init(path, of: CertificateFolder(path, of: .node).exists ? .node : .client)
    }

    package var authoritiesFile: PrivateFile { PrivateFile("ca.pem", in: path) }
    /// Authorities that are no longer trusted, but have signed old records of the audit log.
    package var formerAuthoritiesFile: PrivateFile { PrivateFile("former-ca.pem", in: path) }
    /// The serial number of the certificate that came with a join token.
    package var invitedSerialFile: PrivateFile { PrivateFile("invited", in: path) }
    /// The addresses at which an invited node joins, as for `tenon serve --join`.
    package var joinFile: PrivateFile { PrivateFile("join", in: path) }
    /// The mark that a founder has a data folder, and so must not found a second cluster.
    package var foundedFile: PrivateFile { PrivateFile("founded", in: path) }
    private var chainFile: PrivateFile { PrivateFile(kind.rawValue + ".pem", in: path) }
    private var keyFile: PrivateFile { PrivateFile(kind.rawValue + ".key", in: path) }
    private var nextKeyFile: PrivateFile { PrivateFile(kind.rawValue + ".key.next", in: path) }

    /// Whether the folder has a certificate of its kind.
    package var exists: Bool { chainFile.exists }

    /// Reads and checks all files.
    ///
    /// - Parameter known: an earlier result, which is returned if no file has changed. Parsing
    ///   takes milliseconds.
    package func load(reusing known: Credentials? = nil) throws(SecurityError) -> Credentials {
        let (chainText, authoritiesText) = (try chainFile.read(), try? authoritiesFile.read())
        let digests = [chainText, authoritiesText, try? keyFile.read(), try? nextKeyFile.read()]
            .map { $0?.sha256 }
        if let known, known.fileDigests == digests { return known }
        let chain = try chainFile.certificates(in: chainText)
        let key = try key(of: chain[0])
        let authorities = try authoritiesFile.certificates(in: authoritiesText)
        do {
            var loaded = try Credentials(chain: chain, key: key, authorities: authorities)
            loaded.fileDigests = digests
            return loaded
        } catch {
            throw SecurityError("\(chainFile.path): \(error)")
        }
    }

    /// Returns the key of `certificate`. If ``save(_:)`` was interrupted, this is the next key.
    private func key(of certificate: Certificate) throws(SecurityError) -> PrivateKey {
        if let next = try? nextKeyFile.key(), try certificate.publicKey().belongs(to: next) {
            return next
        }
        return try keyFile.key()
    }

    /// Replaces all files. At each moment, the folder has the key of its certificate.
    package func save(_ credentials: Credentials) throws(SecurityError) {
        if nextKeyFile.exists, let current = try? load() {
            try keyFile.write(current.key.pem().revealed)
        }
        try authoritiesFile.write(credentials.authorities.pem())
        try nextKeyFile.write(credentials.key.pem().revealed)
        try chainFile.write(credentials.chain.pem())
        try keyFile.replace(by: nextKeyFile)
    }
}
